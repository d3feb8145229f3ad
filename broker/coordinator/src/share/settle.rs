//! Changes that no member makes: a purge, a mark in a group that is the bookmark of dead letters, and a redrive.

use weir_private::settlement::{MAX_UNFINISHED, Revival, RevivedLetter, Settled, Settlement};
use weir_private::share::Finished;
use weir_protocol::codec::ReadError;
use weir_protocol::ids::Offset;
use weir_protocol::ordered::Ordered;

use super::acquire::MAX_PAGES;
use super::ledger::{Entry, KeyHash, Kind, State, offsets_of};
use super::revived::REVIVED_PAGE;
use super::{Sequence, SharePartition, page, stored};
use crate::clock::Now;

impl SharePartition {
    /// Applies a change, which must not reach beyond the log. The outcome holds once the returned write is confirmed. Without
    /// an outcome nothing has changed, and the caller tries again after that write.
    pub fn settle(&mut self, now: Now, settlement: &Settlement) -> (Option<Settled>, Sequence) {
        self.on_timeout(now);
        let available = self.ledger.count(Kind::Available);
        let settled = match settlement {
            Settlement::Purge(end) => Some(self.purge(Offset(*end))),
            Settlement::Discard(offset) => Some(self.discard(Offset(*offset))),
            Settlement::Revive(revival) => self.revive(revival),
        };
        self.note_room(available);
        (settled, self.need_write())
    }

    fn purge(&mut self, before: Offset) -> Settled {
        self.end = self.end.max(before);
        self.ledger.update(Offset(0)..before, |offset, entry| self.books.finish_anyway(offset, entry));
        self.books.reset_counts();
        Settled::Done
    }

    fn discard(&mut self, offset: Offset) -> Settled {
        if self.is_finished(offset) {
            return Settled::Repeated(vec![offset.get()]);
        }
        if offset - self.end >= MAX_UNFINISHED.saturating_sub(self.ledger.len()) as i64 {
            return Settled::Full;
        }
        let unseen = (self.end.get()..=offset.get()).map(Offset);
        self.ledger.append(&Vec::from_iter(unseen.map(|it| (it, Entry::new(it, State::Available, None)))));
        self.end = self.end.max(offset + 1);
        self.ledger.update(offset..offset + 1, |offset, entry| self.books.finish_anyway(offset, entry));
        Settled::Done
    }

    /// A record that is unfinished, as after a reset of the group, keeps its state.
    fn revive(&mut self, revival: &Revival) -> Option<Settled> {
        let (repeated, new): (Vec<&RevivedLetter>, Vec<_>) =
            revival.letters.iter().partition(|letter| self.revived.has(revival.log, letter));
        let mut records = new.iter().map(|letter| (Offset(letter.record), letter.key.map(KeyHash))).into_map();
        if records.iter().any(|(offset, key)| self.is_ending(*offset, *key)) {
            return None;
        }
        records.retain(|offset, _| self.is_finished(*offset));
        let is_full = self.ledger.len() + records.len() > MAX_UNFINISHED || self.ledger.page_count() >= MAX_PAGES;
        if is_full && !records.is_empty() {
            return Some(Settled::Full);
        }
        let entry = |(offset, key)| {
            let entry = Entry::new(offset, State::Available, key);
            (offset, Entry { state: self.behind_key(offset, entry), ..entry })
        };
        let entries = Vec::from_iter(records.into_iter().map(entry));
        self.ledger.insert(&entries);
        self.revived.add(revival);
        self.ledger.touch(REVIVED_PAGE);
        let repeated = Vec::from_iter(repeated.iter().map(|letter| letter.offset));
        Some(if repeated.is_empty() { Settled::Done } else { Settled::Repeated(repeated) })
    }

    /// Whether the end of a record is still under way. It would also end the record's next life.
    fn is_ending(&self, offset: Offset, key: Option<KeyHash>) -> bool {
        match self.ledger.get(offset) {
            Some(entry) => matches!(entry.state, State::Dying(_)),
            None => key.is_some_and(|key| self.keys.contains(&(key, offset))),
        }
    }

    fn is_finished(&self, offset: Offset) -> bool {
        offset < self.end && self.ledger.get(offset).is_none()
    }
}

impl stored::State {
    /// The finished offsets above the start.
    pub fn finished(&self) -> Result<Finished, ReadError> {
        let end = self.progress.end.get();
        let mut next = self.progress.start.get();
        let mut ranges = Vec::new();
        for (number, bytes) in self.pages.iter().filter(|(number, _)| (0..REVIVED_PAGE).contains(number)) {
            for entry in page::decode(bytes)? {
                let offset = (offsets_of(*number).start.get() + i64::from(entry.index)).min(end);
                ranges.extend((next < offset).then_some(next..offset));
                next = next.max(offset + 1);
            }
        }
        ranges.extend((next < end).then_some(next..end));
        Ok(Finished(ranges))
    }
}
