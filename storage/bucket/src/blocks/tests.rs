//! Blocks: any content and any range come back, no change goes unnoticed, and the stored bytes stay what they are.

use bytes::{Bytes, BytesMut};
use proptest::collection::vec;
use proptest::prelude::*;

use super::header::{Header, Sealing};
use super::*;
use crate::error::BucketError;

const NAME: &str = "cluster/data/1-a";

fn ring_key(is_encrypted: bool) -> Option<RingKey> {
    is_encrypted.then(|| RingKey::new([7; 32]))
}

fn content(length: usize) -> Vec<u8> {
    let mut content = vec![0; length];
    fastrand::Rng::with_seed(length as u64).fill(&mut content);
    content
}

fn stored(content: &[u8], is_encrypted: bool) -> Vec<u8> {
    encode(NAME, vec![Bytes::copy_from_slice(content)], ring_key(is_encrypted).as_ref(), &mut BytesMut::new()).concat()
}

/// Reads as a bucket does, from chunks of `chunk_bytes`.
fn decode(name: &str, stored: &[u8], range: Option<Range<u64>>, chunk_bytes: usize) -> Result<Bytes, BucketError> {
    let wanted = range.as_ref().map_or(0..u64::MAX, stored_range);
    let stored = &stored[wanted.start as usize..stored.len().min(wanted.end as usize)];
    let key = key_id_of(stored, name, wanted.start / BLOCK_BYTES as u64)?.and(ring_key(true));
    let mut decoder = Decoder::new(name, range.as_ref(), key, stored.len());
    stored.chunks(chunk_bytes).try_for_each(|chunk| decoder.feed(chunk))?;
    decoder.finish()
}

fn is_damaged(stored: &[u8]) -> bool {
    matches!(decode(NAME, stored, None, 5000), Err(BucketError::Damaged { .. }))
}

fn lengths() -> impl Strategy<Value = usize> {
    prop_oneof![
        0..40_000_usize,
        (0..3_usize, 0..3_usize).prop_map(|(full, more)| (full * CONTENT_BYTES + more).max(1) - 1)
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn content_in_any_pieces_comes_back_whole_and_in_any_range(
        lengths in vec(lengths(), 0..4),
        is_encrypted: bool,
        chunk_bytes in 1..40_000_usize,
        ends: [prop::sample::Index; 2],
    ) {
        let pieces: Vec<Bytes> = lengths.into_iter().map(|length| content(length).into()).collect();
        let content = pieces.concat();
        let stored = encode(NAME, pieces, ring_key(is_encrypted).as_ref(), &mut BytesMut::new()).concat();
        prop_assert_eq!(super::is_encrypted(stored.len() as u64), is_encrypted);
        prop_assert_eq!(&decode(NAME, &stored, None, chunk_bytes)?, &content);
        if !content.is_empty() {
            let [one, other] = ends.map(|end| end.index(content.len()));
            let (start, end) = (one.min(other), one.max(other) + 1);
            prop_assert_eq!(&decode(NAME, &stored, Some(start as u64..end as u64), chunk_bytes)?, &content[start..end]);
            prop_assert!(decode(NAME, &stored, Some(start as u64..content.len() as u64 + 1), chunk_bytes).is_err());
        }
    }

    #[test]
    fn a_changed_bit_and_a_cut_are_damage(length in lengths(), is_encrypted: bool, place: prop::sample::Index, bit in 0..8_u8) {
        let mut stored = stored(&content(length), is_encrypted);
        let place = place.index(stored.len());
        prop_assert!(is_damaged(&stored[..place]));
        stored[place] ^= 1 << bit;
        prop_assert!(is_damaged(&stored));
    }
}

#[test]
fn every_byte_around_the_content_is_covered() {
    for (length, is_encrypted) in [(0, false), (1, false), (0, true), (1, true)] {
        let intact = stored(&content(length), is_encrypted);
        for place in 0..intact.len() {
            let mut stored = intact.clone();
            stored[place] ^= 2;
            assert!(is_damaged(&stored), "byte {place} of {intact:?}");
        }
    }
}

#[test]
fn blocks_cannot_be_dropped_moved_added_or_taken_from_another_object() {
    for is_encrypted in [false, true] {
        let content = content(2 * CONTENT_BYTES);
        let intact = stored(&content, is_encrypted);
        let blocks: Vec<&[u8]> = intact.chunks(BLOCK_BYTES).collect();
        for order in [&[0, 1][..], &[0], &[1, 0, 2], &[0, 2], &[0, 1, 2, 2]] {
            assert!(is_damaged(&order.iter().map(|place| blocks[*place]).collect::<Vec<_>>().concat()), "{order:?}");
        }
        assert!(matches!(decode("cluster/data/1-b", &intact, None, 100), Err(BucketError::Damaged { .. })));
        let of_other_put = stored(&content, true);
        assert!(is_damaged(&[blocks[0], &of_other_put[BLOCK_BYTES..]].concat()));
        assert!(is_damaged(&[&of_other_put[..BLOCK_BYTES], blocks[1], blocks[2]].concat()));
    }
}

#[test]
fn the_cipher_binds_the_name_and_the_number_even_if_the_checksum_is_made_to_fit() {
    let intact = stored(&content(2 * CONTENT_BYTES), true);
    let header = Header::read(&intact, NAME, 0).unwrap();
    let moved = [&header.write(NAME, 0), &intact[BLOCK_BYTES + HEADER_BYTES..2 * BLOCK_BYTES]].concat();
    assert!(decode(NAME, &moved, Some(0..1), 100).is_err());
    let renamed = [&header.write("other", 0), &intact[HEADER_BYTES..BLOCK_BYTES]].concat();
    assert!(decode("other", &renamed, Some(0..1), 100).is_err());
}

#[test]
fn a_later_version_is_not_taken_for_damage() {
    let header = Header { version: 2, length: 0xffff, sealing: None }.write(NAME, 0);
    assert_eq!(decode(NAME, &header, None, 100), Err(BucketError::Newer { name: NAME.into(), version: 2 }));
}

#[test]
fn content_in_the_clear_is_not_copied() {
    let content = Bytes::from(content(3 * CONTENT_BYTES));
    let start = content.as_ptr();
    assert_eq!(encode(NAME, vec![content], None, &mut BytesMut::new())[1].as_ptr(), start);
}

#[test]
fn the_stored_bytes_are_those_of_version_one() {
    let hex =
        |pieces: Vec<Bytes>| pieces.concat().iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    let (content, key) = (vec![Bytes::from_static(b"hello")], RingKey::new([7; 32]));
    assert_eq!(
        hex(encode(NAME, content.clone(), None, &mut BytesMut::new())),
        "5745495200010005000000000000000000000000000000000000000000000000deaea99e\
         68656c6c6f44df12d200000000000000000000000000"
    );
    let sealing = Sealing { key_id: key.id(), salt: [9; 16] };
    assert_eq!(
        hex(vec![encode::encrypt(NAME, content, (&key, sealing), &mut BytesMut::new())]),
        "57454952000100057391bedfbf79689e09090909090909090909090909090909cb8d3655\
         8dbaf04de65741a3a3b8d793f9f807461592a190e2"
    );
}
