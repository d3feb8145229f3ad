//! The files of the next commit while records are added: one for each folder, over all partitions of the job. Pure.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use flate2::write::GzEncoder;
use weir_admin::records::csv::Cells;
use weir_os::budget;
use weir_protocol::ids::TopicPartition;
use weir_table::entry::{BadRecord, Entry};
use weir_table::mask::Mask;
use weir_table::parquet::{self, Codec};
use weir_table::rows::{Fit, Mode, Rows};
use weir_table::types::Schema;

use super::bundle::File;
use super::texts::Texts;
use super::{csv, exact, prefix, values};
use crate::settings::{Compression, FileFormat, FilesSettings};

/// The most files of one commit, as many as Firehose keeps open.
const MAX_OPEN_FILES: usize = 500;
const ZSTD_LEVEL: i32 = 1;

pub(super) struct OpenFiles {
    settings: Arc<FilesSettings>,
    texts: Texts,
    cells: Cells,
    /// The index in `files` for each folder.
    folders: HashMap<String, usize>,
    files: Vec<OpenFile>,
    /// The rows of Parquet. The index of a file stands for their period, so all files share their columns.
    rows: Option<Rows>,
    /// The line of the newest record.
    line: Vec<u8>,
    size_bytes: usize,
    largest_bytes: usize,
}

struct OpenFile {
    folder: String,
    /// It is compressed only at the end, since a compressor for each open file would take more memory than it saves.
    text: Vec<u8>,
    size_bytes: usize,
}

impl OpenFiles {
    /// `columns` are those of the earlier files of Parquet.
    pub(super) fn new(settings: Arc<FilesSettings>, mask: &Mask, columns: &Schema) -> Self {
        let rows = (settings.format == FileFormat::Parquet)
            .then(|| Rows::new(columns, mask, Mode::Auto).with_types(&settings.declared));
        let (folders, files, line) = Default::default();
        let texts = Texts::new(mask, settings.has_iso_dates);
        let cells = if settings.is_exact { Cells::Exact } else { Cells::Safe };
        Self { settings, texts, cells, folders, files, rows, line, size_bytes: 0, largest_bytes: 0 }
    }

    /// Whether the record is a tombstone that the user wants left out.
    pub(super) fn skips(&self, entry: &Entry) -> bool {
        self.settings.skips_tombstones && entry.record.value.is_none()
    }

    /// Adds a record. A bad one leaves no trace.
    pub(super) fn push(&mut self, from: &TopicPartition, entry: &Entry) -> Result<(), BadRecord> {
        let folder = prefix::folder(&self.settings.prefix, &from.topic, from.partition.get(), entry, &mut self.texts)?;
        let index = self.folders.get(&folder).copied().unwrap_or(self.files.len());
        let added_bytes = self.encode(index, from, entry)?;
        if index == self.files.len() {
            let is_csv = self.settings.format == FileFormat::Csv;
            let text = if is_csv { csv::heading(&self.settings.fields, self.cells) } else { Vec::new() };
            self.size_bytes += text.len();
            self.folders.insert(folder.clone(), index);
            self.files.push(OpenFile { folder, text, size_bytes: 0 });
        }
        let file = &mut self.files[index];
        file.text.append(&mut self.line);
        file.size_bytes += added_bytes;
        self.size_bytes += added_bytes;
        self.largest_bytes = self.largest_bytes.max(file.size_bytes);
        Ok(())
    }

    /// Makes a row or the line of a record, and returns its size.
    fn encode(&mut self, index: usize, from: &TopicPartition, entry: &Entry) -> Result<usize, BadRecord> {
        if let Some(rows) = &mut self.rows {
            let before = rows.size_bytes();
            rows.push_in(Some(index as i32), from.partition.get(), entry)?;
            return Ok(rows.size_bytes().saturating_sub(before));
        }
        match (self.settings.format, &self.settings.fields[..]) {
            (FileFormat::Csv, []) => csv::write_record(from, entry, &mut self.texts, self.cells, &mut self.line)?,
            (FileFormat::Csv, fields) => {
                csv::write_fields(fields, from.partition.get(), entry, &mut self.texts, self.cells, &mut self.line)?
            }
            (FileFormat::Values, _) => values::write_line(entry, &mut self.texts, &mut self.line)?,
            (FileFormat::Raw, _) => values::write_raw(entry, &mut self.texts, &mut self.line)?,
            _ if self.settings.is_exact => {
                exact::write_record(from, entry, self.texts.mask(), &mut self.line)?;
                self.line.push(b'\n');
            }
            _ => {
                entry.write_record(&from.topic, from.partition.get(), self.texts.mask(), &mut self.line)?;
                self.line.push(b'\n');
            }
        }
        Ok(self.line.len())
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    pub(super) fn is_full(&self) -> bool {
        self.largest_bytes as u64 >= self.settings.file_size_bytes || self.files.len() >= MAX_OPEN_FILES
    }

    /// The columns that the rows need, if there are rows of Parquet.
    pub(super) fn columns(&self) -> Option<Schema> {
        self.rows.as_ref().filter(|rows| !rows.is_empty()).map(Rows::schema)
    }

    /// See [`Rows::fits`].
    pub(super) fn fits(&self) -> BTreeMap<String, Fit> {
        self.rows.as_ref().map(Rows::fits).unwrap_or_default()
    }

    /// Encodes the files, whose names begin with `stem`. `columns` must hold [`Self::columns`].
    pub(super) fn close(self, stem: &str, columns: &Schema) -> io::Result<Vec<File>> {
        let (codec, compressed) = match self.settings.compression {
            Compression::None => (Codec::None, ""),
            Compression::Gzip => (Codec::Gzip, ".gz"),
            Compression::Zstd => (Codec::Zstd, ".zst"),
        };
        let extension = match self.settings.format {
            FileFormat::Jsonl => format!("jsonl{compressed}"),
            FileFormat::Csv => format!("csv{compressed}"),
            FileFormat::Parquet => "parquet".to_owned(),
            FileFormat::Values => format!("txt{compressed}"),
            FileFormat::Raw => format!("bin{compressed}"),
        };
        let mut batches: HashMap<_, _> =
            self.rows.into_iter().flat_map(Rows::finish).map(|it| (it.period(), it)).collect();
        let close = |(index, OpenFile { folder, text, .. })| {
            let content = match batches.remove(&Some(index)) {
                Some(batch) => parquet::write(columns, &batch, codec).map_err(io::Error::other)?.bytes,
                None => compress(text, self.settings.compression)?,
            };
            let name = format!("{folder}/{stem}-{index}.{extension}");
            Ok(File { name: name.trim_start_matches('/').to_owned(), content })
        };
        (0..).zip(self.files).map(close).collect()
    }
}

fn compress(text: Vec<u8>, compression: Compression) -> io::Result<Bytes> {
    Ok(Bytes::from(match compression {
        Compression::None => text,
        Compression::Gzip => {
            let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::default());
            write_in_slices(&mut encoder, &text)?;
            encoder.finish()?
        }
        Compression::Zstd => {
            let mut encoder = zstd::Encoder::new(Vec::new(), ZSTD_LEVEL)?;
            encoder.include_checksum(true)?;
            encoder.set_pledged_src_size(Some(text.len() as u64))?;
            write_in_slices(&mut encoder, &text)?;
            encoder.finish()?
        }
    }))
}

fn write_in_slices(encoder: &mut impl Write, text: &[u8]) -> io::Result<()> {
    /// The text that gzip compresses in about a slice.
    const STEP_BYTES: usize = 4 << 10;
    text.chunks(STEP_BYTES).try_for_each(|step| {
        budget::give_way();
        encoder.write_all(step)
    })
}
