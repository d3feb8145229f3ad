//! The promises of a queue, checked against a history of deliveries and verdicts that is kept apart from the cores.

use std::collections::{BTreeMap, BTreeSet};

use weir_coordinator::clock::Now;
use weir_coordinator::share::{Facts, KeyHash, MemberNumber, Rules};
use weir_private::settlement::RevivedLetter;
use weir_protocol::ids::Offset;
use weir_protocol::share::AcknowledgeType;

use super::leader::MAX_SKEW_MS;
use super::network::Verdicts;
use super::world::Outcome;

/// A promise. A current leader is one without a successor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// In the end, every record was accepted by its holder or has a dead letter, also after its redrive. Nothing else was delivered.
    NothingIsLost,
    /// One core gives a record to one member at a time, and takes verdicts on it only from that member.
    OneHolder,
    /// A current leader does not deliver a record whose acceptance or rejection was confirmed.
    ConfirmedIsFinal,
    /// A record is delivered after the end of the earlier ones with its key, and by a current leader before the later ones.
    OrderByKey,
    /// A record is not delivered before its own time, nor during its back-off.
    NothingIsEarly,
    /// The members of one core hold no more records than the window.
    WindowHolds,
    /// Deliveries are counted up to the limit, and a current leader forgets none whose release was confirmed.
    DeliveriesAreLimited,
    /// A fetch does not sleep while it could read.
    FetchesWake,
    /// A current leader does not revive a letter whose redrive was confirmed.
    RedrivenOnce,
}

/// The verdicts that a core has applied, each with the number of the delivery that it has ended, or 0, and the life.
pub(super) type Applied = Vec<(Offset, AcknowledgeType, i16, u32)>;

/// The deliveries of one core.
#[derive(Default)]
pub(super) struct Locks {
    /// The holder of each record, and the end of its lock.
    held: BTreeMap<Offset, (MemberNumber, i64)>,
    /// The number of each record's last delivery.
    deliveries: BTreeMap<Offset, i16>,
    /// The records that it was asked to revive since their last delivery.
    revived: BTreeSet<Offset>,
    /// The end of each released record's back-off, on the wall clock.
    rests_until_ms: BTreeMap<Offset, i64>,
}

impl Locks {
    pub(super) fn on_gone(&mut self, member: MemberNumber) {
        self.held.retain(|_, (holder, _)| *holder != member);
    }

    fn end_expired(&mut self, now: Now) {
        self.held.retain(|_, (_, until_ms)| *until_ms > now.monotonic_ms);
    }
}

/// The fate of a record under all cores.
#[derive(Clone, Copy, Default)]
struct Fate {
    /// Whether its holder has accepted it, or it has a dead letter.
    has_ended: bool,
    /// Whether its acceptance or rejection was confirmed.
    is_final: bool,
    /// The last delivery whose release was confirmed.
    released: i16,
    /// The number of its revivals.
    life: u32,
    /// The number of dead letters before its last end, and the least number that its confirmed redrives demand.
    ended_after: i64,
    must_end_after: i64,
}

pub(super) struct History {
    rules: Rules,
    /// The only rule that counts, if a bug is planted.
    only: Option<Rule>,
    fates: BTreeMap<Offset, Fate>,
    /// The offsets of each key, and the highest of them that was delivered.
    keys: BTreeMap<KeyHash, (Vec<Offset>, Offset)>,
    /// The letters whose redrive was confirmed.
    redriven: BTreeSet<i64>,
    pub(super) outcome: Outcome,
    /// The first breach of a rule.
    pub(super) breach: Option<String>,
}

impl History {
    pub(super) fn new(rules: Rules, only: Option<Rule>) -> Self {
        Self {
            rules,
            only,
            fates: BTreeMap::new(),
            keys: BTreeMap::new(),
            redriven: BTreeSet::new(),
            outcome: Outcome::default(),
            breach: None,
        }
    }

    pub(super) fn check(&mut self, rule: Rule, holds: bool, text: impl FnOnce() -> String) {
        if !holds && self.only.is_none_or(|only| only == rule) {
            self.breach.get_or_insert_with(|| format!("{rule:?}: {}", text()));
        }
    }

    fn fate(&mut self, offset: Offset) -> &mut Fate {
        self.fates.entry(offset).or_default()
    }

    pub(super) fn on_produced(&mut self, facts: &Facts) {
        self.outcome.records += 1;
        facts.key.into_iter().for_each(|key| self.keys.entry(key).or_default().0.push(facts.offset));
    }

    /// Checks the delivery `count` of the record at `offset`, of which the log has `facts`.
    pub(super) fn on_delivered(
        &mut self,
        locks: &mut Locks,
        now: Now,
        member: MemberNumber,
        (offset, count): (Offset, i16),
        facts: Option<&Facts>,
        is_current: bool,
    ) {
        self.outcome.deliveries += 1;
        self.check(Rule::NothingIsLost, facts.is_some(), || format!("offset {offset} is delivered and has no record"));
        let (fate, rules) = (*self.fate(offset), self.rules);
        self.check(Rule::ConfirmedIsFinal, !(is_current && fate.is_final), || format!("{offset} is delivered again"));

        locks.end_expired(now);
        let other = locks.held.insert(offset, (member, now.monotonic_ms + rules.lock_ms));
        self.check(Rule::OneHolder, other.is_none(), || format!("{member:?} gets {offset}, which {other:?} holds"));
        self.check(Rule::WindowHolds, locks.held.len() <= rules.window, || format!("{} are held", locks.held.len()));

        let begins_again = locks.revived.remove(&offset) && count == 1;
        let follows = locks.deliveries.insert(offset, count).is_none_or(|last| count == last + 1) || begins_again;
        let is_counted = follows && count <= rules.delivery_limit.into() && !(is_current && count <= fate.released);
        self.check(Rule::DeliveriesAreLimited, is_counted, || format!("{offset} has the delivery count {count}"));

        // A record that was due by an earlier leader's clock stays due.
        let own_ms = facts.map(|facts| facts.not_before_ms - 2 * MAX_SKEW_MS);
        let due_ms = locks.rests_until_ms.remove(&offset).max(own_ms).unwrap_or(0);
        let early_ms = due_ms - now.wall_ms;
        self.check(Rule::NothingIsEarly, early_ms <= 0, || format!("{offset} is delivered {early_ms} ms early"));

        if let Some(key) = facts.and_then(|facts| facts.key) {
            self.check_order(key, offset, is_current);
        }
    }

    fn check_order(&mut self, key: KeyHash, offset: Offset, is_current: bool) {
        let (offsets, highest) = self.keys.get_mut(&key).expect("the record was produced");
        *highest = offset.max(*highest);
        let (highest, previous) = (*highest, offsets.iter().copied().rfind(|it| *it < offset));
        let is_first = previous.is_none_or(|previous| self.fate(previous).has_ended);
        self.check(Rule::OrderByKey, is_first, || format!("{offset} is delivered before the end of {previous:?}"));
        let is_last = !is_current || highest == offset || self.fate(offset).life > 0;
        self.check(Rule::OrderByKey, is_last, || format!("{offset} is delivered after {highest}"));
    }

    /// Notes verdicts that a core has taken. It passes over those on finished records.
    pub(super) fn on_acknowledged(
        &mut self,
        locks: &mut Locks,
        now: Now,
        member: MemberNumber,
        verdicts: &Verdicts,
    ) -> Applied {
        locks.end_expired(now);
        let apply = |&(offset, verdict)| {
            let life = self.fate(offset).life;
            let Some((holder, _)) = locks.held.remove(&offset) else {
                // The verdict may be on an earlier life.
                return (offset, verdict, 0, if life == 0 { 0 } else { u32::MAX });
            };
            self.check(Rule::OneHolder, holder == member, || format!("{member:?} ends {offset} for {holder:?}"));
            let (count, Rules { lock_ms, backoff_ms, max_backoff_ms, .. }) = (locks.deliveries[&offset], self.rules);
            let rest_ms = (backoff_ms << (count - 1)).min(max_backoff_ms);
            match verdict {
                AcknowledgeType::Accept => self.on_ended(offset),
                AcknowledgeType::Release => _ = locks.rests_until_ms.insert(offset, now.wall_ms + rest_ms),
                AcknowledgeType::Renew => _ = locks.held.insert(offset, (member, now.monotonic_ms + lock_ms)),
                AcknowledgeType::Reject | AcknowledgeType::Gap => {}
            }
            (offset, verdict, count, life)
        };
        verdicts.iter().map(apply).collect()
    }

    pub(super) fn on_confirmed(&mut self, applied: &Applied) {
        for &(offset, verdict, count, life) in applied {
            let fate = self.fate(offset);
            if life != fate.life {
                continue;
            }
            fate.is_final |= matches!(verdict, AcknowledgeType::Accept | AcknowledgeType::Reject);
            if verdict == AcknowledgeType::Release {
                fate.released = fate.released.max(count);
            }
        }
    }

    fn on_ended(&mut self, offset: Offset) {
        let ended_after = self.outcome.dead_letters as i64;
        let fate = self.fate(offset);
        *fate = Fate { has_ended: true, ended_after, ..*fate };
    }

    pub(super) fn on_dead_letter(&mut self, offset: Offset, letter: i64) {
        self.on_ended(offset);
        self.outcome.dead_letters = letter as u64 + 1;
    }

    /// A core has taken a letter as new.
    pub(super) fn on_revived(&mut self, locks: &mut Locks, letter: &RevivedLetter, is_current: bool) {
        let is_again = is_current && self.redriven.contains(&letter.offset);
        self.check(Rule::RedrivenOnce, !is_again, || format!("{letter:?} is revived again"));
        let offset = Offset(letter.record);
        locks.revived.insert(offset);
        locks.rests_until_ms.remove(&offset);
        let fate = self.fate(offset);
        *fate = Fate { is_final: false, released: 0, life: fate.life + 1, ..*fate };
    }

    pub(super) fn on_redriven(&mut self, letters: &[RevivedLetter]) {
        for letter in letters {
            self.outcome.redriven += u64::from(self.redriven.insert(letter.offset));
            let fate = self.fate(Offset(letter.record));
            fate.must_end_after = fate.must_end_after.max(letter.offset + 1);
        }
    }

    /// Checks the records of the log once the group has finished.
    pub(super) fn on_finished(&mut self, mut records: impl Iterator<Item = Offset>) {
        let lost = records.find(|offset| {
            let fate = self.fate(*offset);
            !fate.has_ended || fate.ended_after < fate.must_end_after
        });
        self.check(Rule::NothingIsLost, lost.is_none(), || format!("{lost:?} is neither accepted nor dead"));
    }
}
