//! A schema in a file: its text, its type and its references.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::value::RawValue;
use weir_schema::Format;
use weir_schema::limits::MAX_SCHEMA_BYTES;

use super::stored::Reference;
use super::{Definition, Registry, Version};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::text;

/// The largest file. Indentation makes it larger than its schema.
const MAX_FILE_BYTES: usize = 4 * MAX_SCHEMA_BYTES;
/// Keys that JSON Schema has, and Avro has not.
const JSON_SCHEMA_KEYS: [&str; 8] = ["$schema", "$id", "$ref", "$defs", "properties", "oneOf", "anyOf", "allOf"];

/// The options that go with a schema's file.
#[derive(Clone, Debug, Default, Args)]
pub struct FileOptions {
    /// The type of the file: avro, protobuf or json. By default its name or its text tells.
    #[arg(long = "type", value_name = "TYPE", value_parser = format, add = candidates::words(&["avro", "protobuf", "json"]))]
    format: Option<Format>,
    /// A schema that the file uses: its full name, import path or $ref, then its subject, with :VERSION unless the latest is
    /// meant; may be given many times.
    #[arg(long = "reference", value_name = "NAME=SUBJECT")]
    references: Vec<Reference>,
}

#[derive(Debug, thiserror::Error)]
#[error("{} {fault}", .path.display())]
struct NoSchema {
    path: PathBuf,
    fault: String,
}

impl Failure for NoSchema {}

fn format(name: &str) -> Result<Format, &'static str> {
    Format::from_name(name).ok_or("write avro, protobuf or json")
}

impl FileOptions {
    /// Reads a schema for `subject`; `-` is standard input.
    pub async fn read(&self, registry: &Registry, subject: &str, path: &Path) -> Result<Definition, CommandError> {
        let schema = read_text(path)?;
        let format = self.format.map_or_else(|| format_of(path, &schema), Ok);
        let format = format.map_err(|fault| NoSchema { path: path.to_owned(), fault })?;
        let references = self.references(registry, subject).await?;
        let schema_type = (format != Format::Avro).then(|| format.name().to_owned());
        Ok(Definition { schema, schema_type, references, ..Definition::default() })
    }

    /// The references of a schema for `subject`, each with a fixed version. Not every registry resolves the latest itself.
    pub async fn references(&self, registry: &Registry, subject: &str) -> Result<Vec<Reference>, CommandError> {
        let mut references = self.references.clone();
        for reference in references.iter_mut().filter(|it| it.version == Reference::LATEST) {
            let latest = registry.chosen_version(&reference.place(subject).subject, Version::Latest).await?;
            reference.version = latest.version.unwrap_or(Reference::LATEST);
        }
        Ok(references)
    }

    /// Whether neither `--type` nor the name of the file says otherwise.
    pub fn may_be_protobuf(&self, path: Option<&Path>) -> bool {
        let is_other = path.and_then(Path::extension).is_some_and(|ending| ending == "avsc" || ending == "json");
        self.format.map_or(!is_other, |format| format == Format::Protobuf)
    }
}

/// The text of a schema's file; `-` is standard input.
pub fn read_text(path: &Path) -> Result<String, CommandError> {
    let bytes = read_bytes(path).map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    schema_text(&bytes).map_err(|fault| NoSchema { path: path.to_owned(), fault }.into())
}

fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let source: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut bytes = Vec::new();
    source.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn schema_text(bytes: &[u8]) -> Result<String, String> {
    if bytes.len() > MAX_FILE_BYTES {
        return Err(format!("has more than {MAX_FILE_BYTES} bytes, too many for a schema"));
    }
    let text = text::utf8(bytes).map_err(|_| "is not text in UTF-8: save it in that encoding")?;
    if text.trim().is_empty() { Err("is empty".to_owned()) } else { Ok(text.replace("\r\n", "\n").replace('\r', "\n")) }
}

/// The type of a schema. `.json` says nothing: Avro schemas have that ending too.
pub fn format_of(path: &Path, text: &str) -> Result<Format, String> {
    const UNCLEAR: &str =
        "does not show its type: name it .avsc or .proto, give it a \"$schema\", or register it with --type";
    match path.extension().map(|ending| ending.to_ascii_lowercase()) {
        Some(ending) if ending == "avsc" => return Ok(Format::Avro),
        Some(ending) if ending == "proto" => return Ok(Format::Protobuf),
        _ => {}
    }
    let text = after_comments(text);
    match text.chars().next() {
        Some('{') => {}
        Some('"' | '[') => return Ok(Format::Avro),
        _ if text.contains("syntax") || text.contains("message ") => return Ok(Format::Protobuf),
        _ => return Err("is not Protobuf, and does not begin as JSON does: name its type with --type".to_owned()),
    }
    let keys: BTreeMap<String, &RawValue> = serde_json::from_str(text).map_err(|error| {
        format!("is not JSON ({error}): if it is Avro with comments, name it .avsc, or register it with --type avro")
    })?;
    match keys.get("type").map(|name| name.get().trim_matches('"')) {
        Some("record" | "enum" | "fixed" | "map" | "int" | "long" | "float" | "double" | "bytes") => Ok(Format::Avro),
        Some("object" | "integer" | "number") => Ok(Format::Json),
        _ if JSON_SCHEMA_KEYS.iter().any(|key| keys.contains_key(*key)) => Ok(Format::Json),
        _ => Err(UNCLEAR.to_owned()),
    }
}

/// The text from its first token on. Avro and Protobuf may begin with a comment, such as a licence.
fn after_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let block = || text.strip_prefix("/*")?.split_once("*/");
        match text.strip_prefix("//").and_then(|line| line.split_once('\n')).or_else(block) {
            Some((_, rest)) => text = rest,
            None => return text,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_and_a_byte_order_mark_do_not_change_a_schema() {
        for bytes in ["// ü\na", "\u{feff}// ü\r\na", "// ü\ra"].map(Vec::from) {
            assert_eq!(schema_text(&bytes).unwrap(), "// ü\na");
        }
        assert!(schema_text(b"// \xfc").unwrap_err().contains("UTF-8"));
    }

    #[test]
    fn a_type_is_taken_from_the_name_or_the_text_and_never_guessed() {
        for (name, text, format) in [
            ("a.AVSC", r#"{"type":"string"}"#, Some(Format::Avro)),
            ("a.json", r#"{"type":"string"}"#, None),
            ("a.json", r#"{"type": "record"}"#, Some(Format::Avro)),
            ("a.json", r#"{"type":"string","$schema":""}"#, Some(Format::Json)),
            ("a.json", "/* A message of ours. */ // syntax\n{\"type\": \"record\"}", Some(Format::Avro)),
            ("-", "// Orders.\nmessage A {}", Some(Format::Protobuf)),
        ] {
            assert_eq!(format_of(Path::new(name), text).ok(), format, "{name} {text}");
        }
    }
}
