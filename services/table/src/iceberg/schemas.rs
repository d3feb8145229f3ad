//! The Avro schemas of manifests and manifest lists in format 2, with the field ids of Iceberg's specification.
//!
//! Both end with fields that Weir only passes on. It keeps them encoded, which takes a fraction of the memory.

use std::sync::LazyLock;

use super::avro::Shape;
use super::metadata::{PartitionField, PartitionSpec};
use crate::types::Primitive;

const BOOLEAN: &str = r#""boolean""#;
const INT: &str = r#""int""#;
const LONG: &str = r#""long""#;
const STRING: &str = r#""string""#;
const BYTES: &str = r#""bytes""#;
const DATE: &str = r#"{"type":"int","logicalType":"date"}"#;

/// The fields of a data file after its size.
pub(super) static FILE_DETAILS: LazyLock<Shape> = LazyLock::new(|| shape(file_details()));
/// The fields of a manifest after its counts.
pub(super) static MANIFEST_DETAILS: LazyLock<Shape> = LazyLock::new(|| shape(manifest_details()));

/// `types` are those of the spec's fields.
pub(super) fn manifest(spec: &PartitionSpec, types: &[Primitive]) -> String {
    let field = |(field, primitive): (&PartitionField, &Primitive)| {
        let kind = match primitive {
            Primitive::Boolean => BOOLEAN,
            Primitive::Date => DATE,
            Primitive::Long => LONG,
            Primitive::String => STRING,
            _ => INT,
        };
        // Readers go by the id, and Avro allows fewer names than Iceberg.
        let is_plain = field.name.starts_with(|first: char| !first.is_ascii_digit())
            && field.name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        let name = if is_plain { field.name.clone() } else { format!("_field_{}", field.field_id) };
        optional(field.field_id, &name, kind)
    };
    let partition: Vec<_> = spec.fields.iter().zip(types).map(field).collect();
    let file = [
        required(134, "content", INT),
        required(100, "file_path", STRING),
        required(101, "file_format", STRING),
        required(102, "partition", &record("r102", &partition)),
        required(103, "record_count", LONG),
        required(104, "file_size_in_bytes", LONG),
        file_details(),
    ];
    let entry = [
        required(0, "status", INT),
        optional(1, "snapshot_id", LONG),
        optional(3, "sequence_number", LONG),
        optional(4, "file_sequence_number", LONG),
        required(2, "data_file", &record("r2", &file)),
    ];
    record("manifest_entry", &entry)
}

fn file_details() -> String {
    let fields = [
        optional(108, "column_sizes", &map(117, LONG)),
        optional(109, "value_counts", &map(119, LONG)),
        optional(110, "null_value_counts", &map(121, LONG)),
        optional(137, "nan_value_counts", &map(138, LONG)),
        optional(125, "lower_bounds", &map(126, BYTES)),
        optional(128, "upper_bounds", &map(129, BYTES)),
        optional(131, "key_metadata", BYTES),
        optional(132, "split_offsets", &list(133, LONG)),
        optional(135, "equality_ids", &list(136, INT)),
        optional(140, "sort_order_id", INT),
    ];
    fields.join(",")
}

pub(super) fn manifest_list() -> String {
    let fields = [
        required(500, "manifest_path", STRING),
        required(501, "manifest_length", LONG),
        required(502, "partition_spec_id", INT),
        required(517, "content", INT),
        required(515, "sequence_number", LONG),
        required(516, "min_sequence_number", LONG),
        required(503, "added_snapshot_id", LONG),
        required(504, "added_files_count", INT),
        required(505, "existing_files_count", INT),
        required(506, "deleted_files_count", INT),
        required(512, "added_rows_count", LONG),
        required(513, "existing_rows_count", LONG),
        required(514, "deleted_rows_count", LONG),
        manifest_details(),
    ];
    record("manifest_file", &fields)
}

fn manifest_details() -> String {
    let summary = [
        required(509, "contains_null", BOOLEAN),
        optional(518, "contains_nan", BOOLEAN),
        optional(510, "lower_bound", BYTES),
        optional(511, "upper_bound", BYTES),
    ];
    [optional(507, "partitions", &list(508, &record("r508", &summary))), optional(519, "key_metadata", BYTES)].join(",")
}

fn shape(fields: String) -> Shape {
    Shape::parse(record("details", &[fields]).as_bytes()).expect("the text is fixed")
}

fn record(name: &str, fields: &[String]) -> String {
    format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
}

fn required(id: i32, name: &str, kind: &str) -> String {
    format!(r#"{{"name":"{name}","type":{kind},"field-id":{id}}}"#)
}

fn optional(id: i32, name: &str, kind: &str) -> String {
    format!(r#"{{"name":"{name}","type":["null",{kind}],"default":null,"field-id":{id}}}"#)
}

fn list(element_id: i32, kind: &str) -> String {
    format!(r#"{{"type":"array","items":{kind},"element-id":{element_id}}}"#)
}

/// A map from the ids of columns. Avro's own maps have only strings as keys.
fn map(key_id: i32, kind: &str) -> String {
    let value_id = key_id + 1;
    let pair =
        record(&format!("k{key_id}_v{value_id}"), &[required(key_id, "key", INT), required(value_id, "value", kind)]);
    format!(r#"{{"type":"array","items":{pair},"logicalType":"map"}}"#)
}
