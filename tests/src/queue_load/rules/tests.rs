//! Histories that break each rule, and similar ones that faults explain.

use weir_protocol::share::AcknowledgeType::{self, Release, Renew};

use super::*;

fn job(key: &'static str, value: &'static str) -> Job {
    Job { key: key.into(), value: value.into() }
}

/// An acknowledgement that is confirmed a second after it was sent.
fn confirmed(kind: AcknowledgeType, sent_s: u64) -> Acknowledgement {
    answered(kind, sent_s, Answer::Confirmed(Duration::from_secs(sent_s + 1)))
}

fn answered(kind: AcknowledgeType, sent_s: u64, answer: Answer) -> Acknowledgement {
    Acknowledgement { kind, sent: Duration::from_secs(sent_s), answer }
}

impl History {
    /// One partition, with these keys and values.
    fn of(records: &[(&'static str, &'static str)]) -> History {
        let records = (0..).zip(records).map(|(offset, (key, value))| ((0, offset), job(key, value)));
        History { records: records.collect(), ..History::default() }
    }

    fn of_one_record() -> History {
        History::of(&[("a", "1")])
    }

    /// Adds a delivery to a new member, which has asked for it and received it at these seconds.
    fn deliver(mut self, offset: i64, fetch_s: Range<u64>, acknowledgements: &[Acknowledgement]) -> History {
        self.deliveries.push(Delivery {
            place: (0, offset),
            job: self.records[&(0, offset)].clone(),
            member: self.deliveries.len(),
            asked: Duration::from_secs(fetch_s.start),
            received: Duration::from_secs(fetch_s.end),
            acknowledgements: acknowledgements.to_vec(),
        });
        self
    }

    /// Adds a dead letter for a record whose last verdict was `last`.
    fn give_up(mut self, offset: i64, last: AcknowledgeType) -> History {
        let (origin, is_rejected) = ((0, offset), last == Reject);
        let job = self.records[&origin].clone();
        self.letters.push(Letter { offset: self.letters.len() as i64, origin, job, is_rejected });
        self
    }

    #[track_caller]
    fn breaks(&self, expected: &[Rule]) {
        let judge = Judge::new(self);
        let broken: Vec<_> = Rule::ALL.into_iter().filter(|rule| !judge.violations(*rule).is_empty()).collect();
        assert_eq!(broken, expected);
    }
}

#[test]
fn a_record_needs_an_acceptance_that_may_hold_or_a_dead_letter() {
    let after = |acknowledgement| History::of_one_record().deliver(0, 0..1, &[acknowledgement]);
    History::of_one_record().breaks(&[Rule::Finished]);
    after(confirmed(Release, 2)).breaks(&[Rule::Finished]);
    after(confirmed(Reject, 2)).breaks(&[Rule::Finished]);
    after(answered(Accept, 2, Answer::Refused)).breaks(&[Rule::Finished]);
    after(confirmed(Accept, 2)).breaks(&[]);
    after(answered(Accept, 2, Answer::Unknown)).breaks(&[]);
    after(confirmed(Reject, 2)).give_up(0, Reject).give_up(0, Reject).breaks(&[]);
    History::of_one_record().give_up(0, Release).breaks(&[]);
}

#[test]
fn two_members_whose_locks_are_confirmed_at_a_time_break_the_rule() {
    let second = [confirmed(Renew, 4), confirmed(Accept, 9)];
    let beside = |first| History::of_one_record().deliver(0, 0..1, &[first]).deliver(0, 2..3, &second);
    beside(confirmed(Renew, 5)).breaks(&[Rule::OneHolder]);
    beside(confirmed(Release, 5)).breaks(&[Rule::OneHolder]);
    beside(confirmed(Accept, 6)).breaks(&[Rule::OneHolder]);
    // The first member has lost its lock, or has given it up in time.
    beside(answered(Renew, 5, Answer::Refused)).breaks(&[]);
    beside(answered(Renew, 5, Answer::Unknown)).breaks(&[]);
    beside(answered(Release, 2, Answer::Confirmed(Duration::from_secs(7)))).breaks(&[]);
}

#[test]
fn a_confirmation_for_a_record_that_may_be_finished_proves_no_lock() {
    let slow = || History::of_one_record().deliver(0, 0..1, &[confirmed(Accept, 9)]);
    slow().deliver(0, 2..3, &[confirmed(Renew, 4), answered(Accept, 6, Answer::Unknown)]).breaks(&[]);
    slow().deliver(0, 2..3, &[confirmed(Release, 4)]).give_up(0, Release).breaks(&[]);
    slow().deliver(0, 2..3, &[confirmed(Release, 4)]).breaks(&[Rule::OneHolder]);
}

#[test]
fn a_fetch_that_begins_after_a_confirmation_must_not_get_the_record() {
    let again = |first, fetch_s| {
        History::of_one_record().deliver(0, 0..1, &[first]).deliver(0, fetch_s, &[confirmed(Accept, 6)])
    };
    again(confirmed(Accept, 2), 4..5).breaks(&[Rule::NotAgain]);
    again(confirmed(Reject, 2), 4..5).give_up(0, Reject).breaks(&[Rule::NotAgain]);
    again(confirmed(Release, 2), 4..5).breaks(&[]);
    again(answered(Accept, 2, Answer::Unknown), 4..5).breaks(&[]);
    // This answer was long on its way, and its lock had ended before the other delivery.
    again(confirmed(Accept, 2), 0..5).breaks(&[]);
}

#[test]
fn a_late_delivery_without_a_confirmation_is_only_counted() {
    let finished = History::of_one_record().deliver(0, 0..1, &[confirmed(Accept, 2)]);
    assert_eq!(Judge::new(&finished).stale_deliveries(), 0);
    let stale = finished.deliver(0, 4..5, &[answered(Accept, 6, Answer::Unknown)]);
    stale.breaks(&[]);
    assert_eq!(Judge::new(&stale).stale_deliveries(), 1);
}

#[test]
fn a_record_must_not_overtake_the_one_before_it_with_its_key() {
    let second_first = |key| History::of(&[("a", "1"), (key, "2")]).deliver(1, 2..3, &[confirmed(Accept, 4)]);
    second_first("a").deliver(0, 0..1, &[confirmed(Accept, 4)]).breaks(&[Rule::KeyOrder]);
    second_first("b").deliver(0, 0..1, &[confirmed(Accept, 4)]).breaks(&[]);
    let unsure = || second_first("a").deliver(0, 0..1, &[answered(Accept, 2, Answer::Unknown)]);
    unsure().breaks(&[]);
    unsure().deliver(0, 4..5, &[confirmed(Accept, 6)]).breaks(&[Rule::KeyOrder]);
    let at_limit = || second_first("a").give_up(0, Release);
    at_limit().breaks(&[]);
    at_limit().deliver(0, 4..5, &[confirmed(Release, 6)]).breaks(&[Rule::KeyOrder]);
}

#[test]
fn a_delivery_or_a_letter_with_another_content_breaks_the_rule() {
    let dead = || History::of_one_record().deliver(0, 0..1, &[confirmed(Reject, 2)]).give_up(0, Reject);
    let (mut delivered, mut written) = (dead(), dead());
    (delivered.deliveries[0].job, written.letters[0].job) = (job("a", "2"), job("b", "1"));
    delivered.breaks(&[Rule::Content]);
    written.breaks(&[Rule::Content]);
}

#[test]
fn a_redriven_letter_needs_an_acceptance_or_a_later_letter() {
    let redriven = |redriven_end| History { redriven_end, ..History::of_one_record().give_up(0, Release) };
    redriven(0).breaks(&[]);
    redriven(1).breaks(&[Rule::Redriven]);
    redriven(1).give_up(0, Release).breaks(&[]);
    redriven(1).deliver(0, 4..5, &[confirmed(Accept, 6)]).breaks(&[]);
}

#[test]
fn each_return_of_a_record_needs_a_letter_of_its_own_and_writes_nothing() {
    let dead = History::of_one_record().deliver(0, 0..1, &[confirmed(Reject, 2)]).give_up(0, Reject);
    let once = History { may_be_redriven: true, ..dead }.deliver(0, 4..5, &[confirmed(Accept, 6)]);
    once.breaks(&[]);
    once.deliver(0, 8..9, &[confirmed(Accept, 10)]).breaks(&[Rule::NotAgain]);
    History::of(&[("a", "1"); 2]).give_up(0, Release).give_up(1, Release).breaks(&[Rule::SentOnce]);
}
