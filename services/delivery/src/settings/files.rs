//! The options of `--files`.

use std::time::Duration;

use weir_admin::text::quantity;
use weir_table::types::Declared;

use super::values::Values;
use super::{Aws, Flag, Kind, Section, Takes, Template, access, table};

/// The most bytes that a field takes in the name of a folder. A hash has as many.
pub const MAX_FOLDER_VALUE_BYTES: usize = 64;
/// The limit of file systems for one name.
const MAX_FOLDER_BYTES: usize = 255;
/// Half of S3's limit for the name of an object.
const MAX_PREFIX_BYTES: usize = 512;

const FILES: &[Kind] = &[Kind::Files];

pub(super) const SECTION: Section = Section {
    heading: "Files",
    flags: &[
        Flag::new(
            "file-format",
            Takes::Choice(&["jsonl", "csv", "parquet", "values", "raw"]),
            FILES,
            "The format; values has one value a line, and raw the values without a delimiter",
        )
        .or("jsonl"),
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
        Flag::new(
            "file-size",
            Takes::One("SIZE"),
            FILES,
            "Write before the interval ends once a file has this size, uncompressed",
        )
        .or("32MiB"),
        Flag::new("fields", Takes::One("A,B"), FILES, "The fields of the value that become the columns of CSV"),
        Flag::new(
            "exact",
            Takes::Nothing,
            FILES,
            "Keep every text as it is: CSV for programs, JSON lines for `weir produce --records`",
        ),
        Flag::new(
            "dates",
            Takes::Choice(&["number", "iso"]),
            FILES,
            "The form of Avro's dates and times in folders, CSV and values",
        )
        .or("number"),
        Flag::new(
            "tombstones",
            Takes::Choice(&["keep", "skip"]),
            FILES,
            "Whether tombstones are kept, which values and raw do as dead letters",
        )
        .or("keep"),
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
    /// Whether CSV has no byte order mark and no guards against formulas, and JSON lines can be produced again.
    pub is_exact: bool,
    /// Whether Avro's dates and times are written as in ISO 8601.
    pub has_iso_dates: bool,
    /// Whether tombstones count as filtered.
    pub skips_tombstones: bool,
    /// The types that the user has chosen for columns of Parquet.
    pub declared: Declared,
    /// The place, if not the default.
    pub to: Option<String>,
    /// The access to the store.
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
    /// One value a line.
    Values,
    /// The values, one after the other.
    Raw,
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
        let formats = [FileFormat::Jsonl, FileFormat::Csv, FileFormat::Parquet, FileFormat::Values, FileFormat::Raw];
        let format = values.choice("file-format", &formats)?;
        let compression = match (values.text("compression"), format) {
            (None, FileFormat::Parquet) => Compression::Zstd,
            (None, _) => Compression::None,
            _ => values.choice("compression", &[Compression::None, Compression::Gzip, Compression::Zstd])?,
        };
        let fields = values.optional("fields", fields)?.unwrap_or_default();
        if !fields.is_empty() && format != FileFormat::Csv {
            return Err("--fields needs --file-format csv: other formats leave fields out with --omit".to_owned());
        }
        let is_exact = values.0.has("exact");
        if is_exact && !matches!(format, FileFormat::Jsonl | FileFormat::Csv) {
            return Err("--exact needs --file-format jsonl or csv: leave it out".to_owned());
        }
        let omits_value = values.all("omit").iter().any(|path| matches!(&**path, "value" | "_value"));
        if omits_value && matches!(format, FileFormat::Values | FileFormat::Raw) {
            return Err("--omit value leaves nothing to write: choose another --file-format".to_owned());
        }
        let declared = table::declared(values)?;
        if !declared.is_empty() && format != FileFormat::Parquet {
            return Err("--column needs --file-format parquet: other formats have no types".to_owned());
        }
        Ok(Self {
            declared,
            format,
            compression,
            prefix: values.get("prefix", prefix)?,
            file_size_bytes: values.get("file-size", file_size)?,
            interval: access::interval(values)?,
            fields,
            is_exact,
            has_iso_dates: values.choice("dates", &[false, true])?,
            skips_tombstones: values.choice("tombstones", &[false, true])?,
            to: access::to(values)?,
            aws: Aws::read(values)?,
        })
    }
}

fn prefix(text: &str) -> Result<Template, String> {
    let template = Template::parse(text.strip_suffix('/').unwrap_or(text))?;
    let longest = template.render(0, &mut |_, name| name.push_str(&"x".repeat(MAX_FOLDER_VALUE_BYTES)));
    let any_folder = |is_wrong: fn(&str) -> bool| text != "/" && longest.split('/').any(is_wrong);
    if any_folder(|folder| matches!(folder, "" | "." | "..") || folder.contains('\\')) {
        return Err("write names of folders with one / between them, and without \\, . or ..".to_owned());
    }
    if any_folder(|folder| folder.starts_with(['.', '_'])) {
        return Err("begin no folder with . or _, for query engines skip those".to_owned());
    }
    if any_folder(|folder| folder.len() > MAX_FOLDER_BYTES) || longest.len() > MAX_PREFIX_BYTES {
        return Err(format!(
            "keep each folder within {MAX_FOLDER_BYTES} bytes and all within {MAX_PREFIX_BYTES}; a field counts as \
             {MAX_FOLDER_VALUE_BYTES}"
        ));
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
