//! Keeps `weir topic redrive` from sending a record twice, and from taking a key back in time.
//!
//! Keys are checked for the letters of deliveries, and for all letters of a compacted topic. One scan of the topic serves
//! all letters that fit [`MAX_KEY_BYTES`].

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

use weir_client::{Admin, Isolation};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::dead_letters::{self, LETTER_ISOLATION, LetterError, Owner, Ranges};
use super::later::{LaterRecords, Standing};
use super::letter::{Letter, Origin};
use super::reader::Reader;
use crate::setting;
use crate::topics::lookup::partitions_of;

/// Most records that are remembered. The memory of them then starts again.
const MAX_REMEMBERED: usize = 200_000;
const MAX_KEY_BYTES: usize = 4 << 20;
/// The memory of a watched key beside its bytes.
const KEY_OVERHEAD_BYTES: usize = 128;

/// The letters that one pass has checked.
struct Checked {
    partition: TopicPartition,
    end: i64,
    later: LaterRecords,
    kept: Ranges,
}

pub(super) struct Screen<'a> {
    admin: &'a Admin,
    topic: &'a str,
    /// `None` if the user may not see that.
    pub(super) is_compacted: Option<bool>,
    letters: Reader,
    records: Reader,
    /// The partition and offset of each record, and a hash of its content: a topic that is created again repeats offsets.
    seen: HashSet<(i32, i64, u64)>,
    hasher: RandomState,
    checked: Option<Checked>,
}

impl<'a> Screen<'a> {
    /// A screen for the letters that go to `topic`.
    pub(super) async fn new(admin: &'a Admin, topic: &'a str, max_bytes: Option<usize>) -> Result<Self, LetterError> {
        let is_compacted = match setting::is_compacted(admin, topic).await {
            Ok(is_compacted) => Some(is_compacted),
            Err(failed) if failed.source.code() == Some(ErrorCode::TopicAuthorizationFailed) => None,
            Err(failed) => return Err(failed.into()),
        };
        Ok(Self {
            admin,
            topic,
            is_compacted,
            letters: Reader::new(admin, LETTER_ISOLATION, max_bytes),
            records: Reader::new(admin, Isolation::ReadCommitted, max_bytes),
            seen: HashSet::new(),
            hasher: RandomState::new(),
            checked: None,
        })
    }

    /// Judges the letter `found`. The letters up to `end` in its `partition` will follow.
    pub(super) async fn standing(
        &mut self,
        partition: &TopicPartition,
        found: &Record,
        end: i64,
    ) -> Result<Standing, LetterError> {
        let Some(origin) = self.keyed_origin(found) else { return Ok(Standing::Current) };
        let checked = match self.checked.take().filter(|it| it.partition == *partition && found.offset < it.end) {
            Some(checked) => checked,
            None => self.check(partition, found.offset..end).await?,
        };
        let Checked { later, kept, .. } = self.checked.insert(checked);
        // A topic that was created again ends before the offset, and its records may be later ones.
        let kept = kept.get(&origin.partition).filter(|kept| origin.offset < kept.end);
        let log_start = kept.map_or(i64::MAX, |kept| kept.start);
        Ok(later.judge(origin.partition.partition.get(), origin.offset, found, log_start))
    }

    async fn check(&mut self, partition: &TopicPartition, mut offsets: Range<i64>) -> Result<Checked, LetterError> {
        let mut later = LaterRecords::new(false);
        let mut bytes = 0;
        while bytes < MAX_KEY_BYTES {
            let Some(found) = self.letters.first_in(partition, offsets.clone()).await?.cloned() else { break };
            offsets.start = found.offset + 1;
            if let Some(origin) = self.keyed_origin(&found) {
                bytes += KEY_OVERHEAD_BYTES + found.key.as_ref().map_or(0, |key| key.len());
                later.watch(origin.partition.partition.get(), origin.offset, &found);
            }
        }
        let partitions = partitions_of(self.admin, self.topic).await?;
        for (source, kept) in dead_letters::kept(self.admin, &partitions, Isolation::ReadCommitted).await? {
            let Some(&start) = later.starts().get(&source.partition.get()) else { continue };
            let mut unread = start.max(kept.start)..kept.end;
            while let Some(record) = self.records.first_in(&source, unread.clone()).await? {
                unread.start = record.offset + 1;
                later.see(source.partition.get(), record);
            }
        }
        let kept = dead_letters::kept(self.admin, &partitions, Isolation::ReadCommitted).await?;
        Ok(Checked { partition: partition.clone(), end: offsets.start, later, kept })
    }

    fn origin(&self, found: &Record) -> Option<Origin> {
        Letter::of(found).filter(|letter| Owner::Topic(self.topic).has(letter))?.origin()
    }

    /// The place of a letter's record, if its key must be checked.
    fn keyed_origin(&self, found: &Record) -> Option<Origin> {
        let is_state = self.is_compacted == Some(true) || Letter::of(found)?.delivery().is_some();
        self.origin(found).filter(|_| is_state && found.key.is_some())
    }

    /// Returns whether no earlier letter has stood for the record of the letter `found`.
    pub(super) fn remember(&mut self, found: &Record) -> bool {
        let Some(Origin { partition, offset }) = self.origin(found) else { return true };
        if self.seen.len() == MAX_REMEMBERED {
            self.seen.clear();
        }
        self.seen.insert((partition.partition.get(), offset, self.hasher.hash_one((&found.key, &found.value))))
    }
}
