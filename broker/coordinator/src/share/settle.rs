//! Changes that no member makes: a purge, and the marks and the shipment of a group that is the bookmark of dead letters.
//!
//! A partition has one shipment at most. It never expires: only a client can find out which of its records were written.

use bytes::Bytes;
use weir_private::settlement::{Settled, Settlement, Shipment};
use weir_private::share::Finished;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::Offset;

use super::acquire::MAX_UNFINISHED;
use super::ledger::{Entry, Kind, State, offsets_of};
use super::{Sequence, SharePartition, page, stored};
use crate::clock::Now;

/// The number under which the shipment is stored among the pages.
const SHIPMENT_PAGE: i64 = -1;

impl SharePartition {
    /// Applies a change, which must not reach beyond the log. The outcome holds once the returned write is confirmed.
    pub fn settle(&mut self, now: Now, settlement: Settlement) -> (Settled, Sequence) {
        self.on_timeout(now);
        let available = self.ledger.count(Kind::Available);
        let end = Offset(settlement.required_end());
        let stored_id = self.shipment.as_ref().map(|it| it.id);
        let settled = match settlement {
            Settlement::Purge(_) => self.purge(end),
            Settlement::Discard(offset) => self.discard(offset),
            Settlement::Begin(shipment) => self.begin(shipment, end),
            Settlement::Finish(id, letters) if stored_id == Some(id) => self.finish(letters),
            Settlement::End(id) if stored_id == Some(id) => self.set_shipment(None),
            // Another client has ended the shipment, and has finished the same letters.
            Settlement::Finish(..) | Settlement::End(_) => Settled::Done,
        };
        self.note_room(available);
        (settled, self.need_write())
    }

    fn purge(&mut self, before: Offset) -> Settled {
        self.end = self.end.max(before);
        self.ledger.update(Offset(0)..before, |offset, entry| self.books.finish_anyway(offset, entry));
        self.books.reset_counts();
        if self.shipment.as_ref().is_some_and(|it| it.letters().all(|letter| letter < before.get())) {
            self.set_shipment(None);
        }
        Settled::Done
    }

    fn discard(&mut self, offset: i64) -> Settled {
        if self.is_finished(offset) {
            Settled::Finished(vec![offset])
        } else if let Some(shipment) = self.shipment.as_ref().filter(|it| it.letters().any(|letter| letter == offset)) {
            Settled::Busy(shipment.clone())
        } else if self.extend_to(Offset(offset) + 1) {
            self.finish(vec![offset])
        } else {
            Settled::TooFar
        }
    }

    fn begin(&mut self, shipment: Shipment, end: Offset) -> Settled {
        if let Some(other) = self.shipment.as_ref().filter(|it| it.id != shipment.id) {
            return Settled::Busy(other.clone());
        }
        let finished = Vec::from_iter(shipment.letters().filter(|letter| self.is_finished(*letter)));
        if !finished.is_empty() {
            Settled::Finished(finished)
        } else if self.extend_to(end) {
            self.set_shipment(Some(shipment))
        } else {
            Settled::TooFar
        }
    }

    fn finish(&mut self, letters: Vec<i64>) -> Settled {
        let mut offsets = Vec::from_iter(letters.into_iter().map(Offset));
        offsets.sort_unstable();
        self.ledger.update_each(&offsets, |offset, entry| self.books.finish_anyway(offset, entry));
        Settled::Done
    }

    fn set_shipment(&mut self, shipment: Option<Shipment>) -> Settled {
        self.shipment = shipment;
        self.ledger.touch(SHIPMENT_PAGE);
        Settled::Done
    }

    /// The number of the shipment's unfinished letters. They are stored as held.
    pub(super) fn shipped(&self) -> usize {
        self.shipment.as_ref().map_or(0, |it| it.letters().filter(|letter| !self.is_finished(*letter)).count())
    }

    fn is_finished(&self, offset: i64) -> bool {
        let offset = Offset(offset);
        offset < self.end && self.ledger.entries(offset).next().is_none_or(|(next, _)| next != offset)
    }

    /// Takes the records before `end` into the ledger, unfinished. Returns false if they do not fit.
    fn extend_to(&mut self, end: Offset) -> bool {
        if end - self.end > MAX_UNFINISHED.saturating_sub(self.ledger.len()) as i64 {
            return false;
        }
        let unseen = (self.end.get()..end.get()).map(Offset);
        self.ledger.append(&Vec::from_iter(unseen.map(|it| (it, Entry::new(it, State::Available, None)))));
        self.end = self.end.max(end);
        true
    }

    /// Takes the stored shipment, without its letters from the end on: the log may have other records there.
    pub(super) fn load_shipment(&mut self, stored: &stored::State) -> Result<(), ReadError> {
        if let Some((_, bytes)) = stored.pages.iter().find(|(number, _)| *number == SHIPMENT_PAGE) {
            let mut shipment = Shipment::read(&mut Reader::flexible(bytes))?;
            shipment.parcels.iter_mut().for_each(|parcel| parcel.letters.retain(|letter| *letter < self.end.get()));
            self.set_shipment(Some(shipment));
        }
        Ok(())
    }

    /// The stored form of a page; empty if it is gone.
    pub(super) fn encode_page(&self, number: i64) -> Bytes {
        if number != SHIPMENT_PAGE {
            return page::encode(self.ledger.page(number));
        }
        let mut out = Writer::flexible(Vec::new());
        self.shipment.iter().for_each(|shipment| shipment.put(&mut out));
        out.freeze()
    }
}

impl stored::State {
    /// The finished offsets above the start.
    pub fn finished(&self) -> Result<Finished, ReadError> {
        let end = self.progress.end.get();
        let mut next = self.progress.start.get();
        let mut ranges = Vec::new();
        for (number, bytes) in self.pages.iter().filter(|(number, _)| *number != SHIPMENT_PAGE) {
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
