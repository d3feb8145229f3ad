//! The options of `--files`.

use std::time::Duration;

use weir_admin::text::quantity;

use super::values::Values;
use super::{Aws, Flag, Kind, Section, Takes, Template, access};

const FILES: &[Kind] = &[Kind::Files];

pub(super) const SECTION: Section = Section {
    heading: "Files",
    flags: &[
        Flag::new("file-format", Takes::Choice(&["jsonl", "csv", "parquet"]), FILES, "The format").or("jsonl"),
        Flag::new(
            "compression",
            Takes::Choice(&["none", "gzip", "zstd"]),
            FILES,
            "The compression; by default zstd for Parquet, else none",
        ),
        Flag::new(
            "prefix",
            Takes::One("TEMPLATE"),
            FILES,
            "The folders, of the time and of fields such as {value.country}",
        )
        .or("{yyyy}/{MM}/{dd}/{HH}"),
        Flag::new("file-size", Takes::One("SIZE"), FILES, "Write before the interval ends once this much has come")
            .or("32MiB"),
        Flag::new("fields", Takes::One("A,B"), FILES, "The fields of the value that become the columns of CSV"),
    ],
};

/// The settings of files.
#[derive(Clone)]
pub struct FilesSettings {
    /// The format.
    pub format: FileFormat,
    /// The compression of a text file, or of Parquet's pages.
    pub compression: Compression,
    /// The folders of a record. Its own text has no empty segment and no `..`.
    pub prefix: Template,
    /// The size at which files are written.
    pub file_size_bytes: u64,
    /// The time between writes.
    pub interval: Duration,
    /// The columns of CSV, or none for the default ones.
    pub fields: Vec<String>,
    /// The place, if not the default.
    pub to: Option<String>,
    /// The access to S3.
    pub aws: Aws,
}

/// The format of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFormat {
    /// One line of JSON for each record.
    Jsonl,
    /// CSV with a heading.
    Csv,
    /// Parquet with the columns of a table.
    Parquet,
}

/// The compression of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// None.
    None,
    /// Gzip.
    Gzip,
    /// Zstandard.
    Zstd,
}

impl FilesSettings {
    pub(super) fn read(values: &Values<'_>) -> Result<Self, String> {
        values.need(&["endpoint", "region", "access-key-id"], "to")?;
        let format = values.choice("file-format", &[FileFormat::Jsonl, FileFormat::Csv, FileFormat::Parquet])?;
        let compression = match (values.text("compression"), format) {
            (None, FileFormat::Parquet) => Compression::Zstd,
            (None, _) => Compression::None,
            (Some("gzip"), FileFormat::Parquet) => return Err("--compression: say zstd or none for Parquet".to_owned()),
            _ => values.choice("compression", &[Compression::None, Compression::Gzip, Compression::Zstd])?,
        };
        let fields = values.optional("fields", fields)?.unwrap_or_default();
        if !fields.is_empty() && format != FileFormat::Csv {
            return Err("--fields needs --file-format csv: other formats leave fields out with --omit".to_owned());
        }
        Ok(Self {
            format,
            compression,
            prefix: values.get("prefix", prefix)?,
            file_size_bytes: values.get("file-size", file_size)?,
            interval: access::interval(values)?,
            fields,
            to: access::to(values)?,
            aws: Aws::read(values)?,
        })
    }
}

fn prefix(text: &str) -> Result<Template, String> {
    let template = Template::parse(text.strip_suffix('/').unwrap_or(text))?;
    let sample = template.sample();
    if sample.split('/').any(|folder| matches!(folder, "" | "." | "..")) || sample.contains('\\') {
        return Err("write names of folders with one / between them, and without \\, . or ..".to_owned());
    }
    Ok(template)
}

fn file_size(text: &str) -> Result<u64, String> {
    let within = Some(quantity::size_bytes(text)?).filter(|size_bytes| (1 << 10..=1 << 30).contains(size_bytes));
    within.ok_or_else(|| "give a size from 1KiB to 1GiB".to_owned())
}

fn fields(text: &str) -> Result<Vec<String>, String> {
    let fields: Vec<_> = text.split(',').map(|field| field.trim().to_owned()).collect();
    let mut seen = std::collections::HashSet::new();
    if fields.iter().any(|field| field.is_empty() || !seen.insert(field)) {
        return Err("name each field once, with commas between them".to_owned());
    }
    Ok(fields)
}
