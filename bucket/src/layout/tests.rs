use std::collections::HashMap;

use bytes::Bytes;
use proptest::prelude::*;
use uuid::Uuid;
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::compression::Codec;
use weir_protocol::ids::{Offset, PartitionIndex, ProducerId};
use weir_protocol::records::BatchBuilder;

use super::*;

const TOPIC: Uuid = Uuid::from_u128(7);
const PARTITION: PartitionIndex = PartitionIndex(3);

/// A batch of one record, whose time is its offset.
fn batch(offset: i64, value_bytes: usize) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(offset, None, Some(&vec![0; value_bytes]), &[]).unwrap();
    let mut batch = batch.build().unwrap().to_vec();
    batch[..8].copy_from_slice(&offset.to_be_bytes());
    batch
}

/// A log with one object for each part.
struct Stored {
    manifest: Manifest,
    objects: HashMap<ObjectId, Bytes>,
}

impl Stored {
    fn new() -> Self {
        Self { manifest: Manifest::new(TOPIC, PARTITION), objects: HashMap::new() }
    }

    fn with_parts(count: i64) -> Self {
        let mut stored = Self::new();
        (0..count).for_each(|offset| stored.append(offset, batch(offset, 1), Vec::new()));
        stored
    }

    fn append(&mut self, start: i64, batches: Vec<u8>, aborted: Vec<Aborted>) {
        let mut object = DataObject::new(ObjectId { sweep: 1, random: start as u64 });
        object.append(&mut self.manifest, Part::new(Offset(start), batches.into(), aborted, 0).unwrap());
        self.objects.insert(object.id(), object.finish().concat().into());
    }

    fn read(&self, at: Extent) -> Bytes {
        self.objects[&at.object].slice(at.range().start as usize..at.range().end as usize)
    }

    /// The part with this offset, and the number of pages read for it.
    fn find(&self, offset: i64) -> (Entry, usize) {
        let manifest = Manifest::decode(&self.manifest.encode(), TOPIC, PARTITION).unwrap();
        let (mut walk, mut pages) = (Walk::new(manifest.entries), 0);
        loop {
            match walk.step(|entry| entry.end > Offset(offset)) {
                Step::Part(part) => return (part, pages),
                Step::Page(page) => walk.enter(decode_page(&page, &self.read(page.at)).unwrap()),
                Step::End => panic!("no part has {offset}"),
            }
            pages += 1;
        }
    }
}

#[test]
fn a_manifest_of_thousands_of_parts_stays_small_and_finds_each_in_a_few_reads() {
    let stored = Stored::with_parts(4_500);
    assert_eq!(stored.manifest.entries.len(), 1 + 1 + 9 + 4, "4,500 is 0x1194");
    assert_eq!((stored.manifest.newest_ms(), stored.manifest.bytes()), (4_499, 4_500 * batch(0, 1).len() as u64));
    for offset in (0..4_500).step_by(7) {
        let (part, pages) = stored.find(offset);
        assert_eq!((stored.read(part.at), pages <= 3), (batch(offset, 1).into(), true));
    }
}

#[test]
fn a_page_lies_in_the_object_of_its_last_part_so_no_expired_object_is_needed() {
    let mut stored = Stored::with_parts(600);
    stored.objects.retain(|id, _| id.random >= 255);
    assert_eq!(stored.find(255).0.start, Offset(255));
    stored.manifest.forget_before(Offset(256));
    assert_eq!(stored.manifest.entries[0].start, Offset(256));
}

#[test]
fn a_large_part_is_read_in_chunks_that_end_with_a_batch_and_a_small_one_whole() {
    let aborted = vec![Aborted { producer_id: ProducerId(9), first_offset: Offset(1), last_offset: Offset(70) }];
    for (count, chunk_ends) in [(3, vec![3]), (7, vec![3, 6, 7])] {
        let mut stored = Stored::new();
        let batches: Vec<u8> = (0..count).flat_map(|offset| batch(offset, 1 << 20)).collect();
        stored.append(0, batches.clone(), aborted.clone());
        let part = stored.find(0).0;
        let index = PartIndex::decode(&part, &stored.read(part.index_extent())).unwrap();
        assert_eq!(index.chunks.iter().map(|chunk| chunk.end.get()).collect::<Vec<_>>(), chunk_ends);
        assert_eq!(index.aborted, aborted);
        let chunks: Vec<_> = index.extents(&part).map(|(it, at)| stored.read(at).slice(..it.length as usize)).collect();
        assert!(chunks.concat() == batches);
        assert_eq!(index.extents(&part).all(|(_, at)| at == part.index_extent()), count == 3);
    }
}

#[test]
fn a_batch_without_a_timestamp_is_retained_from_its_upload_on() {
    let mut untimed = batch(0, 1);
    untimed[35..43].copy_from_slice(&(-1_i64).to_be_bytes());
    let mut manifest = Manifest::new(TOPIC, PARTITION);
    let part = Part::new(Offset(0), untimed.into(), Vec::new(), 5_000).unwrap();
    DataObject::new(ObjectId { sweep: 0, random: 0 }).append(&mut manifest, part);
    assert_eq!((manifest.entries[0].max_timestamp, manifest.newest_ms()), (-1, 5_000));
}

#[test]
fn the_contents_name_every_part() {
    let stored = Stored::with_parts(1);
    let (object, at) = (stored.objects.values().next().unwrap(), stored.manifest.entries[0].at);
    let range = contents_range(&object[..HEADER_BYTES as usize]).unwrap();
    let part =
        Contained { topic_id: TOPIC, partition: PARTITION, level: 0, end: Offset(1), position: 10, length: at.length };
    assert_eq!(decode_contents(&object[range.start as usize..range.end as usize]), Ok(vec![part]));
}

#[test]
fn a_manifest_keeps_its_bytes() {
    let hex: String = Stored::with_parts(1).manifest.encode().iter().map(|byte| format!("{byte:02x}")).collect();
    let expected = "0000 00000000000000000000000000000007 00000003 02 00 0000000000000000 0000000000000001 ffffffff \
                    0000000000000000 0000000000000000 0000000000000045 00000001 0000000000000000 0000000a 00000045 \
                    00000018 01";
    assert_eq!(hex, expected.replace(' ', ""));
}

#[test]
fn a_manifest_of_a_later_release_or_of_another_partition_is_refused() {
    let bytes = Stored::with_parts(1).manifest.encode();
    assert!(matches!(Manifest::decode(&bytes, TOPIC, PartitionIndex(4)), Err(LayoutError::Contradictory(_))));
    let newer = Bytes::from([&[0, 1][..], &bytes[2..]].concat());
    let error = Manifest::decode(&newer, TOPIC, PARTITION).unwrap_err().in_object("name".to_owned());
    assert!(matches!(error, crate::BucketError::Newer { version: 1, .. }), "{error}");
}

#[test]
fn an_id_has_one_name() {
    let id = ObjectId { sweep: 12, random: 0xab };
    assert_eq!(Folder::Data.name("cluster", id), "cluster/data/0000000012-00000000000000ab");
    assert_eq!([ObjectId::parse(&id.to_string()), ObjectId::parse("12-ab")], [Some(id), None]);
}

proptest! {
    #[test]
    fn changed_bytes_cause_no_panic(changes in prop::collection::vec((any::<usize>(), any::<u8>()), 1..6)) {
        let stored = Stored::with_parts(17);
        let spoil = |bytes: Bytes| {
            let mut bytes = bytes.to_vec();
            let length = bytes.len();
            changes.iter().for_each(|(at, byte)| bytes[at % length] = *byte);
            Bytes::from(bytes)
        };
        let [page, part] = stored.manifest.entries[..] else { panic!("a page and a part") };
        let entries = Manifest::decode_first(&spoil(stored.manifest.encode())).map(|(it, _)| it.entries);
        let paged = decode_page(&page, &spoil(stored.read(page.at)));
        for entry in entries.into_iter().chain(paged).flatten() {
            entry.index_extent().range();
        }
        if let Ok(index) = PartIndex::decode(&part, &spoil(stored.read(part.index_extent()))) {
            index.extents(&part).for_each(drop);
        }
        drop(decode_contents(&spoil(stored.read(page.at))));
    }
}
