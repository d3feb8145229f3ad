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
fn a_growing_manifest_has_no_spare_capacity() {
    for parts in [1, 9, 16, 17] {
        let entries = Stored::with_parts(parts).manifest.entries;
        assert_eq!(entries.capacity(), entries.len());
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
fn a_part_is_retained_from_its_arrival_or_its_timestamp_on_and_a_merge_keeps_that() {
    let part = |offset, timestamp: i64, arrived_ms| {
        let mut bytes = batch(offset, 1);
        bytes[35..43].copy_from_slice(&timestamp.to_be_bytes());
        Part::new(Offset(offset), bytes.into(), Vec::new(), arrived_ms).unwrap()
    };
    let times = |part| {
        let entry = DataObject::new(ObjectId { sweep: 0, random: 0 }).add_part(TOPIC, PARTITION, part);
        (entry.max_timestamp, entry.newest_ms)
    };
    assert_eq!([-1, 7, 9_000].map(|time| times(part(0, time, 5_000))), [(-1, 5_000), (7, 5_000), (9_000, 9_000)]);
    let merged = Part::merged(&[part(0, 7, 5_000), part(1, 8, 6_000)]).unwrap();
    assert_eq!(times(merged.without_batches_before(Offset(1))), (8, 6_000));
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

impl Stored {
    /// Merges the parts with these offsets into one, in a new object.
    fn merge(&mut self, offsets: std::ops::Range<i64>) {
        let mut entries: Vec<_> = offsets.map(|offset| self.find(offset).0).collect();
        entries.dedup();
        let parts: Vec<_> = entries.iter().map(|it| Part::stored(it, &self.read(it.whole_extent())).unwrap()).collect();
        let mut object = DataObject::new(ObjectId { sweep: 2, random: self.objects.len() as u64 });
        let new = [object.add_part(TOPIC, PARTITION, Part::merged(&parts).unwrap())];
        let spliced = splice(&self.manifest.entries, Offset(0), &new, |page| decode_page(page, &self.read(page.at)));
        self.manifest.entries = spliced.unwrap();
        object.add_pages(&mut self.manifest);
        self.objects.insert(object.id(), object.finish().concat().into());
    }

    /// Whether the contents of its object list a page, or list the last part below it.
    fn keeps(&self, page: &Entry) -> bool {
        let object = &self.objects[&page.at.object];
        let range = contents_range(&object[..HEADER_BYTES as usize]).unwrap();
        let contents = decode_contents(&object[range.start as usize..range.end as usize]).unwrap();
        let last_part = self.find(page.end.get() - 1).0.at;
        let is_listed =
            |at: Extent| at.object == page.at.object && contents.iter().any(|it| it.position == at.position);
        is_listed(page.at) || is_listed(last_part)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn splices_between_uploads_keep_every_record_and_a_small_manifest(
        steps in prop::collection::vec((1..40_i64, any::<u16>(), 1..20_i64), 1..40),
    ) {
        let (mut stored, mut end) = (Stored::new(), 0);
        for (uploads, place, length) in steps {
            (end..end + uploads).for_each(|offset| stored.append(offset, batch(offset, 1), Vec::new()));
            end += uploads;
            let start = i64::from(place) % end;
            stored.merge(start..end.min(start + length));
        }
        let (mut walk, mut all) = (Walk::new(stored.manifest.entries.clone()), Vec::new());
        loop {
            match walk.step(|_| true) {
                Step::Part(part) => all.extend_from_slice(&stored.read(part.at)),
                Step::Page(page) => {
                    prop_assert!(page.level <= 3 && stored.keeps(&page));
                    walk.enter(decode_page(&page, &stored.read(page.at)).unwrap());
                }
                Step::End => break,
            }
        }
        prop_assert!(all == (0..end).flat_map(|offset| batch(offset, 1)).collect::<Vec<_>>());
        prop_assert!(stored.manifest.bytes() == all.len() as u64 && stored.manifest.entries.len() < 4 * PAGE_ENTRIES);
    }
}

#[test]
fn a_splice_reads_no_page_that_it_covers_and_leaves_no_gap() {
    let entries = Stored::with_parts(33).manifest.entries;
    let new = |start, end| [Entry { level: 0, start: Offset(start), end: Offset(end), ..entries[2] }];
    let spliced = |start, new: [Entry; 1]| splice(&entries, Offset(start), &new, |_| Err(())).map(|all| all.len());
    assert_eq!(spliced(0, new(16, 33)), Ok(2));
    assert_eq!(spliced(20, new(20, 32)), Ok(2));
    assert_eq!(spliced(0, new(33, 40)), Ok(4));
    assert_eq!(spliced(0, new(17, 32)), Err(Misfit::Unread(())));
    assert_eq!(spliced(0, new(34, 40)), Err(Misfit::At(Offset(33))));
}

#[test]
fn parts_merge_only_if_they_agree_on_their_transactions_and_neither_is_a_hole() {
    let aborted = Aborted { producer_id: ProducerId(9), first_offset: Offset(0), last_offset: Offset(1) };
    let part =
        |offset, aborted: &[Aborted]| Part::new(Offset(offset), batch(offset, 1).into(), aborted.to_vec(), 0).unwrap();
    assert!(part(0, &[aborted]).merges_with(&part(1, &[aborted])));
    assert_eq!(Part::merged(&[part(0, &[aborted]), part(1, &[aborted])]).unwrap().index.aborted, [aborted]);
    assert!(!part(0, &[aborted]).merges_with(&part(1, &[])));
    assert!(!part(0, &[]).merges_with(&part(1, &[aborted])));
    assert!(!part(0, &[]).merges_with(&part(2, &[])));
    assert!(!part(0, &[]).merges_with(&Part::hole(Offset(1), Offset(5), weir_protocol::ids::LeaderEpoch(0), 0)));
}

#[test]
fn a_part_that_fails_its_crc_is_not_stored_again() {
    let stored = Stored::with_parts(1);
    let entry = stored.find(0).0;
    let mut bytes = stored.read(entry.whole_extent()).to_vec();
    bytes[entry.at.length as usize - 2] ^= 1;
    assert!(Part::stored(&entry, &bytes.into()).is_err());
}
