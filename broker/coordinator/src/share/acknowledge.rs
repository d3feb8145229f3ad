//! Applies a member's verdicts on its records: all of them, or none.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;
use weir_protocol::share::AcknowledgeType;

use super::ledger::{Cause, Fate, Kind, MemberNumber, State, page_of};
use super::{Sequence, SharePartition};
use crate::clock::Now;

/// The verdicts on neighbouring records, as a request has them.
#[derive(Clone, Copy, Debug)]
pub struct Acknowledgement<'a> {
    /// The first offset.
    pub first: Offset,
    /// The last offset.
    pub last: Offset,
    /// The codes of one [`AcknowledgeType`] for all, or of one for each.
    pub types: &'a [i8],
}

/// A refusal with Kafka's code.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Refusal {
    /// The code for the client.
    pub code: ErrorCode,
    /// The reason in words.
    pub message: &'static str,
}

impl Refusal {
    /// The refusal of an acknowledgement that comes after the end of the lock.
    pub const NOT_HELD: Self = Self {
        code: ErrorCode::InvalidRecordState,
        message: "The member does not hold the record: its lock has ended, or the partition has a new leader.",
    };

    fn invalid(message: &'static str) -> Self {
        Self { code: ErrorCode::InvalidRequest, message }
    }
}

impl Acknowledgement<'_> {
    /// Checks what needs no state. Renewals are allowed if the request `is_renewal`.
    pub fn check_all(all: &[Self], is_renewal: bool) -> Result<(), Refusal> {
        let mut previous = Offset::NONE;
        for Self { first, last, types } in all {
            let is_allowed = |code: &i8| {
                AcknowledgeType::from_code(*code).is_some_and(|it| is_renewal || it != AcknowledgeType::Renew)
            };
            if first > last || *first < previous || last.get() == i64::MAX {
                return Err(Refusal::invalid("The offsets of the acknowledgements are not in ascending order."));
            }
            if types.len() != 1 && types.len() as i64 - 1 != last.get().saturating_sub(first.get()) {
                return Err(Refusal::invalid("An acknowledgement needs one type, or one for each of its offsets."));
            }
            if !types.iter().all(is_allowed) {
                return Err(Refusal::invalid("An acknowledgement has an unknown type, or renews without IsRenewAck."));
            }
            previous = *last;
        }
        Ok(())
    }

    fn type_at(&self, offset: Offset) -> AcknowledgeType {
        let code = self.types[if self.types.len() == 1 { 0 } else { (offset - self.first) as usize }];
        AcknowledgeType::from_code(code).expect("the types were checked")
    }

    /// The number of offsets from `from` on that name a record.
    fn records_from(&self, from: Offset) -> i64 {
        match self.types {
            [code] if *code == AcknowledgeType::Gap as i8 => 0,
            [_] => self.last - from + 1,
            types => {
                types[(from - self.first) as usize..].iter().filter(|it| **it != AcknowledgeType::Gap as i8).count()
                    as i64
            }
        }
    }
}

impl SharePartition {
    /// Applies acknowledgements that have passed [`Acknowledgement::check_all`]. They are confirmed by the write whose
    /// number is returned. As in Kafka, offsets below the start are passed over.
    pub fn acknowledge(
        &mut self,
        now: Now,
        member: MemberNumber,
        all: &[Acknowledgement<'_>],
    ) -> Result<Sequence, Refusal> {
        self.on_timeout(now);
        let start = self.start();
        let all = &all[all.partition_point(|it| it.last < start)..];
        if all.windows(2).any(|pair| pair[0].last == pair[1].first) {
            return Err(Refusal::NOT_HELD);
        }
        all.iter().try_for_each(|acknowledgement| self.check(member, start, acknowledgement))?;
        let available = self.ledger.count(Kind::Available);
        // The pages between two acknowledgements stay out of the write: they may hold a million records that wait.
        for near in all.chunk_by(|one, next| page_of(one.last) == page_of(next.first)) {
            self.apply(now, member, near[0].first.max(start), near);
        }
        self.note_room(available);
        Ok(self.need_write())
    }

    /// Ends the locks of records that the member has passed to no consumer. That counts as no delivery.
    pub fn take_back(&mut self, member: MemberNumber, all: &[Acknowledgement<'_>]) -> Sequence {
        let (available, mut unheld) = (self.ledger.count(Kind::Available), 0);
        for Acknowledgement { first, last, .. } in all {
            self.ledger.update(*first..self.end.min(*last + 1).max(*first), |_, entry| {
                if matches!(entry.state, State::Held { member: holder, .. } if holder == member) {
                    entry.state = State::Available;
                    unheld += 1;
                }
                Fate::Unfinished
            });
        }
        self.books.unhold(member, unheld);
        self.note_room(available);
        self.need_write()
    }

    /// Whether the records that `all` names lie between the start and the end, and have come to this delivery.
    pub fn is_in_delivery(&self, all: &[Acknowledgement<'_>], delivery_count: i16) -> bool {
        all.iter().all(|Acknowledgement { first, last, .. }| {
            let named = || self.ledger.entries(*first).take_while(|(offset, _)| offset <= last);
            (self.start()..self.end).contains(first)
                && named().all(|(_, entry)| i16::from(entry.deliveries) + 1 == delivery_count)
        })
    }

    /// Applies checked acknowledgements, at least one, to the records from `from` on.
    fn apply(&mut self, now: Now, member: MemberNumber, from: Offset, mut rest: &[Acknowledgement<'_>]) {
        let (mut unheld, until_ms) = (0, now.monotonic_ms + self.books.rules.lock_ms);
        let offsets = from..rest[rest.len() - 1].last + 1;
        self.ledger.update(offsets, |offset, entry| {
            while rest[0].last < offset {
                rest = &rest[1..];
            }
            let Some(verdict) = (rest[0].first <= offset).then(|| rest[0].type_at(offset)) else {
                return Fate::Unfinished;
            };
            unheld += usize::from(verdict != AcknowledgeType::Renew);
            match verdict {
                AcknowledgeType::Accept | AcknowledgeType::Gap => self.books.finish(offset, entry),
                AcknowledgeType::Release => self.books.release(now, offset, entry),
                AcknowledgeType::Reject => self.books.give_up(offset, entry, Cause::Rejected),
                AcknowledgeType::Renew => {
                    entry.state = State::Held { member, until_ms };
                    Fate::Unfinished
                }
            }
        });
        self.books.unhold(member, unheld);
    }

    /// Checks that the member holds each record that it names from `start` on.
    fn check(&self, member: MemberNumber, start: Offset, acknowledgement: &Acknowledgement<'_>) -> Result<(), Refusal> {
        if acknowledgement.last >= self.end {
            let beyond = Refusal::invalid("The acknowledgement is for offsets that no member has acquired.");
            return Err(if self.ledger.len() == 0 { Refusal::NOT_HELD } else { beyond });
        }
        let (from, mut records) = (acknowledgement.first.max(start), 0);
        for (offset, entry) in self.ledger.entries(from).take_while(|(offset, _)| *offset <= acknowledgement.last) {
            let verdict = acknowledgement.type_at(offset);
            if !matches!(entry.state, State::Held { member: holder, .. } if holder == member) {
                return Err(Refusal::NOT_HELD);
            }
            if verdict == AcknowledgeType::Renew && !self.books.rules.may_renew {
                let message = "The group renews no locks: its share.renew.acknowledge.enable is false.";
                return Err(Refusal { message, ..Refusal::NOT_HELD });
            }
            records += i64::from(verdict != AcknowledgeType::Gap);
        }
        if records == acknowledgement.records_from(from) { Ok(()) } else { Err(Refusal::NOT_HELD) }
    }
}
