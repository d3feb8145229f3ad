//! Streams the selected records as a file. The oldest come first, so that an import keeps their order.
//!
//! An export that lacks records never looks whole. Its connection breaks, so a browser calls the download failed. A proxy may
//! hide the break, so a last line says the same, unless the connection has no room for it. Records that an open
//! transaction hides are known at the start, so the name of the file tells of them. Records that the filter could not
//! decode would fail each new attempt too, so the download succeeds, and its last line counts them.

use std::collections::VecDeque;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use hyper::StatusCode;
use hyper::header::{CONTENT_DISPOSITION, HeaderValue};
use weir_admin::records::decoder::{Decoder, guess};
use weir_admin::records::payload::{Decoded, Part};
use weir_admin::records::{csv, line};
use weir_admin::search::Found;
use weir_client::host::Caller;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;
use weir_services::pool::{Lease, Purpose};
use weir_services::threads::compute;
use weir_services::web::{self, Memory, Response};

use super::columns::{self, Column};
use super::content::{Content, View};
use super::progress::{has_failure, lost_offsets};
use super::reading::Reading;
use super::schemas::Schemas;
use super::selection::{self, Order};
use crate::problem::Problem;
use crate::ui::figures;
use crate::visit::Visit;

/// The most records that are taken from the search at a time.
const STEP_RECORDS: usize = 2000;
/// The size from which a chunk takes no further record.
const CHUNK_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    /// The lines of `weir consume -o json`.
    Lines,
    /// The same with `--decode`, the decoders of the address, and the integers and UUIDs that the page shows.
    DecodedLines,
    /// Decoded in the same way, with the columns of the page.
    Csv,
}

pub(crate) async fn download(visit: &Visit) -> Result<Response, Problem> {
    let format = visit.parsed("format", |word| match word {
        "jsonl" => Ok(Format::Lines),
        "decoded" => Ok(Format::DecodedLines),
        "csv" => Ok(Format::Csv),
        _ => Err("say jsonl, decoded or csv"),
    })?;
    let (media_type, extension) = match format {
        Some(Format::Csv) => ("text/csv; charset=utf-8", "csv"),
        _ => ("application/jsonl", "jsonl"),
    };
    let export = Export::start(visit, format.unwrap_or(Format::Lines)).await?;
    let mark = if export.reading.search.coverage().hidden() > 0 { "-before-open-transaction" } else { "" };
    let heading = export.heading().map_err(|error| Problem::coded(None, error))?;
    let chunks = stream::try_unfold(export, Export::next_chunk);
    let chunks = stream::iter([Ok(heading.into())]).chain(chunks);
    let last_words = |problem| format!("{}: {problem}\n", line::BROKEN_OFF).into();
    let response = web::breakable_stream(media_type, chunks.map(move |chunk| chunk.map_err(last_words)));
    Ok(attachment(response, &format!("{}{mark}.{extension}", visit.name("topic"))))
}

/// Has the browser save the answer. The name of a topic that exists needs no escapes.
pub(crate) fn attachment(mut response: Response, name: &str) -> Response {
    let value = HeaderValue::try_from(format!("attachment; filename=\"{name}\""));
    response.headers_mut().insert(CONTENT_DISPOSITION, value.unwrap_or(HeaderValue::from_static("attachment")));
    response
}

struct Export {
    format: Format,
    view: View,
    /// The columns of CSV after the fixed ones.
    columns: Vec<Column>,
    topic: Arc<str>,
    caller: Arc<dyn Caller>,
    memory: Memory,
    schemas: Schemas,
    reading: Reading,
    /// Records that are read and not written yet.
    waiting: VecDeque<Found>,
    /// The offsets of the range that were deleted before the export began.
    lost_before: u64,
    is_ended: bool,
    _lease: Lease,
}

impl Export {
    async fn start(visit: &Visit, format: Format) -> Result<Self, Problem> {
        let (topic, caller, memory) = (visit.name("topic"), visit.caller.clone(), visit.memory.clone());
        let view = if format == Format::Lines { View([Decoder::Auto; 2]) } else { View::of(visit)? };
        // An address with neither parameter gets the fixed columns.
        let has_columns = format == Format::Csv && visit.field("columns").or(visit.field("where")).is_some();
        let mut columns = if has_columns { columns::of(visit, &selection::outline(visit)?)? } else { Vec::new() };
        columns.retain(|column| column.csv_name().is_some());
        let lease = visit.node.pool.lease(&*caller, Purpose::Read).await?;
        let reading = Reading::start(lease.client(), &memory, selection::query(visit, Order::Oldest)?, None).await?;
        let (schemas, waiting) = (Schemas::new(visit, topic), VecDeque::new());
        let start = reading.search.coverage();
        if has_failure(&start) {
            return Err(Problem::coded(
                None,
                format_args!("The export would lack records. {}", start.gaps().join(" ")),
            ));
        }
        let lost_before = lost_offsets(&start);
        Ok(Self {
            format,
            view,
            columns,
            topic: topic.into(),
            caller,
            memory,
            schemas,
            reading,
            waiting,
            lost_before,
            is_ended: false,
            _lease: lease,
        })
    }

    fn heading(&self) -> io::Result<Vec<u8>> {
        let mut heading = Vec::new();
        if self.format == Format::Csv {
            csv::write_heading(&mut heading, &Vec::from_iter(self.columns.iter().filter_map(Column::csv_name)))?;
        }
        Ok(heading)
    }

    /// The last line, if the filter has met `undecoded` records or `misfits`. It is valid in the file's format.
    fn warning(&self, undecoded: u64, misfits: Option<String>) -> Option<Bytes> {
        let records = figures::counted(undecoded, "record");
        let text = match (undecoded, misfits) {
            (0, None) => return None,
            (_, None) => format!("THE EXPORT MAY LACK MATCHES: the filter could not decode {records}"),
            (0, Some(values)) => format!("THE EXPORT MAY BE WRONG: the filter could not compare {values}"),
            (_, Some(values)) => {
                format!("THE EXPORT MAY BE WRONG: the filter could not decode {records}, nor compare {values}")
            }
        };
        Some(if self.format == Format::Csv {
            let commas = ",".repeat(csv::HEADING.matches(',').count() + self.columns.len());
            format!("\"{}\"{commas}\r\n", text.replace('"', "\"\"")).into()
        } else {
            format!("{}{}}}\n", line::WARNING, serde_json::Value::String(text)).into()
        })
    }

    /// The next chunk, which may be empty; `None` after the last.
    async fn next_chunk(mut self) -> Result<Option<(Bytes, Self)>, Problem> {
        if self.is_ended {
            return Ok(None);
        }
        if !self.caller.is_logged_in() {
            return Err(Problem::new(StatusCode::UNAUTHORIZED, "The session has ended."));
        }
        if self.waiting.is_empty() {
            let search = &mut self.reading.search;
            if search.is_done() {
                let coverage = search.coverage();
                if !coverage.is_complete() || lost_offsets(&coverage) != self.lost_before {
                    return Err(Problem::coded(None, coverage));
                }
                self.is_ended = true;
                return Ok(self.warning(coverage.undecoded, coverage.misfits()).map(|warning| (warning, self)));
            }
            self.waiting = search.next(STEP_RECORDS).await?.into();
            let decoded = self.waiting.iter().filter(|_| self.format != Format::Lines).map(|it| &it.record).collect();
            self.schemas.load(decoded).await?;
        }
        compute(move || Ok(Some((self.chunk().map_err(|error| Problem::coded(None, error))?, self)))).await
    }

    fn chunk(&mut self) -> io::Result<Bytes> {
        let mut out = BufWriter::new(self.memory.buffer()?);
        while out.get_ref().as_ref().len() < CHUNK_BYTES
            && let Some(found) = self.waiting.pop_front()
        {
            if found.is_cut {
                let place = format!("offset {} of partition {}", found.record.offset, found.partition);
                return Err(io::Error::other(format!("The record at {place} is too large: use weir consume.")));
            }
            self.write(&mut out, found)?;
        }
        Ok(Bytes::from_owner(out.into_inner()?))
    }

    fn cells(&self, record: &Record) -> Vec<Option<Vec<u8>>> {
        if self.columns.is_empty() {
            return Vec::new();
        }
        let content =
            |part: Part| Content::of(record, part, part.of(record)?.len(), self.view.0[part as usize], &self.schemas);
        let [key, value] = Part::BOTH.map(content);
        self.columns.iter().map(|column| column.csv_cell(record, [key.as_ref(), value.as_ref()])).collect()
    }

    fn write(&self, out: &mut impl Write, Found { partition, mut record, .. }: Found) -> io::Result<()> {
        let (partition, mut decoded) = (TopicPartition::new(self.topic.clone(), partition), Decoded::default());
        let cells = self.cells(&record);
        for part in Part::BOTH {
            let decoder = self.view.0[part as usize];
            // As on the page, bytes that do not fit the chosen decoder are treated as if they had no schema.
            if decoder != Decoder::Auto && decoded.apply(&mut record, part, decoder).is_ok() {
                continue;
            }
            if decoder == Decoder::Auto
                && let Some((id, json)) = self.schemas.json(&record, part)
            {
                decoded.replace(&mut record, part, id, json);
            } else if self.format != Format::Lines
                && let Some((likely, _)) = part.of(&record).and_then(|it| guess(it))
            {
                decoded.apply(&mut record, part, likely).ok();
            }
        }
        if self.format == Format::Csv {
            return csv::write(out, &partition, &record, &cells, csv::Cells::Safe);
        }
        line::write(out, &partition, &record, decoded)?;
        out.write_all(b"\n")
    }
}
