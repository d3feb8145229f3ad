//! The promises of a queue, as far as its members can check them. Pure.
//!
//! Locks are not stored, so a second delivery alone proves nothing. The rules rest on confirmations:
//! - Only the owner of a queue's state can confirm an acknowledgement. A deposed leader may still hand out records, so a
//!   delivery counts as late only if one of its acknowledgements was confirmed.
//! - A confirmation shows that the member has held the record without a break since its delivery, unless the record may have
//!   been finished by then: as in Kafka, acknowledgements below the first unfinished record succeed and do nothing.
//! - Each dead letter may give its record one more life, at a time that the members do not know.
//! - The answer to a fetch may be lost, so a record can use up its deliveries unseen. Its dead letter tells that.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use weir_protocol::share::AcknowledgeType::{Accept, Reject};

use super::history::{Acknowledgement, Answer, Delivery, History, Job, Letter};
use crate::ledger::Place;

/// A promise.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Rule {
    Finished,
    OneHolder,
    NotAgain,
    KeyOrder,
    Content,
    Redriven,
    SentOnce,
}

impl Rule {
    pub(super) const ALL: [Rule; 7] = [
        Rule::Finished,
        Rule::OneHolder,
        Rule::NotAgain,
        Rule::KeyOrder,
        Rule::Content,
        Rule::Redriven,
        Rule::SentOnce,
    ];

    pub(super) fn text(self) -> &'static str {
        match self {
            Rule::Finished => "every record of a queue is accepted or has a dead letter",
            Rule::OneHolder => "no record of a queue is held by two members at a time",
            Rule::NotAgain => {
                "no record of a queue is delivered after its acknowledgement was confirmed, except once for each dead letter"
            }
            Rule::KeyOrder => "a record of a queue is delivered only after the one before it with its key is finished",
            Rule::Content => "deliveries and dead letters have the key and the value of their record",
            Rule::Redriven => "a redrive that succeeds has sent back every earlier dead letter",
            Rule::SentOnce => "no other reader of a queue's topic gets a record twice, whatever is redriven",
        }
    }
}

/// A history, sorted by record.
pub(super) struct Judge<'a> {
    lives: BTreeMap<Place, Life<'a>>,
    redriven_end: i64,
}

/// Everything that happened to one record.
struct Life<'a> {
    place: Place,
    job: &'a Job,
    deliveries: Vec<&'a Delivery>,
    letters: Vec<&'a Letter>,
    may_be_redriven: bool,
}

impl<'a> Judge<'a> {
    /// Passes over records that are not in [`History::records`]: a write that had timed out may arrive after the end.
    pub(super) fn new(history: &'a History) -> Self {
        let may_be_redriven = history.may_be_redriven;
        let life =
            |(&place, job)| (place, Life { place, job, deliveries: Vec::new(), letters: Vec::new(), may_be_redriven });
        let mut lives: BTreeMap<_, _> = history.records.iter().map(life).collect();
        for delivery in &history.deliveries {
            lives.entry(delivery.place).and_modify(|life| life.deliveries.push(delivery));
        }
        for letter in &history.letters {
            lives.entry(letter.origin).and_modify(|life| life.letters.push(letter));
        }
        Self { lives, redriven_end: history.redriven_end }
    }

    /// The evidence of each violation of a rule.
    pub(super) fn violations(&self, rule: Rule) -> Vec<String> {
        let of_each = |check: fn(&Life<'a>) -> Option<String>| self.lives.values().filter_map(check).collect();
        match rule {
            Rule::Finished => of_each(Life::lost),
            Rule::OneHolder => of_each(Life::held_twice),
            Rule::NotAgain => of_each(Life::delivered_again),
            Rule::KeyOrder => self.out_of_order(),
            Rule::Content => of_each(Life::changed),
            Rule::Redriven => self.not_redriven(),
            Rule::SentOnce => self.sent_twice(),
        }
    }

    /// The number of deliveries after a confirmation that a deposed leader may have made.
    pub(super) fn stale_deliveries(&self) -> usize {
        self.lives.values().flat_map(Life::late_deliveries).filter(|delivery| !is_from_owner(delivery)).count()
    }

    fn out_of_order(&self) -> Vec<String> {
        let mut last_with_key = BTreeMap::new();
        let overtaking = |life: &Life<'a>| {
            let before = last_with_key.insert((life.place.0, &life.job.key), life.place)?;
            life.overtakes(&self.lives[&before])
        };
        self.lives.values().filter_map(overtaking).collect()
    }

    fn sent_twice(&self) -> Vec<String> {
        let mut places = BTreeMap::new();
        let doubled =
            |life: &Life<'a>| Some(format!("{:?} is at {:?} too", life.place, places.insert(life.job, life.place)?));
        self.lives.values().filter_map(doubled).collect()
    }

    fn not_redriven(&self) -> Vec<String> {
        let is_left = |life: &&Life<'a>| {
            life.letters.last().is_some_and(|letter| letter.offset < self.redriven_end) && !life.may_be_accepted()
        };
        self.lives.values().filter(is_left).map(|life| format!("{:?}", life.letters)).collect()
    }
}

impl<'a> Life<'a> {
    fn lost(&self) -> Option<String> {
        (self.letters.is_empty() && !self.may_be_accepted()).then(|| format!("{:?}: {:?}", self.place, self.deliveries))
    }

    fn may_be_accepted(&self) -> bool {
        self.deliveries.iter().filter_map(|delivery| ending(delivery)).any(|it| it.kind == Accept)
    }

    /// The most times that redrives have made the record available again.
    fn revivals(&self) -> usize {
        if self.may_be_redriven { self.letters.len() } else { 0 }
    }

    fn held_twice(&self) -> Option<String> {
        let mut holds: Vec<_> = self.deliveries.iter().filter_map(|it| Some((self.hold(it)?, it))).collect();
        holds.sort_by_key(|(hold, _)| hold.start);
        let pair = holds.windows(2).find(|pair| pair[1].0.start < pair[0].0.end)?;
        Some(format!("{:?} by members {} and {}: {pair:?}", self.place, pair[0].1.member, pair[1].1.member))
    }

    /// The time for which the member has certainly held the record.
    fn hold(&self, delivery: &Delivery) -> Option<Range<Duration>> {
        let others = self.deliveries.iter().copied().filter(|other| !std::ptr::eq(*other, delivery));
        let unfinished_until = self.earliest_end(others);
        let is_proof = |it: &&Acknowledgement| confirmed_at(it).is_some_and(|at| at < unfinished_until);
        delivery.acknowledgements.iter().rfind(is_proof).map(|last| delivery.received..last.sent)
    }

    /// The earliest time at which one of these deliveries, or the limit of deliveries, may have finished the record.
    fn earliest_end(&self, deliveries: impl Iterator<Item = &'a Delivery>) -> Duration {
        if self.letters.iter().any(|letter| !letter.is_rejected) {
            return Duration::ZERO;
        }
        deliveries.filter_map(ending).map(|it| it.sent).min().unwrap_or(Duration::MAX)
    }

    fn delivered_again(&self) -> Option<String> {
        let mut deliveries = Vec::from_iter(self.deliveries.iter().filter(|delivery| is_from_owner(delivery)));
        deliveries.sort_by_key(|delivery| delivery.asked);
        let mut ended = None;
        let mut returns = 0;
        for delivery in deliveries {
            returns += usize::from(ended.take_if(|at| *at < delivery.asked).is_some());
            ended = ended.into_iter().chain(ending(delivery).and_then(confirmed_at)).min();
        }
        (returns > self.revivals()).then(|| format!("{:?}", self.deliveries))
    }

    /// The deliveries that were asked for after an acceptance or a rejection was confirmed.
    fn late_deliveries(&self) -> impl Iterator<Item = &'a Delivery> {
        let confirmed = self.deliveries.iter().filter_map(|delivery| confirmed_at(ending(delivery)?)).min();
        self.deliveries.iter().copied().filter(move |delivery| confirmed.is_some_and(|at| at < delivery.asked))
    }

    /// Evidence that the record was delivered while the one `before` it was unfinished.
    fn overtakes(&self, before: &Life<'a>) -> Option<String> {
        let first = self.deliveries.iter().min_by_key(|delivery| delivery.received)?;
        let is_early = first.received < before.earliest_end(before.deliveries.iter().copied());
        let comes_back =
            before.revivals() == 0 && before.deliveries.iter().any(|it| first.received < it.asked && is_from_owner(it));
        (is_early || comes_back).then(|| format!("{first:?} overtakes {:?}: {:?}", before.place, before.deliveries))
    }

    fn changed(&self) -> Option<String> {
        let mut copies = self.deliveries.iter().map(|it| &it.job).chain(self.letters.iter().map(|it| &it.job));
        copies.find(|copy| *copy != self.job).map(|copy| format!("{:?} is {:?}, not {copy:?}", self.place, self.job))
    }
}

/// The acceptance or rejection of a delivery, unless it was refused.
fn ending(delivery: &Delivery) -> Option<&Acknowledgement> {
    delivery.acknowledgements.iter().find(|it| matches!(it.kind, Accept | Reject) && it.answer != Answer::Refused)
}

fn confirmed_at(acknowledgement: &Acknowledgement) -> Option<Duration> {
    match acknowledgement.answer {
        Answer::Confirmed(at) => Some(at),
        Answer::Refused | Answer::Unknown => None,
    }
}

fn is_from_owner(delivery: &Delivery) -> bool {
    delivery.acknowledgements.iter().any(|it| confirmed_at(it).is_some())
}
