//! Reads a table, files and the calls of an endpoint.

use std::collections::HashSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use parquet::file::reader::SerializedFileReader;
use parquet::record::{Field, Row, RowAccessor};
use serde::Deserialize;

use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::{manifest, manifest_list};
use weir_tests::bucket::files_below;
use weir_tests::load::AnyError;
use weir_tests::services::http::{Reply, Request, Server, Service};
use weir_tests::web::Web;

use super::Record;
use super::rules::Entry;
use crate::crossings::loads::PLAIN;

/// A record as a target has it.
#[derive(Deserialize)]
pub(super) struct Delivered {
    partition: i32,
    offset: i64,
    key: Key,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Key {
    Text(String),
    Bytes { base64: String },
}

/// Accepts every call. Its server keeps them.
pub(super) struct Endpoint;

impl Service for Endpoint {
    fn answer(&mut self, _: &Request) -> Reply {
        Reply::Raw("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n".to_owned())
    }
}

pub(super) fn calls(endpoint: &Server<Endpoint>, name: &str) -> Result<Vec<Delivered>, AnyError> {
    let mut records = Vec::new();
    for call in endpoint.state().requests.iter().filter(|call| call.path.strip_prefix('/') == Some(name)) {
        records.extend(Vec::<Delivered>::deserialize(&call.body["records"])?);
    }
    Ok(records)
}

pub(super) fn files(folder: &Path) -> Result<Vec<Delivered>, AnyError> {
    let mut records = Vec::new();
    for file in files_below(folder).iter().filter(|file| file.extension().is_some_and(|it| it == "jsonl")) {
        for line in fs::read_to_string(file)?.lines() {
            records.push(serde_json::from_str(line)?);
        }
    }
    Ok(records)
}

pub(super) fn table(catalog: &Web, name: &str) -> Result<Vec<Delivered>, AnyError> {
    let delivered =
        |Entry { place: (partition, offset), key, .. }| Delivered { partition, offset, key: Key::Text(key) };
    Ok(entries(catalog, name)?.into_iter().map(delivered).collect())
}

/// The rows of the current snapshot that no position delete names. A table that the catalog does not know has none.
pub(crate) fn entries(catalog: &Web, name: &str) -> Result<Vec<Entry>, AnyError> {
    let answer = catalog.get(&format!("/iceberg/v1/namespaces/weir/tables/{name}"))?;
    let metadata = match answer.status {
        200 => Metadata::parse(answer.json()["metadata"].to_string().as_bytes())?,
        404 => return Ok(Vec::new()),
        _ => return Err(answer.text.into()),
    };
    let Some(snapshot) = metadata.current_snapshot() else { return Ok(Vec::new()) };
    let mut rows = Vec::new();
    let mut deleted = HashSet::new();
    for listed in manifest_list::read(&fs::read(path(&snapshot.manifest_list))?)? {
        for entry in manifest::read(&fs::read(path(&listed.url))?, &listed)?.iter().filter(|entry| entry.is_live()) {
            for (position, row) in (0_i64..).zip(SerializedFileReader::new(File::open(path(&entry.file.url))?)?) {
                let row = row?;
                if listed.holds_deletes {
                    deleted.insert((row.get_string(0)?.clone(), row.get_long(1)?));
                } else {
                    rows.push(((entry.file.url.clone(), position), of_row(&row)?));
                }
            }
        }
    }
    Ok(rows.into_iter().filter(|(place, _)| !deleted.contains(place)).map(|(_, entry)| entry).collect())
}

/// The files of a table that have `text` in their bytes or in a row.
pub(crate) fn files_with(text: &str, folder: &Path) -> Result<Vec<PathBuf>, AnyError> {
    let mut found = Vec::new();
    // An upload that a kill has interrupted is no file of the table.
    for file in ["data", "metadata"].into_iter().flat_map(|part| files_below(&folder.join(part))) {
        let mut content = String::from_utf8_lossy(&fs::read(&file)?).into_owned();
        if file.extension().is_some_and(|it| it == "parquet") {
            for row in SerializedFileReader::new(File::open(&file)?)? {
                content += &row?.to_string();
            }
        }
        if content.contains(text) {
            found.push(file);
        }
    }
    Ok(found)
}

fn path(url: &str) -> &str {
    url.trim_start_matches("file://")
}

fn of_row(row: &Row) -> Result<Entry, AnyError> {
    let column = |wanted: &str| row.get_column_iter().position(|(name, _)| name == wanted).ok_or("a column is missing");
    let header = row.get_list(column("_headers")?).ok().and_then(|headers| headers.elements().first());
    let content = match header {
        Some(Field::Group(header)) => header.get_string(1)?.as_bytes(),
        _ => column("_value").ok().and_then(|index| row.get_bytes(index).ok()).map_or(&[][..], |value| value.data()),
    };
    Ok(Entry {
        place: (row.get_int(column("_kafka_partition")?)?, row.get_long(column("_offset")?)?),
        key: row.get_string(column("_key")?)?.clone(),
        content: String::from_utf8_lossy(content).into_owned(),
    })
}

/// Leaves out the partitions that were added later, which have only the probes of a check.
pub(super) fn of_verified_load(records: Vec<Delivered>) -> Result<Vec<Record>, AnyError> {
    let verified = records.into_iter().filter(|record| record.partition < PLAIN.partitions);
    verified.map(|record| Ok(((record.partition, record.offset), sequence(record.key)?))).collect()
}

fn sequence(key: Key) -> Result<u64, AnyError> {
    let bytes = match key {
        Key::Text(ref text) if let Some(digits) = text.strip_prefix("\\x") => {
            return Ok(u64::from_str_radix(digits, 16)?);
        }
        Key::Text(text) => text.into_bytes(),
        Key::Bytes { base64 } => BASE64_STANDARD.decode(base64)?,
    };
    Ok(u64::from_be_bytes(bytes[..].try_into()?))
}
