//! The head of a backup: its name and its content. It is written last, so a backup with a head is complete.
//!
//! ```text
//! head          version i16, [metadata record as bytes], [partition], has notes bool, notes
//! partition     topic id uuid, partition i32, start i64, end i64, has pointer bool, pointer, [bare copy],
//!               has copy bool, copy
//! copy          pointer, last CRC i64 (-1 if it is unknown), is encrypted bool, is tail bool, time i64, [transaction]
//! transaction   producer id i64, producer epoch i16, first offset i64, offset of the abort marker i64
//! notes         [key string, value string], upload interval i64, is last bool, [generation i64, number i32, cut i64]
//! ```
//!
//! That is version 2. Versions 0 and 1 have only [bare copies](super::bare). Version 0 has no notes, and version 1 always has
//! them, with a reason i8 after each backup that they name.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use weir_broker::partition::PartitionKey;
use weir_bucket::Listed;
use weir_bucket::layout::LayoutError;
use weir_controller::image::MetadataImage;
use weir_controller::record::{BackupId, BucketPointer, DecodeError, EncodeError, MetadataRecord};

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{Offset, PartitionIndex, ProducerEpoch, ProducerId, TopicId};

use super::bare::{self, BareCopy};

const VERSION: i16 = 2;

/// The name of a head. Later backups have greater names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HeadName {
    pub(super) generation: u64,
    /// One more than the highest number in the bucket when the backup began.
    pub(super) number: u32,
    /// The time of the cut. The backup has every write that was acknowledged before it.
    pub(super) cut_ms: i64,
}

impl HeadName {
    pub(super) fn folder(cluster_id: &str) -> String {
        format!("{cluster_id}/backups/heads")
    }

    /// The name of the object.
    pub(super) fn path(self, cluster_id: &str) -> String {
        format!("{}/{self}", Self::folder(cluster_id))
    }

    /// The heads in a listing of their folder, the oldest first.
    pub(super) fn all_in(listed: &[Listed]) -> Vec<Self> {
        let mut names: Vec<_> = listed.iter().filter_map(|it| Self::parse(it.name.rsplit('/').next()?)).collect();
        names.sort_unstable();
        names
    }

    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split('-');
        let generation = u64::from_str_radix(fields.next()?, 16).ok()?;
        let name = Self { generation, number: fields.next()?.parse().ok()?, cut_ms: fields.next()?.parse().ok()? };
        (name.to_string() == text).then_some(name)
    }
}

impl From<HeadName> for BackupId {
    fn from(HeadName { generation, number, cut_ms }: HeadName) -> Self {
        Self { generation, number, cut_ms }
    }
}

impl From<BackupId> for HeadName {
    fn from(BackupId { generation, number, cut_ms }: BackupId) -> Self {
        Self { generation, number, cut_ms }
    }
}

impl fmt::Display for HeadName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{:010}-{}", self.generation, self.number, self.cut_ms)
    }
}

/// The content of a head.
#[derive(Debug, PartialEq)]
pub(super) struct Head {
    /// The metadata after the cut. Its pointers are not stored, because they may have passed the cut.
    pub(super) image: MetadataImage,
    /// Every partition whose end is known.
    pub(super) partitions: Vec<Saved>,
    /// Only a backup that was announced in the metadata has them.
    pub(super) notes: Option<Notes>,
}

/// The facts of a backup that are not in the metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Notes {
    /// The defaults that were in effect ([`super::inherited`]).
    pub(super) settings: Vec<(String, String)>,
    /// The driver's `bucket.upload.interval.ms`.
    pub(super) upload_interval: Duration,
    /// Whether the cluster's only node made it during its stop.
    pub(super) is_last: bool,
    /// The backups that were made on request, and are not thinned. Each head passes the list on.
    pub(super) requested: Vec<HeadName>,
}

impl Notes {
    fn write(&self, out: &mut Writer) {
        out.array(&self.settings, |out, (key, value)| {
            out.string(key);
            out.string(value);
        });
        out.i64(self.upload_interval.as_millis() as i64);
        out.bool(self.is_last);
        out.array(&self.requested, |out, head| BackupId::write(out, &(*head).into()));
    }

    fn read(input: &mut Reader<'_>, version: i16) -> Result<Self, ReadError> {
        Ok(Self {
            settings: input.array("settings", |input| Ok((input.string("key")?, input.string("value")?)))?,
            upload_interval: Duration::from_millis(input.i64()?.unsigned_abs()),
            is_last: input.bool()?,
            requested: input.array("requested", |input| {
                let head = BackupId::read(input)?;
                if version == 1 {
                    input.i8()?;
                }
                Ok(head.into())
            })?,
        })
    }
}

/// A partition at the cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saved {
    pub(super) topic_id: TopicId,
    pub(super) partition: PartitionIndex,
    /// The first offset that comes from the copy. It is the end for a partition whose records are not saved.
    pub(super) start: Offset,
    /// The high watermark; the log end if the records are not saved.
    pub(super) end: Offset,
    /// The pointer of a tiered partition.
    pub(super) pointer: Option<BucketPointer>,
    /// Readers use [`Self::copy`], which also covers `bare`.
    #[serde(default)]
    pub(super) copied: Option<LogCopy>,
    /// Without a gap. The first may begin before `start`.
    #[serde(rename = "copies")]
    pub(super) bare: Vec<BareCopy>,
}

/// The records of a partition that no pointer in the metadata covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogCopy {
    /// Its manifest has the [key of the copy](weir_broker::durability::tiering::copy_key).
    pub(super) pointer: BucketPointer,
    /// The CRC of its last batch.
    pub(super) last_crc: Option<u32>,
    /// Whether the brokers that wrote it had a master key.
    pub(super) is_encrypted: bool,
    /// Whether it continues the uploads of a tiered log.
    pub(super) is_tail: bool,
    /// The time at which a reader of the copy was last level with the log. Compaction keeps the tombstones and markers that
    /// such a reader needs for `delete.retention.ms`.
    pub(super) level_ms: i64,
    /// The transactions that are open at its end and, in a tail, those that it aborts.
    pub(super) transactions: Vec<Uncommitted>,
}

/// A transaction whose records a reader of committed records must not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Uncommitted {
    pub(super) producer_id: ProducerId,
    pub(super) producer_epoch: ProducerEpoch,
    pub(super) first_offset: Offset,
    /// The offset of its abort marker, -1 while it is open.
    pub(super) marker: Offset,
}

impl Saved {
    /// A partition that comes back without records.
    pub(super) fn empty((topic_id, partition): PartitionKey, end: Offset) -> Self {
        Self { topic_id, partition, start: end, end, pointer: None, copied: None, bare: Vec::new() }
    }

    pub(super) fn key(&self) -> PartitionKey {
        (self.topic_id, self.partition)
    }

    /// Its copy, from `start` on.
    pub(super) fn copy(&self) -> Option<LogCopy> {
        let mut copy = self.copied.clone().or_else(|| bare::as_copy(&self.bare))?;
        copy.pointer.start.offset = self.start;
        Some(copy).filter(|copy| !copy.pointer.is_empty())
    }

    /// The transactions that are open at the end of its copy.
    pub(super) fn open(&self) -> Vec<Uncommitted> {
        self.copy().map(|copy| copy.open().collect()).unwrap_or_default()
    }

    fn write(out: &mut Writer, saved: &Self) {
        out.uuid(&saved.topic_id);
        out.i32(saved.partition.get());
        out.i64(saved.start.get());
        out.i64(saved.end.get());
        out.bool(saved.pointer.is_some());
        if let Some(pointer) = &saved.pointer {
            pointer.write(out);
        }
        out.array(&saved.bare, BareCopy::write);
        out.bool(saved.copied.is_some());
        if let Some(copy) = &saved.copied {
            copy.write(out);
        }
    }

    fn read(input: &mut Reader<'_>, version: i16) -> Result<Self, ReadError> {
        Ok(Self {
            topic_id: input.uuid()?,
            partition: PartitionIndex(input.i32()?),
            start: Offset(input.i64()?),
            end: Offset(input.i64()?),
            pointer: if input.bool()? { Some(BucketPointer::read(input)?) } else { None },
            bare: input.array("bare copies", |input| BareCopy::read(input, version))?,
            copied: if version >= 2 && input.bool()? { Some(LogCopy::read(input)?) } else { None },
        })
    }

    fn is_sound(&self) -> bool {
        let covers = |BucketPointer { start, end }: BucketPointer| {
            start.offset <= self.start && self.start < end.offset && end.offset <= self.end
        };
        self.copied.as_ref().is_none_or(|copy| covers(copy.pointer) && copy.pointer.end.manifest.is_some())
            && bare::are_contiguous(&self.bare)
            && bare::as_copy(&self.bare).is_none_or(|copy| covers(copy.pointer))
    }
}

impl LogCopy {
    /// The transactions that are open at its end.
    pub(super) fn open(&self) -> impl Iterator<Item = Uncommitted> {
        self.transactions.iter().copied().filter(Uncommitted::is_open)
    }

    fn write(&self, out: &mut Writer) {
        self.pointer.write(out);
        out.i64(self.last_crc.map_or(-1, i64::from));
        out.bool(self.is_encrypted);
        out.bool(self.is_tail);
        out.i64(self.level_ms);
        out.array(&self.transactions, Uncommitted::write);
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            pointer: BucketPointer::read(input)?,
            last_crc: u32::try_from(input.i64()?).ok(),
            is_encrypted: input.bool()?,
            is_tail: input.bool()?,
            level_ms: input.i64()?,
            transactions: input.array("transactions", Uncommitted::read)?,
        })
    }
}

impl Uncommitted {
    pub(super) fn is_open(&self) -> bool {
        self.marker == Offset::NONE
    }

    pub(super) fn write(out: &mut Writer, transaction: &Self) {
        out.i64(transaction.producer_id.get());
        out.i16(transaction.producer_epoch.get());
        out.i64(transaction.first_offset.get());
        out.i64(transaction.marker.get());
    }

    pub(super) fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            producer_id: ProducerId(input.i64()?),
            producer_epoch: ProducerEpoch(input.i16()?),
            first_offset: Offset(input.i64()?),
            marker: Offset(input.i64()?),
        })
    }
}

impl Head {
    pub(super) fn encode(&self) -> Result<bytes::Bytes, EncodeError> {
        debug_assert!(self.is_sound(), "no restore could read this head");
        let records = self.image.to_records().filter(|record| !matches!(record, MetadataRecord::BucketPointer(_)));
        let records = records.map(|record| record.encode()).collect::<Result<Vec<_>, _>>()?;
        let mut out = Writer::flexible(Vec::new());
        out.i16(VERSION);
        out.array(&records, |out, record| out.bytes(record));
        out.array(&self.partitions, Saved::write);
        out.bool(self.notes.is_some());
        if let Some(notes) = &self.notes {
            notes.write(&mut out);
        }
        Ok(out.freeze())
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, LayoutError> {
        let mut input = Reader::flexible(bytes);
        let version = input.i16()?;
        if !(0..=VERSION).contains(&version) {
            return Err(LayoutError::Newer(version));
        }
        let mut image = MetadataImage::default();
        for record in input.array("records", |input| input.bytes("record"))? {
            let record = MetadataRecord::decode(record).map_err(|error| match error {
                DecodeError::UnknownType { version, .. } | DecodeError::UnknownVersion { version, .. } => {
                    LayoutError::Newer(version.cast_signed())
                }
                _ => LayoutError::Contradictory("a metadata record cannot be read"),
            })?;
            image.apply(&record).map_err(|_| LayoutError::Contradictory("the metadata contradict themselves"))?;
        }
        let partitions = input.array("partitions", |input| Saved::read(input, version))?;
        let has_notes = if version >= 2 { input.bool()? } else { version == 1 };
        let notes = has_notes.then(|| Notes::read(&mut input, version)).transpose()?;
        input.finish()?;
        let head = Self { image, partitions, notes };
        if head.is_sound() { Ok(head) } else { Err(LayoutError::Contradictory("a partition is impossible")) }
    }

    /// The size of the copies that each replica of a restored topic downloads, for each of its partitions.
    pub(super) fn download_bytes(&self, topic_id: TopicId) -> Vec<u64> {
        let is_tiered = self.image.topic(topic_id).is_some_and(|topic| self.image.is_tiered(&topic.name));
        let saved = self.partitions.iter().filter(|saved| saved.topic_id == topic_id && !is_tiered);
        saved.map(|saved| saved.copy().map_or(0, |copy| copy.pointer.size_bytes())).collect()
    }

    fn is_sound(&self) -> bool {
        self.partitions.iter().all(|it| it.is_sound() && self.image.partition(it.topic_id, it.partition).is_some())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;
    use weir_controller::record::{PartitionRecord, TopicRecord};
    use weir_protocol::bucket::{Extent, ObjectId};
    use weir_protocol::ids::{BrokerId, LeaderEpoch};

    use super::*;
    use crate::backup::lost::output::covering;

    /// Adds a topic of one partition. Its id is the length of its name.
    pub(in super::super) fn add_topic(image: &mut MetadataImage, name: &str, leader: i32, epoch: i32) -> PartitionKey {
        let (topic_id, partition) = (TopicId::from_u128(name.len() as u128), PartitionIndex(0));
        if image.topic(topic_id).is_none() {
            image.apply(&TopicRecord { name: name.into(), topic_id }.into()).unwrap();
        }
        let record = PartitionRecord {
            leader: BrokerId(leader),
            leader_epoch: LeaderEpoch(epoch),
            ..PartitionRecord::new(topic_id, partition, vec![BrokerId(1)])
        };
        image.apply(&record.into()).unwrap();
        (topic_id, partition)
    }

    const AT: Extent = Extent { object: ObjectId { sweep: 2, random: 3 }, position: 4, length: 5 };
    const OPEN: Uncommitted = Uncommitted {
        producer_id: ProducerId(7),
        producer_epoch: ProducerEpoch(8),
        first_offset: Offset(9),
        marker: Offset::NONE,
    };

    /// The topic id, the partition, the start, the end, and no pointer.
    const PARTITION: &str = "02 00000000000000000000000000000001 00000000 0000000000000001 000000000000000a 00";
    const TRANSACTIONS: &str = "02 0000000000000007 0008 0000000000000009 ffffffffffffffff";
    const NOTES: &str = "02 026b 0276 00000000000003e8 01 02 0000000000000001 00000002 0000000000000003";

    fn head() -> Head {
        let mut image = MetadataImage::default();
        let key = add_topic(&mut image, "t", 1, 0);
        let copy = LogCopy {
            pointer: covering(Offset(1), Offset(10), Some(AT)),
            last_crc: Some(u32::MAX),
            is_encrypted: false,
            is_tail: true,
            level_ms: 6,
            transactions: vec![OPEN],
        };
        let notes = Notes {
            settings: vec![("k".to_owned(), "v".to_owned())],
            upload_interval: Duration::from_secs(1),
            is_last: true,
            requested: vec![HeadName { generation: 1, number: 2, cut_ms: 3 }],
        };
        let saved = Saved { start: Offset(1), copied: Some(copy), ..Saved::empty(key, Offset(10)) };
        Head { image, partitions: vec![saved], notes: Some(notes) }
    }

    /// The bytes of a head with the metadata of [`head`], and these hexadecimal digits after them.
    fn stored(version: u8, digits: &str) -> Vec<u8> {
        let mut bytes = Head { partitions: Vec::new(), notes: None, ..head() }.encode().unwrap().to_vec();
        bytes[1] = version;
        bytes.truncate(bytes.len() - 2);
        let digits = digits.replace(' ', "");
        bytes.extend((0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()));
        bytes
    }

    #[test]
    fn a_head_keeps_its_bytes() {
        let pointer = "0000000000000001 ffffffff 0000000000000000 8000000000000000 \
                       000000000000000a ffffffff 0000000000000000 8000000000000000 01 00000002 0000000000000003 00000004 00000005";
        let copy = format!("{pointer} 00000000ffffffff 00 01 0000000000000006 {TRANSACTIONS}");
        let bytes = stored(2, &format!("{PARTITION} 01 01 {copy} 01 {NOTES}"));
        assert_eq!(head().encode().unwrap(), bytes);
        assert_eq!(Head::decode(&bytes), Ok(head()));
    }

    #[test]
    fn versions_0_and_1_are_read_with_their_bare_copies() {
        let bare = "02 0000000000000000 000000000000000a 00000001 00000002 0000000000000003 00000004 00000005 00 0000000000000006";
        let first = Head::decode(&stored(0, &format!("{PARTITION} {bare} {TRANSACTIONS}"))).unwrap();
        let second = stored(1, &format!("{PARTITION} {bare} {TRANSACTIONS} 00000000ffffffff {NOTES} 02"));
        let second = Head::decode(&second).unwrap();
        assert_eq!([&first.notes, &second.notes], [&None, &head().notes]);
        for (head, last_crc) in [(first, None), (second, Some(u32::MAX))] {
            let copy = head.partitions[0].copy().unwrap();
            assert_eq!(copy.pointer.start.offset..copy.pointer.end.offset, Offset(1)..Offset(10));
            assert_eq!((copy.pointer.end.epoch, copy.pointer.size_bytes()), (LeaderEpoch(1), 5));
            assert_eq!((copy.last_crc, copy.transactions), (last_crc, vec![OPEN]));
            assert_eq!(Head::decode(&head.encode().unwrap()), Ok(head));
        }
    }

    #[test]
    fn a_newer_version_or_record_is_not_taken_for_damage() {
        assert_eq!(Head::decode(&[0, 3]), Err(LayoutError::Newer(3)));
        assert_eq!(Head::decode(&[0, 0, 2, 4, 1, 99, 5, 1]), Err(LayoutError::Newer(5)));
    }

    #[test]
    fn heads_sort_by_generation_first_and_strange_names_are_left_out() {
        let name = |generation, number| HeadName { generation, number, cut_ms: 5 };
        let names = [name(2, 1).path("c"), "c/backups/heads/1-2-3".to_owned(), name(1, 9).path("c")];
        assert_eq!(HeadName::all_in(&names.map(|name| Listed { name, size: 0 })), [name(1, 9), name(2, 1)]);
    }

    proptest! {
        #[test]
        fn a_changed_or_cut_head_never_panics(changes: Vec<(prop::sample::Index, u8)>, cut: prop::sample::Index) {
            let mut bytes = head().encode().unwrap().to_vec();
            prop_assert!(Head::decode(&bytes[..cut.index(bytes.len())]).is_err());
            for (at, byte) in changes.into_iter().take(3) {
                *at.get_mut(&mut bytes) = byte;
            }
            let _ = Head::decode(&bytes);
        }
    }
}
