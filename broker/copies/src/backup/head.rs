//! The head of a backup: its name and its content. It is written last, so a backup with a head is complete.
//!
//! ```text
//! head          version i16, [metadata record as bytes], [partition], notes (from version 1 on)
//! partition     topic id uuid, partition i32, start i64, end i64, has pointer bool, pointer, [copy]
//! copy          start i64, end i64, last epoch i32, extent, is encrypted bool, time i64, [transaction],
//!               last CRC i64 (from version 1 on; -1 if it is unknown)
//! transaction   producer id i64, producer epoch i16, first offset i64, offset of the abort marker i64
//! notes         [key string, value string], upload interval i64, is last bool, [pin]
//! pin           generation i64, number i32, cut i64, reason i8: 0 request, 1 deletion, 2 trim
//! ```

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use weir_broker::partition::PartitionKey;
use weir_bucket::Listed;
use weir_bucket::layout::LayoutError;
use weir_controller::image::MetadataImage;
use weir_controller::record::{BackupId, BucketPointer, DecodeError, EncodeError, MetadataRecord};
use weir_private::backups::KeptFor;
use weir_protocol::bucket::Extent;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, TopicId};

/// The version of a head with [`Notes`]. One without them has 0.
const VERSION: i16 = 1;

/// The reasons of pins, by their stored numbers.
const REASONS: [KeptFor; 3] = [KeptFor::Request, KeptFor::Deletion, KeptFor::Trim];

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
    /// The backups that are not thinned. Each head passes the list on.
    pub(super) pins: Vec<Pin>,
}

/// A backup that is not thinned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pin {
    pub(super) head: HeadName,
    pub(super) kept_for: KeptFor,
}

impl Notes {
    fn write(&self, out: &mut Writer) {
        out.array(&self.settings, |out, (key, value)| {
            out.string(key);
            out.string(value);
        });
        out.i64(self.upload_interval.as_millis() as i64);
        out.bool(self.is_last);
        out.array(&self.pins, |out, pin| {
            BackupId::write(out, &pin.head.into());
            out.i8(REASONS.iter().position(|reason| *reason == pin.kept_for).unwrap_or(0) as i8);
        });
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            settings: input.array("settings", |input| Ok((input.string("key")?, input.string("value")?)))?,
            upload_interval: Duration::from_millis(input.i64()?.unsigned_abs()),
            is_last: input.bool()?,
            pins: input.array("pins", |input| {
                let head = BackupId::read(input)?.into();
                // A later release may know more reasons.
                let kept_for =
                    REASONS.get(usize::from(input.i8()?.cast_unsigned())).copied().unwrap_or(KeptFor::Request);
                Ok(Pin { head, kept_for })
            })?,
        })
    }
}

/// A partition at the cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saved {
    pub(super) topic_id: TopicId,
    pub(super) partition: PartitionIndex,
    /// The first offset that comes from the copies. It is the end for a partition whose records are not saved.
    pub(super) start: Offset,
    /// The high watermark; the log end if the records are not saved.
    pub(super) end: Offset,
    /// The pointer of a tiered partition.
    pub(super) pointer: Option<BucketPointer>,
    /// Without a gap. The first may begin before `start`.
    pub(super) copies: Vec<Copied>,
}

/// Consecutive batches of a log, in an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Copied {
    pub(super) start: Offset,
    pub(super) end: Offset,
    /// The leader epoch of the last batch.
    pub(super) last_epoch: LeaderEpoch,
    /// The CRC of that batch; `None` in a copy that was stored without it.
    #[serde(default)]
    pub(super) last_crc: Option<u32>,
    pub(super) at: Extent,
    /// Whether the broker that wrote it had a master key.
    pub(super) is_encrypted: bool,
    /// The time at which a reader of the copies up to this one was last level with the log. Compaction keeps the
    /// tombstones and markers that such a reader needs for `delete.retention.ms`.
    pub(super) level_ms: i64,
    /// The transactions that are open at its end and, in a tiered log, those that it aborts.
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
        Self { topic_id, partition, start: end, end, pointer: None, copies: Vec::new() }
    }

    pub(super) fn key(&self) -> PartitionKey {
        (self.topic_id, self.partition)
    }

    fn write(out: &mut Writer, saved: &Self, version: i16) {
        out.uuid(&saved.topic_id);
        out.i32(saved.partition.get());
        out.i64(saved.start.get());
        out.i64(saved.end.get());
        out.bool(saved.pointer.is_some());
        if let Some(pointer) = &saved.pointer {
            pointer.write(out);
        }
        out.array(&saved.copies, |out, copy| Copied::write(out, copy, version));
    }

    fn read(input: &mut Reader<'_>, version: i16) -> Result<Self, ReadError> {
        Ok(Self {
            topic_id: input.uuid()?,
            partition: PartitionIndex(input.i32()?),
            start: Offset(input.i64()?),
            end: Offset(input.i64()?),
            pointer: if input.bool()? { Some(BucketPointer::read(input)?) } else { None },
            copies: input.array("copies", |input| Copied::read(input, version))?,
        })
    }

    fn is_sound(&self) -> bool {
        self.copies.iter().all(|copy| copy.start < copy.end && self.start < copy.end && copy.end <= self.end)
            && self.copies.first().is_none_or(|first| first.start <= self.start)
            && self.copies.windows(2).all(|pair| pair[0].end == pair[1].start)
    }
}

impl Copied {
    /// The transactions that are open at its end.
    pub(super) fn open(&self) -> impl Iterator<Item = Uncommitted> {
        self.transactions.iter().filter(|it| it.marker == Offset::NONE).copied()
    }

    fn write(out: &mut Writer, copy: &Self, version: i16) {
        out.i64(copy.start.get());
        out.i64(copy.end.get());
        out.i32(copy.last_epoch.get());
        copy.at.write(out);
        out.bool(copy.is_encrypted);
        out.i64(copy.level_ms);
        out.array(&copy.transactions, |out, transaction| {
            out.i64(transaction.producer_id.get());
            out.i16(transaction.producer_epoch.get());
            out.i64(transaction.first_offset.get());
            out.i64(transaction.marker.get());
        });
        if version >= 1 {
            out.i64(copy.last_crc.map_or(-1, i64::from));
        }
    }

    fn read(input: &mut Reader<'_>, version: i16) -> Result<Self, ReadError> {
        Ok(Self {
            start: Offset(input.i64()?),
            end: Offset(input.i64()?),
            last_epoch: LeaderEpoch(input.i32()?),
            at: Extent::read(input)?,
            is_encrypted: input.bool()?,
            level_ms: input.i64()?,
            transactions: input.array("transactions", |input| {
                Ok(Uncommitted {
                    producer_id: ProducerId(input.i64()?),
                    producer_epoch: ProducerEpoch(input.i16()?),
                    first_offset: Offset(input.i64()?),
                    marker: Offset(input.i64()?),
                })
            })?,
            last_crc: if version >= 1 { u32::try_from(input.i64()?).ok() } else { None },
        })
    }
}

impl Head {
    pub(super) fn encode(&self) -> Result<bytes::Bytes, EncodeError> {
        debug_assert!(self.is_sound(), "no restore could read this head");
        let records = self.image.to_records().filter(|record| !matches!(record, MetadataRecord::BucketPointer(_)));
        let records = records.map(|record| record.encode()).collect::<Result<Vec<_>, _>>()?;
        let mut out = Writer::flexible(Vec::new());
        let version = if self.notes.is_some() { VERSION } else { 0 };
        out.i16(version);
        out.array(&records, |out, record| out.bytes(record));
        out.array(&self.partitions, |out, saved| Saved::write(out, saved, version));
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
        let notes = (version >= 1).then(|| Notes::read(&mut input)).transpose()?;
        input.finish()?;
        let head = Self { image, partitions, notes };
        if head.is_sound() { Ok(head) } else { Err(LayoutError::Contradictory("a partition is impossible")) }
    }

    fn is_sound(&self) -> bool {
        self.partitions.iter().all(|it| it.is_sound() && self.image.partition(it.topic_id, it.partition).is_some())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;
    use weir_controller::record::{PartitionRecord, TopicRecord};
    use weir_protocol::bucket::ObjectId;
    use weir_protocol::ids::BrokerId;

    use super::*;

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

    /// A copy in leader epoch 1.
    pub(in super::super) fn copy(start: i64, end: i64, length: u32, level_ms: i64) -> Copied {
        let at = Extent { object: ObjectId { sweep: 2, random: 3 }, position: 4, length };
        let (start, end) = (Offset(start), Offset(end));
        Copied {
            start,
            end,
            last_epoch: LeaderEpoch(1),
            last_crc: None,
            at,
            is_encrypted: false,
            level_ms,
            transactions: Vec::new(),
        }
    }

    fn head() -> Head {
        let mut image = MetadataImage::default();
        let key = add_topic(&mut image, "t", 1, 0);
        let (producer_id, producer_epoch) = (ProducerId(7), ProducerEpoch(8));
        let open = Uncommitted { producer_id, producer_epoch, first_offset: Offset(9), marker: Offset::NONE };
        let copies = vec![Copied { transactions: vec![open], ..copy(0, 10, 5, 6) }];
        Head {
            image,
            partitions: vec![Saved { start: Offset(1), copies, ..Saved::empty(key, Offset(10)) }],
            notes: None,
        }
    }

    fn with_notes() -> Head {
        let pins = vec![Pin { head: HeadName { generation: 1, number: 2, cut_ms: 3 }, kept_for: KeptFor::Trim }];
        let settings = vec![("k".to_owned(), "v".to_owned())];
        let mut head = head();
        head.partitions[0].copies[0].last_crc = Some(u32::MAX);
        Head { notes: Some(Notes { settings, upload_interval: Duration::from_secs(1), is_last: true, pins }), ..head }
    }

    #[test]
    fn version_1_adds_a_crc_to_each_copy_and_notes_after_the_partitions() {
        let bytes = with_notes().encode().unwrap();
        let plain = head().encode().unwrap();
        let hex: String = bytes[plain.len()..].iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!((&bytes[..2], &bytes[2..plain.len()]), (&[0, 1][..], &plain[2..]));
        assert_eq!(
            hex,
            "00000000ffffffff 02 026b 0276 00000000000003e8 01 02 0000000000000001 00000002 0000000000000003 02"
                .replace(' ', "")
        );
        assert_eq!(Head::decode(&bytes), Ok(with_notes()));
    }

    #[test]
    fn a_head_keeps_its_bytes() {
        let bytes = head().encode().unwrap();
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let partitions = "02 00000000000000000000000000000001 00000000 0000000000000001 000000000000000a 00 \
                          02 0000000000000000 000000000000000a 00000001 00000002 0000000000000003 00000004 00000005 00 0000000000000006 \
                          02 0000000000000007 0008 0000000000000009 ffffffffffffffff";
        assert!(hex.starts_with("000003") && hex.ends_with(&partitions.replace(' ', "")), "{hex}");
        assert_eq!(Head::decode(&bytes), Ok(head()));
    }

    #[test]
    fn a_newer_version_or_record_is_not_taken_for_damage() {
        assert_eq!(Head::decode(&[0, 2]), Err(LayoutError::Newer(2)));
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
            let mut bytes = with_notes().encode().unwrap().to_vec();
            prop_assert!(Head::decode(&bytes[..cut.index(bytes.len())]).is_err());
            for (at, byte) in changes.into_iter().take(3) {
                *at.get_mut(&mut bytes) = byte;
            }
            let _ = Head::decode(&bytes);
        }
    }
}
