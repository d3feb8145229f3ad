//! Manifests as Avro: for a second reader, from other writers, and damaged.

use apache_avro::types::Value;
use weir_schema::avro::{write_bytes, write_long};

use super::super::Unreadable;
use super::*;

/// Other names, another order, an unknown field, and null as the second branch.
const FOREIGN: &str = r#"{"type":"record","name":"e","fields":[
    {"name":"new","type":{"type":"map","values":"float"}},
    {"name":"f","field-id":2,"type":{"type":"record","name":"x.f","fields":[
        {"name":"record_count","field-id":104,"type":"long"}, {"name":"n","field-id":103,"type":{"type":"int"}},
        {"name":"p","field-id":102,"type":{"type":"record","name":"p","fields":[{"name":"d","type":["int","null"]}]}},
        {"name":"u","field-id":100,"type":"string"}, {"name":"k","field-id":101,"type":"string"}]}},
    {"name":"s","field-id":0,"type":"int"}]}"#;
const FOREIGN_ENTRY: &[u8] = b"\x01\x0c\x02k1234\x00\x12\x06\x00\x01\x02a\x06ORC\x02";

fn container(schema: &str, codec: &str, count: i64, block: &[u8]) -> Vec<u8> {
    let mut file = b"Obj\x01\x04".to_vec();
    ["avro.codec", codec, "avro.schema", schema].iter().for_each(|text| write_bytes(text.as_bytes(), &mut file));
    file.extend([0; 17]);
    write_long(count, &mut file);
    write_bytes(block, &mut file);
    file.extend([0; 16]);
    file
}

fn one_file() -> (Table, Manifest) {
    let mut table = Table::new();
    table.append(vec![file("a", -1, 3)]);
    let listed = table.head().remove(0);
    (table, listed)
}

/// Follows `path` through records, unions and the first items of arrays.
fn at(value: &Value, path: &[&str]) -> Value {
    match value {
        Value::Union(_, inner) => at(inner, path),
        Value::Array(items) => at(&items[0], path),
        Value::Record(fields) => at(&fields.iter().find(|field| field.0 == path[0]).unwrap().1, &path[1..]),
        other => other.clone(),
    }
}

#[test]
fn a_second_reader_agrees() {
    let (table, listed) = one_file();
    let first = |url: &str| apache_avro::Reader::new(&table.objects[url][..]).unwrap().next().unwrap().unwrap();
    let (list, entry) = (first("list"), first(&listed.url));
    assert_eq!(at(&list, &["manifest_length"]), Value::Long(table.objects[&listed.url].len() as i64));
    assert_eq!(at(&list, &["added_rows_count"]), Value::Long(3));
    assert_eq!(at(&list, &["partitions", "lower_bound"]), Value::Bytes(vec![0xff; 4]));
    assert_eq!(at(&entry, &["sequence_number"]), Value::Null);
    assert_eq!(at(&entry, &["data_file", "partition", "_timestamp_day"]), Value::Date(-1));
    assert_eq!(at(&entry, &["data_file", "upper_bounds", "value"]), Value::Bytes(vec![2; 8]));
    assert_eq!(at(&entry, &["data_file", "split_offsets"]), Value::Long(4));
}

#[test]
fn another_writers_manifest_is_read_by_field_id_in_each_codec() {
    let mut crc = flate2::Crc::new();
    crc.update(FOREIGN_ENTRY);
    let snappy =
        [snap::raw::Encoder::new().compress_vec(FOREIGN_ENTRY).unwrap(), crc.sum().to_be_bytes().into()].concat();
    let zstd = zstd::encode_all(FOREIGN_ENTRY, 1).unwrap();
    for (codec, block) in [("null", FOREIGN_ENTRY), ("snappy", &snappy), ("zstandard", &zstd)] {
        let entries = manifest::read(&container(FOREIGN, codec, 1, block), &one_file().1).unwrap();
        let ManifestEntry { file, sequence, .. } = &entries[0];
        assert_eq!(
            (&*file.url, file.partition.period(), file.size.rows, file.size.bytes, *sequence),
            ("a", Some(-1), 3, 9, 1)
        );
    }
}

#[test]
fn a_file_that_is_cut_anywhere_is_refused() {
    let (file, listed) = (container(FOREIGN, "null", 1, FOREIGN_ENTRY), one_file().1);
    assert!((0..file.len()).all(|length| manifest::read(&file[..length], &listed).is_err()));
}

#[test]
fn a_few_bytes_cannot_stand_for_endless_work() {
    let mut endless = Vec::new();
    write_long(i64::MAX, &mut endless);
    for file in [
        container(r#""null""#, "null", i64::MAX, b""),
        container(r#"{"type":"array","items":"null"}"#, "null", 1, &endless),
        container(FOREIGN, "zstandard", 1, &zstd::encode_all(&vec![0; 33 << 20][..], 1).unwrap()),
    ] {
        assert_eq!(manifest_list::read(&file), Err(Unreadable::TooLarge));
    }
    for schema in [r#"{"type":"record","name":"r","fields":[{"type":"r"}]}"#, &"[".repeat(100_000)] {
        assert_eq!(manifest_list::read(&container(schema, "null", 1, b"")), Err(Unreadable::Malformed("schema")));
    }
}

#[test]
fn damaged_files_cause_no_panic() {
    let ((table, listed), mut random) = (one_file(), fastrand::Rng::with_seed(1));
    for file in [&container(FOREIGN, "null", 1, FOREIGN_ENTRY), &table.objects["list"], &table.objects[&listed.url]] {
        for round in 0..1000 {
            let mut damaged = file.clone();
            damaged[random.usize(round % 2 * (file.len() - 80)..file.len())] = random.u8(..);
            assert!(manifest::read(&damaged, &listed).is_err() | manifest_list::read(&damaged).is_err());
        }
    }
}
