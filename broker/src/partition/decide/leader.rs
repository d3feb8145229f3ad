//! The leader of a partition in one leader epoch: its followers' progress, the high watermark, and its ISR proposals.
//!
//! Invariants: the high watermark never goes back, never passes the leader's end, and is never moved past the end of a
//! replica that is in the ISR or may be. A follower joins the ISR only when it has everything below the high watermark
//! and everything from before this epoch. At most one proposal is pending. Corresponds to Kafka's `Partition`
//! (`maybeIncrementLeaderHW`, `maybeExpandIsr`, `maybeShrinkIsr`).
//!
//! A follower without room for records leaves the ISR at its first fetch that finds a record missing, and not after the
//! allowed lag, because acknowledgements would wait for it in vain. No acknowledged record depends on that: it leaves by
//! the same proposal as one that lags, and counts for the high watermark until the controller has committed that.

use weir_controller::decide::{AlteredPartition, IsrMember};
use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch};

use super::follower_progress::{FollowerFetch, FollowerProgress, RollCall, StaleFetch};
use super::in_sync::{InSyncReplicas, IsrProposal, ProposalOutcome};
use super::pulse::Pulse;
use super::truncation::{EpochEnd, NoCommonEpoch, divergence};

/// The registration of a broker that might join the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Whether the broker is unfenced and not shutting down, with the replica's directory online.
    pub is_active: bool,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
}

impl Candidate {
    /// Looks up a replica's broker in the metadata; `None` if it is not registered. A replica in an offline directory
    /// counts as inactive.
    pub fn of(image: &MetadataImage, registration: &PartitionRegistration, broker: BrokerId) -> Option<Self> {
        let broker = image.broker(broker)?;
        let is_active = broker.is_active() && broker.has_online(registration.directory_of(broker.id));
        Some(Self { is_active, broker_epoch: broker.epoch })
    }

    /// Whether the broker may join the ISR, and its fetch comes from the registered process.
    fn admits(self, fetched_in: BrokerEpoch) -> bool {
        self.is_active && (fetched_in == BrokerEpoch::NONE || fetched_in == self.broker_epoch)
    }
}

/// The consequences of a follower's fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchEffects {
    /// The point where the follower's log diverges from this one. The follower is sent this point and no records.
    pub diverging: Option<EpochEnd>,
    /// The new high watermark, if it moved.
    pub high_watermark: Option<Offset>,
    /// The ISR change to ask the controller for.
    pub proposal: Option<IsrProposal>,
}

/// The reason why a fetch gets no records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchRefusal {
    /// The follower has yet to hear of this epoch.
    #[error("the fetch is of an earlier leader epoch")]
    FencedLeaderEpoch,
    /// The follower knows a later epoch than this leader.
    #[error("the fetch is of a later leader epoch")]
    UnknownLeaderEpoch,
    /// The broker does not replicate this partition.
    #[error("broker {0} has no replica of this partition")]
    NotAReplica(BrokerId),
    /// The fetch was sent before its broker restarted.
    #[error(transparent)]
    Stale(#[from] StaleFetch),
    /// The offset lies outside the log here.
    #[error("offset {0} is outside of the log")]
    OffsetOutOfRange(Offset),
    /// The logs of leader and follower have no epoch in common.
    #[error(transparent)]
    NoCommonEpoch(#[from] NoCommonEpoch),
}

impl FetchRefusal {
    /// The error code that the follower gets.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            Self::FencedLeaderEpoch => ErrorCode::FencedLeaderEpoch,
            Self::UnknownLeaderEpoch => ErrorCode::UnknownLeaderEpoch,
            Self::NotAReplica(_) | Self::Stale(_) => ErrorCode::NotLeaderOrFollower,
            Self::OffsetOutOfRange(_) | Self::NoCommonEpoch(_) => ErrorCode::OffsetOutOfRange,
        }
    }
}

/// The settings that a leader works with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderSettings {
    /// `min.insync.replicas` of the topic.
    pub min_insync: usize,
    /// `replica.lag.time.max.ms`.
    pub max_lag_ms: i64,
}

/// The log of a broker that has just been elected leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogAtElection {
    /// The log end offset.
    pub log_end: Offset,
    /// The end of the records that count as stored: all, or only the flushed ones if the topic asks for flushes.
    pub stored_end: Offset,
    /// The high watermark that the broker knew as a follower.
    pub high_watermark: Offset,
}

/// The state of a leader, from its election to the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderState {
    local: IsrMember,
    leader_epoch: LeaderEpoch,
    /// The leader's log end offset when its epoch began. A follower must reach it before it can be in sync.
    epoch_start: Offset,
    log_end: Offset,
    /// The end of the leader's records that count as stored: all, or only the flushed ones if the topic asks for
    /// flushes.
    stored_end: Offset,
    high_watermark: Offset,
    followers: Vec<FollowerProgress>,
    isr: InSyncReplicas,
    replication_factor: usize,
    settings: LeaderSettings,
    began_ms: i64,
    /// The last roll call for this partition.
    roll_call: RollCall,
    /// The time since which a roll call has been open.
    called_ms: i64,
}

impl LeaderState {
    /// The state of `local`, which has just been elected, in its current broker epoch.
    pub fn new(
        local: IsrMember,
        registration: &PartitionRegistration,
        log: LogAtElection,
        settings: LeaderSettings,
        now_ms: i64,
    ) -> Self {
        let mut leader = Self {
            local,
            leader_epoch: registration.leader_epoch,
            epoch_start: log.log_end,
            log_end: log.log_end,
            stored_end: log.stored_end,
            high_watermark: log.high_watermark.min(log.log_end),
            followers: Vec::new(),
            isr: InSyncReplicas::new(registration),
            replication_factor: registration.replication_factor(),
            settings,
            began_ms: now_ms,
            roll_call: RollCall::NONE,
            called_ms: now_ms,
        };
        leader.set_replicas(registration, now_ms);
        leader.advance_high_watermark(now_ms);
        leader
    }

    /// The epoch in which this broker leads.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The leader's log end offset, as last reported to this state.
    pub fn log_end(&self) -> Offset {
        self.log_end
    }

    /// The high watermark: every in-sync replica has everything below it.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The high watermark that may be shown to clients: `None` until it covers the log as it was when this leader took
    /// over. Until then it may be lower than one that an earlier leader has shown (OFFSET_NOT_AVAILABLE, KIP-207).
    pub fn visible_high_watermark(&self) -> Option<Offset> {
        (self.high_watermark >= self.epoch_start).then_some(self.high_watermark)
    }

    /// The in-sync replicas.
    pub fn in_sync(&self) -> &InSyncReplicas {
        &self.isr
    }

    /// The progress of every follower.
    pub fn followers(&self) -> &[FollowerProgress] {
        &self.followers
    }

    /// Whether fewer replicas are in sync than `min.insync.replicas` asks for. The required number is at most the
    /// partition's replication factor, without replicas that a reassignment adds. While the controller keeps eligible
    /// leader replicas there are too few, even if this broker knows another value of the setting.
    pub fn is_under_min_isr(&self) -> bool {
        self.isr.has_eligible() || self.isr.certain_count() < self.min_insync()
    }

    /// Whether the leader may be the only in-sync replica, now or after the pending proposal.
    pub fn is_alone(&self) -> bool {
        self.isr.certain_count() < 2
    }

    fn min_insync(&self) -> usize {
        self.settings.min_insync.min(self.replication_factor)
    }

    /// The last roll call for this partition.
    pub fn roll_call(&self) -> RollCall {
        self.roll_call
    }

    /// Notes a roll call.
    pub fn on_roll_call(&mut self, call: RollCall, now_ms: i64) {
        if self.is_confirmed(self.roll_call) {
            self.called_ms = now_ms;
        }
        self.roll_call = self.roll_call.max(call);
    }

    /// Whether the followers that have not answered `call` cannot have committed anything under another leader before
    /// it: none of them is in sync, or they are too few. It goes by this broker's metadata, so it cannot see the election
    /// of a replica that is out of sync, or an operator who has lowered the minimum or added replicas meanwhile.
    pub fn is_confirmed(&self, call: RollCall) -> bool {
        let mut silent = self.followers.iter().filter(|it| it.answered() < call);
        silent.clone().count() < self.min_insync() || !silent.any(|it| self.isr.is_in_maximal(it.broker()))
    }

    /// Whether a follower that may be elected has fetched since `since_ms`, and so took this broker for the leader.
    /// Only this tells a broker that no controller hears from one that is cut off. Also true if the leader's epoch
    /// began later, since followers may not have fetched yet, and if no other replica is in sync or eligible, since no
    /// other replica may lead then. Unclean elections are not taken into account.
    pub fn is_followed_since(&self, since_ms: i64) -> bool {
        // Only the controller knows which followers are the eligible ones. It may also have accepted the followers of a
        // pending proposal.
        let may_lead = |broker| self.isr.has_eligible() || self.isr.is_in_maximal(broker);
        let mut rivals = self.followers.iter().filter(|it| may_lead(it.broker())).peekable();
        self.began_ms >= since_ms || rivals.peek().is_none() || rivals.any(|it| it.last_fetch_ms() >= since_ms)
    }

    /// Applies new metadata of this partition, at the same leader epoch, and of the brokers that replicate it, and the
    /// topic's `min.insync.replicas`. Returns the high watermark if it moved.
    pub fn refresh(
        &mut self,
        registration: &PartitionRegistration,
        image: &MetadataImage,
        min_insync: usize,
        now_ms: i64,
    ) -> Option<Offset> {
        // A follower that has left the ISR, or may join it now, returns only by a fetch that is read.
        self.stop_pulses();
        let mut moved = self.on_metadata(registration, now_ms);
        moved = self.set_min_insync(min_insync, now_ms).or(moved);
        for broker in &registration.replicas {
            let candidate = Candidate::of(image, registration, *broker);
            moved = self.on_broker(*broker, candidate, now_ms).or(moved);
        }
        moved
    }

    /// Applies a change of `min.insync.replicas`. Returns the high watermark if it moved.
    fn set_min_insync(&mut self, min_insync: usize, now_ms: i64) -> Option<Offset> {
        self.settings.min_insync = min_insync;
        self.advance_high_watermark(now_ms)
    }

    /// Notes that the leader's log has grown. Returns the high watermark if it moved, which happens at once only if no
    /// other replica is in sync.
    pub fn on_append(&mut self, log_end: Offset, now_ms: i64) -> Option<Offset> {
        self.on_log(log_end, log_end, now_ms)
    }

    /// Notes that the leader's log has grown to `log_end`, and its part that counts as stored to `stored_end`.
    /// Followers may fetch all of it, but where the topic asks for flushes the high watermark stays within what the
    /// leader itself has flushed. A leader's log never shrinks, so an earlier end is ignored.
    pub fn on_log(&mut self, log_end: Offset, stored_end: Offset, now_ms: i64) -> Option<Offset> {
        if log_end > self.log_end {
            self.log_end = log_end;
            for follower in &mut self.followers {
                follower.take_pulse();
            }
        }
        self.stored_end = self.stored_end.max(stored_end).min(self.log_end);
        debug_assert!(self.high_watermark <= self.log_end, "a leader's log never shrinks");
        self.advance_high_watermark(now_ms)
    }

    /// Handles a follower's fetch from a log that starts at `log_start`. `common` is the largest epoch in that log that
    /// is not above the follower's last epoch, with its end. `candidate` is the follower's registration; `None` if its
    /// broker is not registered. A follower that `must_begin_again` is told to drop its log: see [`super::skips_records`].
    ///
    /// Only a fetch that continues the leader's log counts as progress. Otherwise the answer names the point where both
    /// logs diverge.
    pub fn on_fetch(
        &mut self,
        now_ms: i64,
        fetch: &FollowerFetch,
        log_start: Offset,
        common: Option<EpochEnd>,
        must_begin_again: bool,
        candidate: Option<Candidate>,
    ) -> Result<FetchEffects, FetchRefusal> {
        if fetch.current_leader_epoch != self.leader_epoch {
            let older = fetch.current_leader_epoch < self.leader_epoch;
            return Err(if older { FetchRefusal::FencedLeaderEpoch } else { FetchRefusal::UnknownLeaderEpoch });
        }
        let log_end = self.log_end;
        let replica = self.followers.iter_mut().find(|follower| follower.broker() == fetch.broker);
        let follower = replica.ok_or(FetchRefusal::NotAReplica(fetch.broker))?;
        if let Some(diverging) = divergence(fetch.last_fetched_epoch, fetch.fetch_offset, common)? {
            return Ok(FetchEffects { diverging: Some(diverging), ..FetchEffects::default() });
        }
        if must_begin_again {
            let diverging = EpochEnd { epoch: self.leader_epoch, end_offset: Offset(0) };
            return Ok(FetchEffects { diverging: Some(diverging), ..FetchEffects::default() });
        }
        if fetch.fetch_offset < log_start || fetch.fetch_offset > log_end {
            return Err(FetchRefusal::OffsetOutOfRange(fetch.fetch_offset));
        }
        follower.on_fetch(now_ms, fetch, log_end)?;
        follower.set_eligible(candidate.is_some_and(|candidate| candidate.admits(fetch.broker_epoch)));
        let high_watermark = self.advance_high_watermark(now_ms);
        let proposal = if fetch.takes_records || fetch.fetch_offset >= self.log_end {
            self.maybe_expand(fetch)
        } else {
            self.on_lag_check(now_ms)
        };
        Ok(FetchEffects { diverging: None, high_watermark, proposal })
    }

    /// Whether an empty follower has had the records below its offset, and has deleted them. Its log must then not go back,
    /// because it may be elected. A follower deletes only committed records, and those of earlier leaders lie below
    /// this epoch.
    ///
    /// Do not ask this of a link's copy, which is truncated while its ISR stays.
    pub fn vouches_for(&self, fetch: &FollowerFetch) -> bool {
        self.isr.may_be_elected(fetch.broker) && fetch.fetch_offset <= self.high_watermark.max(self.epoch_start)
    }

    /// Follows an [`Self::on_fetch`] that counted as progress. If the follower has the whole log, each beat of `pulse` counts as
    /// the same fetch, until the log grows.
    pub fn on_session(&mut self, broker: BrokerId, pulse: &Pulse) {
        self.followers.iter_mut().filter(|it| it.broker() == broker).for_each(|it| it.on_session(pulse));
    }

    /// Whether `pulse` tells all that a further fetch of this follower would. Only a fetch that is read answers a roll call, or
    /// brings a follower back into the ISR.
    pub fn may_rest(&self, broker: BrokerId, pulse: &Pulse) -> bool {
        let follower = self.followers.iter().find(|it| it.broker() == broker);
        self.isr.committed().contains(&broker)
            && follower.is_some_and(|it| it.has_pulse(pulse) && it.answered() >= self.roll_call)
    }

    /// Has the followers' sessions read this partition again.
    pub fn stop_pulses(&mut self) {
        self.followers.iter_mut().filter_map(FollowerProgress::take_pulse).for_each(|pulse| pulse.stop());
    }

    /// Follows [`Self::on_fetch`] for a follower that gets its records with a delay.
    pub fn on_delayed_fetch(&mut self, broker: BrokerId) {
        self.followers.iter_mut().filter(|it| it.broker() == broker).for_each(FollowerProgress::on_delayed_fetch);
    }

    /// Applies a change of a broker's registration: a broker that was fenced no longer holds up the high watermark.
    /// Returns the high watermark if it moved.
    fn on_broker(&mut self, broker: BrokerId, candidate: Option<Candidate>, now_ms: i64) -> Option<Offset> {
        let follower = self.followers.iter_mut().find(|follower| follower.broker() == broker)?;
        let epoch = follower.broker_epoch();
        follower.set_eligible(candidate.is_some_and(|candidate| candidate.admits(epoch)));
        self.advance_high_watermark(now_ms)
    }

    /// Looks for ISR members that have lagged for too long, or hold up a roll call, and proposes an ISR without them.
    pub fn on_lag_check(&mut self, now_ms: i64) -> Option<IsrProposal> {
        if self.isr.is_pending() {
            return None;
        }
        let max_lag_ms = self.settings.max_lag_ms;
        let is_overdue = now_ms - self.called_ms > max_lag_ms && !self.is_confirmed(self.roll_call);
        let lags = |broker: BrokerId| {
            self.followers.iter().find(|it| it.broker() == broker).is_some_and(|it| {
                !it.is_caught_up(now_ms, self.log_end, max_lag_ms)
                    || (is_overdue && it.answered() < self.roll_call && it.is_late(now_ms, max_lag_ms))
            })
        };
        if !self.isr.committed().iter().any(|broker| lags(*broker)) {
            return None;
        }
        let isr = self.isr.with(|broker| !lags(broker), None, |broker| self.epoch_of(broker));
        self.isr.propose(isr)
    }

    /// The smallest log start offset of the leader and the live followers: everything below it is deleted for good
    /// (`DeleteRecords`).
    pub fn low_watermark(&self, log_start: Offset, is_alive: impl Fn(BrokerId) -> bool) -> Offset {
        let alive = self.followers.iter().filter(|follower| is_alive(follower.broker()));
        alive.map(FollowerProgress::log_start_offset).fold(log_start, Offset::min)
    }

    /// The pending proposal, to be sent to another controller.
    pub fn proposal(&self) -> Option<IsrProposal> {
        self.isr.proposal()
    }

    /// Handles the controller's answer to the proposal made at partition epoch `asked`.
    pub fn on_answer(
        &mut self,
        asked: PartitionEpoch,
        answer: Result<&AlteredPartition, ErrorCode>,
        now_ms: i64,
    ) -> (ProposalOutcome, Option<Offset>) {
        let answer = match answer {
            Ok(altered) if altered.leader_epoch != self.leader_epoch || altered.leader != self.local.broker => {
                Err(ErrorCode::NewLeaderElected)
            }
            answer => answer,
        };
        let outcome = self.isr.on_answer(asked, answer);
        (outcome, self.advance_high_watermark(now_ms))
    }

    /// Applies new metadata of this partition at the same leader epoch. Returns the high watermark if it moved.
    fn on_metadata(&mut self, registration: &PartitionRegistration, now_ms: i64) -> Option<Offset> {
        assert_eq!(registration.leader_epoch, self.leader_epoch, "a new leader epoch needs a new leader state");
        if !self.isr.on_metadata(registration) {
            return None;
        }
        self.set_replicas(registration, now_ms);
        self.advance_high_watermark(now_ms)
    }

    fn set_replicas(&mut self, registration: &PartitionRegistration, now_ms: i64) {
        let known = std::mem::take(&mut self.followers);
        let others = registration.replicas.iter().copied().filter(|broker| *broker != self.local.broker);
        let follower = |broker: BrokerId| {
            let known = known.iter().find(|follower| follower.broker() == broker).cloned();
            known.unwrap_or_else(|| FollowerProgress::new(broker, registration.isr.contains(&broker), now_ms))
        };
        self.followers = others.map(follower).collect();
        self.replication_factor = registration.replication_factor();
    }

    fn epoch_of(&self, broker: BrokerId) -> BrokerEpoch {
        if broker == self.local.broker {
            return self.local.broker_epoch;
        }
        let follower = self.followers.iter().find(|follower| follower.broker() == broker);
        follower.map_or(BrokerEpoch::NONE, FollowerProgress::broker_epoch)
    }

    fn maybe_expand(&mut self, fetch: &FollowerFetch) -> Option<IsrProposal> {
        let follower = self.followers.iter().find(|follower| follower.broker() == fetch.broker)?;
        let has_all = fetch.fetch_offset >= self.high_watermark && fetch.fetch_offset >= self.epoch_start;
        if !has_all || !follower.is_eligible() || self.isr.is_pending() || self.isr.is_in_maximal(fetch.broker) {
            return None;
        }
        let isr = self.isr.with(|_| true, Some(fetch.broker), |broker| self.epoch_of(broker));
        self.isr.propose(isr)
    }

    /// Moves the high watermark to the smallest end among the replicas that are in sync, may be in sync, or are about
    /// to join. If it passed a replica that is about to join, that replica could never reach it under load
    /// (KAFKA-7128).
    fn advance_high_watermark(&mut self, now_ms: i64) -> Option<Offset> {
        // Records that acks=all would not acknowledge are not committed either (KIP-966).
        if self.is_under_min_isr() {
            return None;
        }
        let mut everyone_has = self.stored_end;
        for follower in &self.followers {
            let counts = self.isr.is_in_maximal(follower.broker());
            match follower.log_end_offset() {
                Some(end) if counts || self.is_joining(follower, end, now_ms) => everyone_has = everyone_has.min(end),
                None if counts => return None,
                _ => {}
            }
        }
        let moved = everyone_has > self.high_watermark;
        if moved {
            debug_assert!(everyone_has <= self.log_end, "the high watermark stays within the log");
            debug_assert!(everyone_has <= self.stored_end, "the high watermark follows the flush");
            debug_assert!(!self.isr.has_eligible(), "nothing is committed while there are eligible leader replicas");
            debug_assert!(
                self.followers
                    .iter()
                    .all(|it| !self.isr.is_in_maximal(it.broker()) || it.log_end_offset() >= Some(everyone_has)),
                "every replica that may be in sync has the committed records"
            );
            self.high_watermark = everyone_has;
        }
        moved.then_some(everyone_has)
    }

    /// Whether a follower outside the ISR is about to join it: it is eligible, keeps up, and has everything that is
    /// committed.
    fn is_joining(&self, follower: &FollowerProgress, end: Offset, now_ms: i64) -> bool {
        follower.is_eligible()
            && end >= self.high_watermark
            && end >= self.epoch_start
            && follower.is_caught_up(now_ms, self.log_end, self.settings.max_lag_ms)
    }
}

#[cfg(test)]
#[path = "leader_tests.rs"]
mod tests;
