//! Reads a table, files and the calls of an endpoint.

use std::fs::{self, File};
use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine};
use parquet::file::reader::SerializedFileReader;
use parquet::record::{Row, RowAccessor};
use serde::Deserialize;

use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::{manifest, manifest_list};
use weir_tests::bucket::files_below;
use weir_tests::load::AnyError;
use weir_tests::services::http::{Reply, Request, Server, Service};
use weir_tests::web::Web;

use super::Record;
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

/// The rows of the current snapshot. A table that the catalog does not know has none.
pub(super) fn table(catalog: &Web, name: &str) -> Result<Vec<Delivered>, AnyError> {
    let (answer, mut records) = (catalog.get(&format!("/iceberg/v1/namespaces/weir/tables/{name}"))?, Vec::new());
    let metadata = match answer.status {
        200 => Metadata::parse(answer.json()["metadata"].to_string().as_bytes())?,
        404 => return Ok(records),
        _ => return Err(answer.text.into()),
    };
    let Some(snapshot) = metadata.current_snapshot() else { return Ok(records) };
    for listed in manifest_list::read(&fs::read(path(&snapshot.manifest_list))?)? {
        for entry in manifest::read(&fs::read(path(&listed.url))?, &listed)?.iter().filter(|entry| entry.is_live()) {
            for row in SerializedFileReader::new(File::open(path(&entry.file.url))?)? {
                records.push(of_row(&row?)?);
            }
        }
    }
    Ok(records)
}

fn path(url: &str) -> &str {
    url.trim_start_matches("file://")
}

fn of_row(row: &Row) -> Result<Delivered, AnyError> {
    let column = |wanted: &str| row.get_column_iter().position(|(name, _)| name == wanted).ok_or("a column is missing");
    Ok(Delivered {
        partition: row.get_int(column("_kafka_partition")?)?,
        offset: row.get_long(column("_offset")?)?,
        key: Key::Text(row.get_string(column("_key")?)?.clone()),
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
