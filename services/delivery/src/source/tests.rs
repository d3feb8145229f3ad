//! From fetched bytes to chunks, and from tags to schemas.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::ready;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, Record, TimestampType};
use weir_schema::frame::{SchemaId, VALUE_HEADER};
use weir_schema::{Format, Origin, Schema};
use weir_table::entry::{Entry, Part};
use weir_table::mask::Mask;

use super::framing::{Lookup, SchemaCache};
use super::piece::Room;
use super::*;
use crate::job::{Found, KeyForms, SchemaError, Tie};
use crate::letters::Letter;

const ROOM: Room = Room { batch_bytes: 10_000, record_bytes: 500_000, streams: false };

fn record(offset: i64, value: &[u8]) -> Record {
    Record { offset, timestamp: 1, key: None, value: Some(Bytes::copy_from_slice(value)), headers: Vec::new() }
}

fn batch(codec: Codec, records: &[Record]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(codec).base_offset(records[0].offset).partition_leader_epoch(3);
    records.iter().for_each(|record| builder.append_record(record).unwrap());
    builder.build().unwrap().into()
}

fn piece(offset: i64, bytes: Vec<u8>, last_stable_offset: i64) -> Piece {
    Piece::new(0, Position { offset, epoch: None }, bytes.into(), &[], last_stable_offset)
}

fn chunks(mut piece: Piece) -> Vec<Chunk> {
    let mut chunks = Vec::new();
    while !piece.is_done() {
        chunks.push(
            piece.unpack(ROOM).unwrap().or_else(|| piece.unpack(Room { streams: true, ..ROOM }).unwrap()).unwrap(),
        );
    }
    chunks
}

#[test]
fn chunks_are_bounded_and_have_each_record_once_however_batches_are_packed() {
    let mut random = fastrand::Rng::with_seed(1);
    for codec in [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd].repeat(4) {
        let records: Vec<_> = (0..200).map(|offset| record(offset, &vec![7; random.usize(..500)])).collect();
        let mut bytes: Vec<_> =
            records.chunks(random.usize(1..100)).flat_map(|records| batch(codec, records)).collect();
        bytes.extend_from_within(..40);
        let start = random.usize(..50);
        let chunks = chunks(piece(start as i64, bytes, 200));
        assert!(chunks.iter().flat_map(|chunk| &chunk.entries).map(|entry| &entry.record).eq(&records[start..]));
        assert!(chunks.iter().all(|chunk| chunk.size_bytes < ROOM.batch_bytes + 1000 && chunk.gap == 0));
        assert!(chunks.windows(2).all(|pair| pair[0].next.offset == pair[1].from));
        assert_eq!(
            chunks.last().map(|it| (it.next, it.is_at_end)),
            Some((Position { offset: 200, epoch: Some(3) }, true))
        );
    }
}

#[test]
fn a_record_beyond_the_memory_becomes_a_letter_and_its_neighbours_pass() {
    let headed = Record { headers: vec![(Bytes::new(), None); 10_000], ..record(2, b"") };
    let records = [record(0, b"a"), record(1, &vec![0; 4 << 20]), headed, record(3, &vec![0; 400_000])];
    let chunks = chunks(piece(0, batch(Codec::Zstd, &records), 4));
    assert!(chunks.iter().flat_map(|chunk| &chunk.entries).map(|entry| entry.record.offset).eq([0, 3]));
    assert!(chunks.iter().flat_map(|chunk| &chunk.letters).map(Letter::offset).eq([1, 2]));
}

#[test]
fn a_record_beyond_the_memory_still_tells_its_key() {
    let header = (Bytes::from(weir_schema::frame::KEY_HEADER), Some(Bytes::from("id")));
    let large = |offset: i64| Record {
        key: Some(format!("k{offset}").into()),
        headers: vec![("other".into(), Some(vec![0; 999].into())), header.clone()],
        ..record(offset, &vec![0; 600_000])
    };
    let records = [record(0, b"a"), large(1), Record { key: None, ..large(2) }, large(200)];
    for codec in [Codec::None, Codec::Zstd] {
        let chunks = chunks(piece(0, batch(codec, &records), 201));
        let found = chunks.iter().flat_map(|chunk| &chunk.dropped).map(|entry| entry.record.clone());
        let expected = [1, 200].map(|offset| Record { value: None, headers: vec![header.clone()], ..large(offset) });
        assert_eq!(Vec::from_iter(found), expected);
    }
}

#[test]
fn damage_is_an_error_after_the_records_before_it() {
    let mut bytes = [0, 1].map(|offset| batch(Codec::None, &[record(offset, b"a")])).concat();
    *bytes.last_mut().unwrap() ^= 1;
    let mut piece = piece(0, bytes, 2);
    assert_eq!(piece.unpack(ROOM).unwrap().unwrap().next.offset, 1);
    assert!(piece.unpack(ROOM).is_err());
}

/// Has an Avro string as 1 and a Protobuf message as 2, and is away for 0 and 9. The ids 3 to 5 are Avro strings with
/// looser ties, and the owner may not read 6.
fn look_up(id: SchemaId) -> Lookup<'static> {
    let found = |format, text, tie| {
        let schema = Arc::new(Schema::parse(format, text, &[], Origin::New).unwrap());
        Ok(Found { schema, tie, versions: Vec::new(), denial: (id == SchemaId::Number(6)).then(String::new) })
    };
    let string = |tie| found(Format::Avro, r#""string""#, tie);
    Box::pin(ready(match id {
        SchemaId::Number(1) => string(Tie::Own),
        SchemaId::Number(2) => found(Format::Protobuf, r#"syntax = "proto3"; message M { string a = 1; }"#, Tie::Own),
        SchemaId::Number(3) => string(Tie::Topic),
        SchemaId::Number(4 | 6) => string(Tie::Shared),
        SchemaId::Number(5) => string(Tie::Foreign),
        SchemaId::Guid(guid) if guid.as_bytes()[0] == b'k' => string(Tie::Accepted),
        SchemaId::Number(0 | 9) => Err(SchemaError::Away(String::new())),
        _ => Err(SchemaError::Unknown(String::new())),
    }))
}

/// The start of the payload, if the part has a schema.
fn framed(part: Part, tag: Option<&'static [u8]>, data: &'static [u8]) -> Result<Option<usize>, &'static str> {
    let headers = tag.map(|tag| (VALUE_HEADER.into(), Some(tag.into()))).into_iter().collect();
    let mut entries =
        [Entry::new(Record { key: Some(data.into()), headers, ..record(0, data) }, TimestampType::CreateTime)];
    let framer = SchemaCache::new(part).framer_for(&entries, look_up).now_or_never().unwrap();
    if framer.map_err(|_| "waits")?.attach(&mut entries[0], &Mask::default()).map_err(|_| "bad")? {
        return Err("undecoded");
    }
    Ok(entries[0].framing(part).map(|framing| framing.payload_start))
}

#[test]
fn a_tag_counts_if_its_id_is_known_and_an_absent_registry_makes_no_record_bad() {
    assert_eq!(framed(Part::Key, None, b"\0\0\0\0\x01\x02a"), Ok(Some(5)));
    assert_eq!(framed(Part::Key, None, b"\0\0\0\0\x01\0\0\0"), Ok(None), "the number 2^24");
    assert_eq!(framed(Part::Key, None, b"\0\0\0\0\0\0\0\x07"), Ok(None), "needs no registry");
    assert_eq!(framed(Part::Value, None, b"\0\0\0\0\x07x"), Ok(None));
    assert_eq!(framed(Part::Value, None, b"\0\0\0\0\x02\0\n\x01a"), Ok(Some(6)));
    assert_eq!(framed(Part::Value, None, b"\0\0\0\0\x02\n\x04bdfh"), Ok(Some(5)), "without a path");
    assert_eq!(framed(Part::Value, Some(b"\0\0\0\0\x01"), b"\x02a"), Ok(Some(0)));
    assert_eq!(framed(Part::Value, Some(b"\0\0\0\0\x07"), b"x"), Err("bad"));
    assert_eq!(framed(Part::Value, Some(b"\0\0\0\0\x09"), b"x"), Err("waits"));
}

#[test]
fn a_key_keeps_the_form_that_its_tag_has_had() {
    let forms = KeyForms { decoded: [(5, false), (7, false)].into(), bytes: [(1, true)].into(), ..KeyForms::default() };
    let read = |key: &'static [u8]| {
        let mut entries = [Entry::new(Record { key: Some(key.into()), ..record(0, b"") }, TimestampType::CreateTime)];
        let mut framer = SchemaCache::new(Part::Key).framer_for(&entries, look_up).now_or_never().unwrap().unwrap();
        framer.earlier_keys = Some(Arc::new(forms.clone()));
        framer.attach(&mut entries[0], &Mask::default()).ok()?;
        Some((entries[0].key_schema.is_some(), framer.new_reading(&entries[0].record)))
    };
    assert_eq!(read(b"\0\0\0\0\x01\x04ab"), Some((false, None)), "a schema that was registered later");
    assert_eq!(read(b"\0\0\0\0\x05\x02a"), Some((true, None)), "a subject that is no longer named");
    assert_eq!(read(b"\0\0\0\0\x07\x02a"), None, "a schema that was deleted");
    assert_eq!(read(b"\0\0\0\0\x01\x02a"), Some((true, Some(((1, false), true)))));
    assert_eq!(read(b"\0\0\0\0\x08\x04ab"), Some((false, Some(((8, true), false)))));
    assert_eq!(read(b"\0\0\0\0\0\0\0\x01"), Some((false, None)));
}

#[test]
fn a_value_of_glue_is_decoded_or_undecoded_or_bad_and_its_keys_keep_one_form() {
    const KNOWN: &[u8] = b"\x03\0k.....@.\x80.......\x02a";
    const UNKNOWN: &[u8] = b"\x03\0u.....@.\x80.......\x02a";
    assert_eq!(framed(Part::Value, None, KNOWN), Ok(Some(18)));
    assert_eq!(framed(Part::Value, None, UNKNOWN), Err("undecoded"));
    assert_eq!(
        framed(Part::Value, None, b"\x03\x05k.....@.\x80.......\x78\x9c\x63\x4a\x04\0\0\x67\0\x64"),
        Ok(Some(18))
    );
    assert_eq!(framed(Part::Value, None, b"\x03\x05k.....@.\x80.......\x02a"), Err("bad"));

    let read = |forms: &KeyForms, key: &'static [u8]| {
        let mut entries = [Entry::new(Record { key: Some(key.into()), ..record(0, b"") }, TimestampType::CreateTime)];
        let mut framer = SchemaCache::new(Part::Key).framer_for(&entries, look_up).now_or_never().unwrap().unwrap();
        framer.earlier_keys = Some(Arc::new(forms.clone()));
        framer.attach(&mut entries[0], &Mask::default()).ok()?;
        Some((entries[0].key_schema.is_some(), framer.new_reading(&entries[0].record)))
    };
    let Some((false, Some((tag, false)))) = read(&KeyForms::default(), UNKNOWN) else { panic!("it stays bytes") };
    assert_eq!(read(&KeyForms { bytes: [tag].into(), ..KeyForms::default() }, KNOWN), Some((false, None)));
    assert_eq!(read(&KeyForms::default(), KNOWN), Some((true, Some((tag, true)))));
    assert_eq!(read(&KeyForms { decoded: [tag].into(), ..KeyForms::default() }, UNKNOWN), None);
}

#[test]
fn only_a_mask_on_its_own_fields_holds_back_a_value_of_glue_without_a_schema() {
    let passes = |path: &str| {
        let mask = Mask::new(&[path.to_owned()], &[], None).unwrap();
        let mut entries = [Entry::new(record(0, b"\x03\0u.....@.\x80.......\x02a"), TimestampType::CreateTime)];
        let mut framer = SchemaCache::new(Part::Value).framer_for(&entries, look_up).now_or_never().unwrap().unwrap();
        framer.attach(&mut entries[0], &mask).is_ok()
    };
    assert_eq!(["headers.token", "key", "key.id", "value.email"].map(passes), [true, true, true, false]);
}

#[test]
fn the_first_keys_of_glue_get_one_form_although_only_some_have_a_schema() {
    let keys: [&'static [u8]; 2] = [b"\x03\0u.....@.\x80.......\x02a", b"\x03\0k.....@.\x80.......\x02a"];
    let mut entries =
        keys.map(|key| Entry::new(Record { key: Some(key.into()), ..record(0, b"") }, TimestampType::CreateTime));
    let mut framer = SchemaCache::new(Part::Key).framer_for(&entries, look_up).now_or_never().unwrap().unwrap();
    framer.earlier_keys = Some(Arc::new(KeyForms::default()));
    assert!(framer.attach(&mut entries[0], &Mask::default()).is_err(), "as bytes, it would get a second row");
    assert!(framer.attach(&mut entries[1], &Mask::default()).is_ok() && entries[1].key_schema.is_some());
}

#[test]
fn only_data_that_cannot_be_a_long_shows_that_a_topic_uses_another_subject() {
    let shows = |value: &'static [u8]| {
        let entries = [Entry::new(record(0, value), TimestampType::CreateTime)];
        let mut framer = SchemaCache::new(Part::Value).framer_for(&entries, look_up).now_or_never().unwrap().unwrap();
        framer.uses_other_subject(&entries[0].record, &Mask::default())
    };
    assert!(shows(b"\0\0\0\0\x05\x02a"));
    assert!(!shows(b"\0\0\0\0\x05\x04ab") && !shows(b"\0\0\0\0\x05\x7f") && !shows(b"\0\0\0\0\x01\x02a"));
}

#[test]
fn a_schema_must_belong_to_the_topic_and_more_closely_if_the_bytes_may_be_a_long() {
    let both = |data| [Part::Key, Part::Value].map(|part| framed(part, None, data));
    assert_eq!(both(b"\0\0\0\0\x01\x04ab"), [Ok(Some(5)); 2]);
    assert_eq!(both(b"\0\0\0\0\x03\x04ab"), [Err("undecoded"), Ok(Some(5))]);
    assert_eq!(both(b"\0\0\0\0\x03\x31\x2d\0"), [Ok(None); 2]);
    assert_eq!(both(b"\0\0\0\0\x04\x02a"), [Ok(Some(5)); 2]);
    assert_eq!(both(b"\0\0\0\0\x04\x04ab"), [Err("undecoded"); 2]);
    assert_eq!(both(b"\0\0\0\0\x05\x02a"), [Err("undecoded"); 2]);
    assert_eq!(both(b"\0\0\0\0\x05\x04ab"), [Ok(None); 2]);
    assert_eq!(both(b"\0\0\0\0\x06\x02a"), [Err("waits"); 2]);
    assert_eq!(both(b"\0\0\0\0\x06\x04ab"), [Ok(None); 2]);
    assert_eq!(framed(Part::Value, Some(b"\0\0\0\0\x05"), b"\x02a"), Err("bad"));
}
