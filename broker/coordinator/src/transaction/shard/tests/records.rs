use bytes::Bytes;

use super::*;

const KEY: &[u8] = b"\0\0\0\x01t";

/// `TransactionLogValue` v0, field by field as its schema lists them.
const VERSION_0: &[&[u8]] = &[
    b"\0\0",
    &7_i64.to_be_bytes(),
    b"\0\x03",
    &1_000_i32.to_be_bytes(),
    b"\x02",
    b"\0\0\0\x01\0\x06orders\0\0\0\x01\0\0\0\x05",
    &20_i64.to_be_bytes(),
    &10_i64.to_be_bytes(),
];

fn decode(value: &[u8]) -> Option<TransactionRecord> {
    TransactionRecord::decode(Some(Bytes::from_static(KEY)), Some(Bytes::copy_from_slice(value))).ok()
}

#[test]
fn a_record_of_version_0_is_read() {
    let Some(TransactionRecord::State(id, Some(it))) = decode(&VERSION_0.concat()) else { panic!("not read") };
    assert_eq!((id.as_str(), it.producer, it.timeout_ms), ("t", Producer::new(7, 3), 1_000));
    assert_eq!((it.state, it.updated_ms, it.started_ms), (TransactionState::PrepareCommit, 20, 10));
    assert_eq!((it.partitions, it.version), (partitions(&[5]), TransactionVersion::One));
}

#[test]
fn a_damaged_record_is_an_error_or_another_record_and_the_shard_goes_on() {
    let (mut world, _) = World::open_in(LAST_EPOCH);
    let value = world.log.last().unwrap().encode_value().unwrap();
    assert!((0..value.len()).all(|length| decode(&value[..length]).is_none()));
    for (at, byte) in (0..value.len()).flat_map(|at| [(at, 0x7f), (at, 0x80), (at, 0xff)]) {
        let mut damaged = value.to_vec();
        damaged[at] = byte;
        world.log.extend(decode(&damaged));
        world.fail_over();
    }
    assert_eq!(world.state(), TransactionState::Ongoing);
}
