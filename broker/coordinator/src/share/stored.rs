//! The stored state of a share partition, and the requests by which its leader reads and writes it.
//!
//! ```text
//! progress:  written_in i32  start i64  end i64  unfinished, held, delayed, dying, given_up i64
//! state:     base i64  progress  [page number i64  bytes]
//! request:   0 i8  owner i64  leader_epoch i32  |  1 i8  owner i64  sequence i64  state  tags, if any
//! tags:      0: missed i64  1: unreadable_times i64
//! ```

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, Offset};

/// Numbers the writes of a share partition. An owner goes on from the base that it has opened.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Sequence(pub i64);

/// How far a group has come in a partition.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Progress {
    /// The leader epoch in which the offsets were seen; `NONE` if an administrator has set them.
    pub written_in: LeaderEpoch,
    /// The first unfinished record, or else `end`: Kafka's share-partition start offset.
    pub start: Offset,
    /// The first record that was not looked at. `NONE` until `share.auto.offset.reset` has been applied.
    pub end: Offset,
    /// Unfinished records below `end`.
    pub unfinished: i64,
    /// Those of them that members held at the time of the write.
    pub held: i64,
    /// Those that wait for a time or for their key.
    pub delayed: i64,
    /// Those that wait for their dead letter.
    pub dying: i64,
    /// All records that were ever given up.
    pub given_up: i64,
    /// All offsets that were deleted from the log before the group had finished them.
    pub missed: i64,
    /// All records that were not delayed, because their due time could not be read.
    pub unreadable_times: i64,
}

impl Progress {
    /// The progress of a group that begins at `offset`.
    pub fn at(offset: Offset) -> Self {
        Self {
            written_in: LeaderEpoch::NONE,
            start: offset,
            end: offset,
            unfinished: 0,
            held: 0,
            delayed: 0,
            dying: 0,
            given_up: 0,
            missed: 0,
            unreadable_times: 0,
        }
    }

    /// The unfinished records of a partition that ends at `log_end`; `None` if the group has not begun. Offsets beyond
    /// `end` count even if they have no record, as in Kafka.
    pub fn lag(&self, log_end: Offset) -> Option<i64> {
        (self.end != Offset::NONE).then(|| self.unfinished + (log_end - self.end).max(0))
    }

    pub(crate) fn put(&self, out: &mut Writer) {
        out.i32(self.written_in.get());
        [self.start.get(), self.end.get(), self.unfinished, self.held, self.delayed, self.dying, self.given_up]
            .into_iter()
            .for_each(|number| out.i64(number));
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            written_in: LeaderEpoch(reader.i32()?),
            start: Offset(reader.i64()?),
            end: Offset(reader.i64()?),
            unfinished: reader.i64()?,
            held: reader.i64()?,
            delayed: reader.i64()?,
            dying: reader.i64()?,
            given_up: reader.i64()?,
            missed: 0,
            unreadable_times: 0,
        })
    }

    /// Writes the counts that are tagged fields. A stored head without them has 0 for each.
    pub(crate) fn put_tags(&self, out: &mut Writer) {
        let counted = |count: i64| (count != 0).then_some(count);
        out.tags().with(0, counted(self.missed), Writer::i64).with(1, counted(self.unreadable_times), Writer::i64);
    }

    pub(crate) fn read_tags(&mut self, reader: &mut Reader<'_>) -> Result<(), ReadError> {
        reader.tags(|tag, field| {
            match tag {
                0 => self.missed = field.i64()?,
                1 => self.unreadable_times = field.i64()?,
                _ => {}
            }
            Ok(())
        })
    }
}

/// The whole state of a share partition, or its changes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct State {
    /// The write on which the changes build; for the whole state, the one on which the next changes must build.
    pub base: Sequence,
    /// The offsets and counts.
    pub progress: Progress,
    /// Pages of unfinished records by ascending number. Among changes, an empty page is one that is gone.
    pub pages: Vec<(i64, Bytes)>,
}

impl State {
    /// Writes the state, for another broker, without the counts that have tags.
    pub fn put(&self, out: &mut Writer) {
        out.i64(self.base.0);
        self.progress.put(out);
        out.array(&self.pages, |out, (number, bytes)| {
            out.i64(*number);
            out.bytes(bytes);
        });
    }

    /// Writes the whole state at the end of a message. The tags follow only if they hold a count.
    pub fn put_last(&self, out: &mut Writer) {
        self.put(out);
        if self.progress.missed != 0 || self.progress.unreadable_times != 0 {
            self.progress.put_tags(out);
        }
    }

    /// Reads what [`State::put`] wrote.
    pub fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let base = Sequence(reader.i64()?);
        let progress = Progress::read(reader)?;
        let pages = reader.array_or_empty(|it| Ok((it.i64()?, Bytes::copy_from_slice(it.bytes("a page")?))))?;
        Ok(Self { base, progress, pages })
    }

    /// Reads what [`State::put_last`] wrote.
    pub fn read_last(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let mut state = Self::read(reader)?;
        if reader.left() > 0 {
            state.progress.read_tags(reader)?;
        }
        Ok(state)
    }
}

/// A request of a partition's leader to the coordinator of the group. Each may be repeated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum StateRequest {
    /// Takes the state over from any earlier owner, and asks for it.
    Open {
        /// A random number other than 0, which the leader draws for each core.
        owner: i64,
        /// The epoch in which it leads the partition.
        leader_epoch: LeaderEpoch,
    },
    /// Stores changes, if the sender is still the owner and the state is still at their base.
    Write {
        /// As in `Open`.
        owner: i64,
        /// The number of this write.
        sequence: Sequence,
        /// The progress, and the pages that have changed since the previous write.
        changes: State,
    },
}

impl StateRequest {
    /// Writes the request, for another broker.
    pub fn put(&self, out: &mut Writer) {
        match self {
            Self::Open { owner, leader_epoch } => {
                out.bool(false);
                out.i64(*owner);
                out.i32(leader_epoch.get());
            }
            Self::Write { owner, sequence, changes } => {
                out.bool(true);
                out.i64(*owner);
                out.i64(sequence.0);
                changes.put_last(out);
            }
        }
    }

    /// Reads what [`StateRequest::put`] wrote.
    pub fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let (is_write, owner) = (reader.bool()?, reader.i64()?);
        Ok(if is_write {
            Self::Write { owner, sequence: Sequence(reader.i64()?), changes: State::read_last(reader)? }
        } else {
            Self::Open { owner, leader_epoch: LeaderEpoch(reader.i32()?) }
        })
    }
}
