//! The records of a share partition's state. They are Weir's own: Kafka's tools skip their types.
//!
//! ```text
//! type   key after "type i16  group string  topic_id uuid  partition i32"   value after "version i16"
//! 10000                                                                     leader_epoch i32  owner i64  sequence i64  progress
//! 10001  slot i32                                                           page number i64  page bytes
//! ```
//!
//! Every value has version 0, in compact form, and ends with tagged fields. [`crate::share`] draws progress and pages. A
//! page takes the lowest free slot, so a busy queue writes a few keys again and again, and leaves no trail of tombstones.

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::TopicIdPartition;
use crate::group::ids::GroupId;
use crate::share::{Progress, Sequence};

const HEAD: i16 = 10_000;
const PAGE: i16 = 10_001;
const VERSION: i16 = 0;

/// The most bytes of a record beside its group's id and its page.
const FIXED_BYTES: usize = 160;

/// The owner of a state that no leader has opened since it was set.
const NO_OWNER: i64 = 0;
/// The same if a link has copied it.
const LINK_OWNER: i64 = i64::MIN;

/// One part of a share partition's state; `None` is a tombstone.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ShareStateRecord {
    /// The owner and the progress.
    Head(Option<ShareHead>),
    /// The page in a slot, with its number.
    Page(i32, Option<(i64, Bytes)>),
}

/// The owner of a share partition, and the progress that it has stored.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ShareHead {
    /// The latest leader epoch in which the state was opened.
    pub leader_epoch: LeaderEpoch,
    /// The only core whose writes are accepted.
    pub owner: i64,
    /// The write on which the owner's next one must build.
    pub sequence: Sequence,
    /// The offsets and counts.
    pub progress: Progress,
}

impl ShareHead {
    /// The head of a group that begins at `offset`, or by `share.auto.offset.reset` if that is `NONE`.
    pub(crate) fn at(offset: Offset) -> Self {
        let (leader_epoch, sequence) = (LeaderEpoch::NONE, Sequence::default());
        Self { leader_epoch, owner: NO_OWNER, sequence, progress: Progress::at(offset) }
    }

    /// The head of a state that a link has copied from another cluster.
    pub(crate) fn copied(progress: Progress, sequence: Sequence) -> Self {
        Self { leader_epoch: LeaderEpoch::NONE, owner: LINK_OWNER, sequence, progress }
    }

    /// Whether a link has written it, and neither a leader nor a reset has followed.
    pub(crate) fn is_copied(&self) -> bool {
        self.owner == LINK_OWNER
    }

    /// The sequence from which the next owner goes on. It lies beyond the present owner's write under way, so that write is
    /// fenced even if a late `Open` names its owner again.
    pub(crate) fn next_base(&self) -> Sequence {
        if self.owner == NO_OWNER { self.sequence } else { Sequence(self.sequence.0.saturating_add(2)) }
    }
}

impl ShareStateRecord {
    pub(super) fn encode_key(&self, group: &GroupId, partition: TopicIdPartition) -> Bytes {
        let mut out = Writer::classic(Vec::new());
        out.i16(if matches!(self, Self::Head(_)) { HEAD } else { PAGE });
        out.string(group);
        out.uuid(&partition.topic);
        out.i32(partition.index);
        if let Self::Page(slot, _) = self {
            out.i32(*slot);
        }
        out.freeze()
    }

    pub(super) fn encode_value(&self) -> Option<Bytes> {
        let mut out = Writer::flexible(Vec::new());
        out.i16(VERSION);
        match self {
            Self::Head(None) | Self::Page(_, None) => return None,
            Self::Head(Some(head)) => {
                out.i32(head.leader_epoch.get());
                out.i64(head.owner);
                out.i64(head.sequence.0);
                head.progress.put(&mut out);
                head.progress.put_tags(&mut out);
            }
            Self::Page(_, Some((number, bytes))) => {
                out.i64(*number);
                out.bytes(bytes);
                out.no_tags();
            }
        }
        Some(out.freeze())
    }

    pub(super) fn size_bound_bytes(&self, group: &GroupId) -> usize {
        let page_bytes = if let Self::Page(_, Some((_, bytes))) = self { bytes.len() } else { 0 };
        FIXED_BYTES + group.len() + page_bytes
    }

    /// Whether keys of this type are those of a share partition.
    pub(super) fn has_type(key_type: i16) -> bool {
        [HEAD, PAGE].contains(&key_type)
    }

    /// Reads a record whose key is read up to its type.
    pub(super) fn decode(
        key_type: i16,
        key: &mut Reader<'_>,
        value: Option<Bytes>,
    ) -> Result<(GroupId, TopicIdPartition, Self), ReadError> {
        let group = key.string::<GroupId>("ShareStateKey.groupId")?;
        let partition = TopicIdPartition { topic: key.uuid()?, index: key.i32()? };
        let record = match key_type {
            HEAD => Self::Head(decode(value, read_head)?),
            _ => Self::Page(key.i32()?, decode(value, read_page)?),
        };
        Ok((group, partition, record))
    }
}

fn decode<V>(
    value: Option<Bytes>,
    read: impl FnOnce(&mut Reader<'_>) -> Result<V, ReadError>,
) -> Result<Option<V>, ReadError> {
    let Some(bytes) = value else { return Ok(None) };
    let mut reader = Reader::classic(&bytes);
    reader.version("ShareStateValue", VERSION, VERSION)?;
    read(&mut reader).map(Some)
}

fn read_head(reader: &mut Reader<'_>) -> Result<ShareHead, ReadError> {
    let (leader_epoch, owner, sequence) = (LeaderEpoch(reader.i32()?), reader.i64()?, Sequence(reader.i64()?));
    let mut progress = Progress::read(reader)?;
    progress.read_tags(reader)?;
    Ok(ShareHead { leader_epoch, owner, sequence, progress })
}

fn read_page(reader: &mut Reader<'_>) -> Result<(i64, Bytes), ReadError> {
    let page = (reader.i64()?, Bytes::copy_from_slice(reader.bytes("page")?));
    reader.skip_tags().map(|()| page)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::LogRecord;
    use crate::group::record::CoordinatorRecord;

    /// The group `a:b`, the topic 7 and its partition 2.
    const NAME: &[u8] = b"\0\x03a:b\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x07\0\0\0\x02";

    fn check(record: ShareStateRecord, key: &[&[u8]], value: Option<&[&[u8]]>) {
        let partition = TopicIdPartition { topic: Uuid::from_u128(7), index: 2 };
        let record = CoordinatorRecord::ShareState { group: "a:b".into(), partition, record };
        let (key, value) = (Bytes::from(key.concat()), value.map(|parts| Bytes::from(parts.concat())));
        assert_eq!((record.encode_key(), record.encode_value()), (Some(key.clone()), value.clone()));
        assert!(record.size_bound_bytes() >= key.len() + value.as_ref().map_or(0, Bytes::len));
        assert_eq!(CoordinatorRecord::decode(Some(key), value).unwrap(), record);
    }

    #[test]
    fn the_bytes_of_a_head_never_change() {
        let (written_in, start, end) = (LeaderEpoch(4), Offset(5), Offset(6));
        let progress = Progress {
            written_in,
            start,
            unfinished: 7,
            held: 8,
            delayed: 9,
            dying: 10,
            given_up: 11,
            ..Progress::at(end)
        };
        let head = ShareHead { leader_epoch: LeaderEpoch(1), owner: 2, sequence: Sequence(3), progress };
        let [owner, counts] = [2..4_i64, 5..12].map(|it| it.flat_map(i64::to_be_bytes).collect::<Vec<_>>());
        let value: [&[u8]; 6] = [&[0, 0], &[0, 0, 0, 1], &owner, &[0, 0, 0, 4], &counts, &[0]];
        check(ShareStateRecord::Head(Some(head)), &[&[0x27, 0x10], NAME], Some(&value));
        let head = ShareHead { progress: Progress { missed: 12, unreadable_times: 13, ..progress }, ..head };
        let tags: [&[u8]; 4] = [&[2, 0, 8], &12_i64.to_be_bytes(), &[1, 8], &13_i64.to_be_bytes()];
        check(ShareStateRecord::Head(Some(head)), &[&[0x27, 0x10], NAME], Some(&[&value[..5], &tags[..]].concat()));
        check(ShareStateRecord::Head(None), &[&[0x27, 0x10], NAME], None);
    }

    #[test]
    fn the_bytes_of_a_page_never_change() {
        let key: [&[u8]; 3] = [&[0x27, 0x11], NAME, &[0, 0, 0, 3]];
        let value: [&[u8]; 4] = [&[0, 0], &[0, 0, 0, 0, 0, 0, 0, 9], &[5, 1, 2, 0, 0], &[0]];
        check(ShareStateRecord::Page(3, Some((9, Bytes::from_static(&[1, 2, 0, 0])))), &key, Some(&value));
        check(ShareStateRecord::Page(3, None), &key, None);
    }

    #[test]
    fn an_unknown_tag_is_skipped_and_an_unknown_version_is_an_error() {
        let key = Bytes::from([&[0x27, 0x11], NAME, &[0; 4]].concat());
        let is_read = |version: u8, tags: &[u8]| {
            let value = [&[0, version][..], &[0; 8], &[1], tags].concat();
            CoordinatorRecord::decode(Some(key.clone()), Some(value.into())).is_ok()
        };
        assert_eq!([is_read(0, &[1, 9, 1, 0xff]), is_read(1, &[0]), is_read(0, &[])], [true, false, false]);
    }
}
