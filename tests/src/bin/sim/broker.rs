//! A simulated broker: the shell around the cores of replication, as thin as the real one ought to be.
//!
//! It acts as leader or follower only once the metadata that it has applied contains its registration in this life. A
//! replica whose disk does not answer does nothing until the disk answers again; one whose directory has failed does
//! nothing more in this life.

mod hand_over;
mod roles;

use std::collections::VecDeque;
use std::sync::Arc;

use uuid::Uuid;
use weir_broker::partition::decide::{
    Candidate, FetchedPartition, FollowerFetch, FollowerStep, IsrProposal, LocalLog, Restart, RollCall,
};
use weir_config::catalog::Catalog;
use weir_controller::decide::{
    AlteredPartition, AssignReplicasToDirsRequest, ConfigCatalog, LogReport, LogState, ReplicaDirectory,
    ReportLogsRequest, awaits_reports,
};
use weir_controller::hand_over::{Notice, Step};
use weir_controller::image::{DIRECTORY_LOST, MetadataImage};
use weir_controller::record::MetadataRecord;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch};

use crate::coordination::records::Records;
use crate::directories::{DIRECTORIES, Directory};
use crate::group::coordinator::Groups;
use crate::maintenance::has_acks_1;
use crate::message::{Address, Commit, Message};
use crate::model_log::{Entry, ModelLog};
use crate::planted::Bug;
use crate::registration::Registration;
use crate::replica::{Outbox, Replica, Role};
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};
use crate::transaction::node::{Surroundings, Transactions};

pub(crate) use roles::PAST_CHANGES;

/// `replica.lag.time.max.ms`.
const MAX_LAG_MS: i64 = 3_000;
const LAG_CHECK_INTERVAL_MS: i64 = 500;
const CHECKPOINT_INTERVAL_MS: i64 = 700;
/// How often all logs are flushed; a power cut may take the records after that.
const FLUSH_INTERVAL_MS: i64 = 1_100;
/// How often a broker repeats its reports until the metadata shows their effect: the directories of its replicas, and
/// the ends of its logs of leaderless partitions.
const TELL_INTERVAL_MS: i64 = 500;
/// How long a broker waits for the answer to a request.
const REQUEST_TIMEOUT_MS: i64 = 600;
/// The most records in the answer to a fetch.
const MAX_FETCHED: usize = 7;

pub(crate) struct Broker {
    pub(crate) id: BrokerId,
    bug: Option<Bug>,
    catalog: Arc<Catalog>,
    registration: Registration,
    /// The state of the logs that the next process registers with.
    log_state: LogState,
    /// The broker epoch of the last process, if that process closed the logs.
    closed_by: Option<BrokerEpoch>,
    /// Whether the controller knows the present state of the logs.
    pub(crate) is_known: bool,
    directories: [Directory; DIRECTORIES],
    pub(crate) image: Arc<MetadataImage>,
    /// The metadata after each of the last changes, the newest last.
    past: VecDeque<Arc<MetadataImage>>,
    pub(crate) applied: usize,
    /// Time until which the thread that takes roles is held up.
    roles_wait_until_ms: i64,
    pub(crate) replicas: Vec<Replica>,
    group_records: Records,
    /// Whether this world has groups: even a coordinator that does nothing costs as much as a partition.
    has_groups: bool,
    pub(crate) groups: Groups,
    /// Present if this world has transactions.
    pub(crate) transactions: Option<Box<Transactions>>,
    /// Whether some writes of this world have `acks=1`.
    pub(crate) has_acks_1: bool,
    /// The step of a hand-over that is not answered yet.
    step: Option<(Step, Vec<Notice>)>,
    next_fetch_id: u64,
    last_lag_check_ms: i64,
    last_checkpoint_ms: i64,
    last_flush_ms: i64,
    last_told_ms: i64,
}

impl Broker {
    /// A broker with room for a replica of each partition.
    pub(crate) fn new(
        id: BrokerId,
        incarnation: Uuid,
        directories: [Uuid; DIRECTORIES],
        catalog: Arc<Catalog>,
        group_records: Records,
        has_groups: bool,
        bug: Option<Bug>,
    ) -> Self {
        Self {
            id,
            bug,
            catalog,
            registration: Registration::new(id, incarnation, LogState::Intact, None),
            log_state: LogState::Intact,
            closed_by: None,
            is_known: true,
            directories: directories.map(Directory::new),
            image: Arc::default(),
            past: VecDeque::new(),
            applied: 0,
            roles_wait_until_ms: i64::MIN,
            replicas: (0..PARTITIONS.len()).map(Replica::new).collect(),
            has_groups,
            groups: Groups::new(group_records.clone(), incarnation, bug),
            group_records,
            transactions: None,
            has_acks_1: false,
            step: None,
            next_fetch_id: 0,
            last_lag_check_ms: i64::MIN / 2,
            last_checkpoint_ms: i64::MIN / 2,
            last_flush_ms: i64::MIN / 2,
            last_told_ms: i64::MIN / 2,
        }
    }

    /// The epoch of its registration, as far as it knows.
    pub(crate) fn epoch(&self) -> Option<BrokerEpoch> {
        self.registration.epoch
    }

    /// The machine loses power. Each log keeps a part of its unflushed records, which `kept` returns in thousandths.
    pub(crate) fn cut_power(&mut self, mut kept: impl FnMut() -> usize) {
        (self.log_state, self.closed_by, self.is_known) = (LogState::TailsMayBeLost, None, false);
        for replica in &mut self.replicas {
            replica.role = Role::Idle;
            replica.log.cut_power(kept());
        }
    }

    /// The process ends in order: everything is flushed.
    pub(crate) fn stop(&mut self) {
        if self.log_state == LogState::Intact {
            self.closed_by = self.registration.epoch;
        }
        self.replicas.iter_mut().for_each(|replica| replica.log.flush());
    }

    /// Its disks are replaced by empty ones.
    pub(crate) fn lose_disks(&mut self, directories: [Uuid; DIRECTORIES]) {
        (self.log_state, self.closed_by, self.is_known) = (LogState::Intact, None, false);
        self.directories = directories.map(Directory::new);
        self.replicas.iter_mut().for_each(|replica| replica.log = ModelLog::default());
    }

    /// Repairs the failed directories for the next process. Their logs keep a part of their unflushed records, as after
    /// a power cut.
    pub(crate) fn repair_disks(&mut self, mut kept: impl FnMut() -> usize) {
        for (index, directory) in self.directories.iter_mut().enumerate().filter(|(_, it)| it.has_failed) {
            directory.has_failed = false;
            (self.log_state, self.closed_by, self.is_known) = (LogState::TailsMayBeLost, None, false);
            let in_it = self.replicas.iter_mut().filter(|replica| replica.directory == index);
            in_it.for_each(|replica| replica.log.cut_power(kept()));
        }
    }

    pub(crate) fn has_failed_disk(&self) -> bool {
        self.directories.iter().any(|directory| directory.has_failed)
    }

    /// Sets the time of day by this much, until the process ends; leases and lags use another clock.
    pub(crate) fn set_time_of_day(&mut self, by_ms: i64) {
        self.groups.set_time_of_day(by_ms);
        self.transactions.iter().for_each(|transactions| transactions.set_time_of_day(by_ms));
    }

    /// A disk does not answer for a while.
    pub(crate) fn stall_disk(&mut self, index: usize, now_ms: i64, for_ms: i64) {
        self.directories[index].stall(now_ms, for_ms);
    }

    /// A disk is full for a while.
    pub(crate) fn fill_disk(&mut self, index: usize, now_ms: i64, for_ms: i64) {
        self.directories[index].fill(now_ms + for_ms);
    }

    /// A disk fails: the broker cannot reach the replicas on it.
    pub(crate) fn fail_disk(&mut self, index: usize, out: &mut Outbox) {
        self.directories[index].has_failed = true;
        for partition in 0..self.replicas.len() {
            if self.replicas[partition].directory == index {
                self.replicas[partition].drop_role(partition, out);
                self.note_role(partition);
            }
        }
    }

    /// The process ends and another starts: files stay, memory does not.
    pub(crate) fn restart(&mut self, incarnation: Uuid) {
        let trusted = self.bug == Some(Bug::TrustUncleanStart);
        let log_state = if trusted { LogState::Intact } else { self.log_state };
        self.registration = Registration::new(self.id, incarnation, log_state, self.closed_by.take());
        self.groups = Groups::new(self.group_records.clone(), incarnation, self.bug);
        self.transactions.iter_mut().for_each(|transactions| transactions.restart());
        self.directories.iter_mut().for_each(Directory::end_stall);
        self.roles_wait_until_ms = i64::MIN;
        for replica in &mut self.replicas {
            (replica.taken, replica.role, replica.is_role_late) = (None, Role::Idle, false);
            replica.log.crash();
        }
    }

    fn answers(&self, partition: usize, now_ms: i64) -> bool {
        self.directories[self.replicas[partition].directory].answers(now_ms)
    }

    pub(crate) fn on_tick(&mut self, now_ms: i64, out: &mut Outbox) {
        let online = self.directories.iter().filter(|directory| directory.is_online(now_ms)).map(|it| it.id);
        let full = self.directories.iter().filter(|directory| directory.is_full(now_ms)).map(|it| it.id);
        self.registration.on_tick(now_ms, &self.image, self.applied, online, full.collect(), out);
        for (partition, replica) in self.replicas.iter_mut().enumerate() {
            // The partition of the groups is internal.
            replica.log.is_full =
                partition != COORDINATOR_PARTITION && self.directories[replica.directory].is_full(now_ms);
        }
        out.push((Address::Controller, Message::MetadataFetch { broker: self.id, from: self.applied }));
        let is_due = |last_ms: &mut i64, interval_ms| {
            let is_due = now_ms - *last_ms >= interval_ms;
            if is_due {
                *last_ms = now_ms;
            }
            is_due
        };
        let check_lag = is_due(&mut self.last_lag_check_ms, LAG_CHECK_INTERVAL_MS);
        let checkpoint = is_due(&mut self.last_checkpoint_ms, CHECKPOINT_INTERVAL_MS);
        let flush = is_due(&mut self.last_flush_ms, FLUSH_INTERVAL_MS);
        let tell = is_due(&mut self.last_told_ms, TELL_INTERVAL_MS);
        for partition in 0..self.replicas.len() {
            if !self.answers(partition, now_ms) {
                continue;
            }
            if std::mem::take(&mut self.replicas[partition].is_role_late) {
                self.take_role(partition, &Arc::clone(&self.image), now_ms, out);
            }
            if flush {
                self.replicas[partition].log.flush();
            }
            if checkpoint {
                self.replicas[partition].log.checkpoint();
            }
            self.fetch(partition, now_ms, out);
            self.propose(partition, check_lag, now_ms, out);
        }
        // The thread that takes roles also sends these reports, so none is about a log that an earlier role may change.
        if tell && now_ms >= self.roles_wait_until_ms && self.is_registered(&self.image) {
            self.report_logs(now_ms, out);
        }
        if self.has_groups && self.answers(COORDINATOR_PARTITION, now_ms) {
            self.groups.on_tick(&self.replicas[COORDINATOR_PARTITION], now_ms);
        }
        self.settle_groups(now_ms, out);
        self.with_transactions(now_ms, out, Transactions::on_tick);
    }

    fn with_transactions(
        &mut self,
        now_ms: i64,
        out: &mut Outbox,
        act: impl FnOnce(&mut Transactions, &mut Surroundings<'_>),
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        let answers =
            std::array::from_fn(|partition| self.directories[self.replicas[partition].directory].answers(now_ms));
        let ends: [_; PARTITIONS.len()] = std::array::from_fn(|it| self.replicas[it].log.log_end_offset());
        let (id, image, replicas) = (self.id, &*self.image, &mut self.replicas[..]);
        act(transactions, &mut Surroundings { id, now_ms, image, replicas, answers, out });
        for (partition, replica) in self.replicas.iter().enumerate() {
            if let Some(taken) = replica.taken.as_ref().filter(|_| replica.log.log_end_offset() > ends[partition]) {
                let followers = taken.registration.replicas.iter().filter(|follower| **follower != id);
                followers.for_each(|follower| out.push((Address::Broker(*follower), Message::Appended { partition })));
            }
        }
    }

    /// Reports replicas that lie in another directory than the metadata has, and the logs of leaderless partitions.
    fn report_logs(&self, now_ms: i64, out: &mut Outbox) {
        let (mut assignments, mut logs) = (Vec::new(), Vec::new());
        for (partition, replica) in self.replicas.iter().enumerate() {
            let (topic_id, index) = (PARTITIONS[partition].topic.id, PARTITIONS[partition].index);
            let Some(registration) = self.image.partition(topic_id, index) else { continue };
            let Some(known) = registration.directory_of(self.id) else { continue };
            if !self.answers(partition, now_ms) {
                continue;
            }
            let (directory, log_end) = (self.directories[replica.directory].id, replica.log.log_end_offset());
            let is_lost = known == DIRECTORY_LOST && log_end == Offset(0) && !registration.has_leader();
            if known != directory && !is_lost {
                assignments.push(ReplicaDirectory { topic_id, partition: index, directory });
            }
            if awaits_reports(registration) {
                let epochs = replica.log.epochs().into_iter().map(|(epoch, start)| (epoch, Offset(start as i64)));
                let is_hidden = self.bug == Some(Bug::HideLogs);
                let epochs: Vec<_> = epochs.filter(|_| !is_hidden).collect();
                let log = LogReport {
                    topic_id,
                    partition: index,
                    leader_epoch: registration.leader_epoch,
                    last_epoch: epochs.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch),
                    log_end: if is_hidden { Offset(0) } else { log_end },
                    epochs,
                };
                logs.push(log);
            }
        }
        let (broker, broker_epoch) = (self.id, self.epoch().unwrap_or(BrokerEpoch::NONE));
        if !assignments.is_empty() {
            let request = AssignReplicasToDirsRequest { broker, broker_epoch, assignments };
            out.push((Address::Controller, Message::AssignDirectories(request)));
        }
        if !logs.is_empty() {
            let request = ReportLogsRequest { broker, broker_epoch, logs, others: Vec::new() };
            out.push((Address::Controller, Message::ReportLogs(request)));
        }
    }

    fn settle_groups(&mut self, now_ms: i64, out: &mut Outbox) {
        if self.has_groups && self.answers(COORDINATOR_PARTITION, now_ms) {
            self.groups.settle(COORDINATOR_PARTITION, &mut self.replicas[COORDINATOR_PARTITION], now_ms, out);
        }
    }

    /// Text for reports of failures.
    pub(crate) fn describe(&self, partition: usize) -> String {
        let replica = &self.replicas[partition];
        let role = match &replica.role {
            Role::Idle => "idle".to_owned(),
            Role::Leader { state, .. } => format!("{state:?}"),
            Role::Follower { state, asked } => format!("{state:?}, asked {asked:?}"),
        };
        let (epochs, end) = (replica.log.epochs(), replica.log.log_end_offset());
        let log = format!("log {epochs:?} to {end}");
        format!("broker {}: epoch {:?}, metadata {}, {log}, {role}", self.id, self.epoch(), self.applied)
    }

    pub(crate) fn on_message(&mut self, now_ms: i64, message: Message, out: &mut Outbox) {
        let partition = message.partition();
        if partition.is_some_and(|partition| !self.answers(partition, now_ms)) {
            // The thread that handles the message waits for the disk.
            return;
        }
        match message {
            Message::Registered { incarnation, attempt, epoch } => {
                let is_answer = self.registration.on_registered(incarnation, attempt, epoch);
                if is_answer {
                    (self.log_state, self.is_known, out.has_less) = (LogState::Intact, true, true);
                    // The metadata may contain the registration already.
                    self.take_roles(now_ms, out);
                }
            }
            Message::Metadata { from, commits } => self.apply(now_ms, from, &commits, out),
            Message::Fetch { partition, id, fetch } => self.on_fetch(now_ms, partition, id, &fetch, out),
            Message::Appended { partition } => self.fetch(partition, now_ms, out),
            Message::Fetched { partition, id, epoch, answer, entries } => {
                self.on_fetched(now_ms, partition, id, epoch, &answer, &entries, out);
            }
            Message::Altered { partition, epoch, asked, outcome, sent_ms } => {
                // One request is under way at a time: the broker does not read the answer to one that it gave up.
                let role = &self.replicas[partition].role;
                if matches!(role, Role::Leader { asked_ms, .. } if *asked_ms == sent_ms) {
                    self.on_altered(now_ms, partition, epoch, asked, outcome, out);
                }
            }
            Message::Produce { partition, value } => self.on_produce(now_ms, partition, value, out),
            Message::HandOver { step, notices } => self.take_step(step, notices, now_ms),
            Message::AskGroups(question) if self.answers(COORDINATOR_PARTITION, now_ms) => {
                self.groups.ask(&self.replicas[COORDINATOR_PARTITION], now_ms, question, out);
            }
            Message::AskTransactions(_) | Message::TransactionAnswered { .. } => {
                self.with_transactions(now_ms, out, |transactions, at| transactions.on_message(&message, at));
            }
            _ => {}
        }
        self.settle_hand_over(now_ms, out);
        self.with_transactions(now_ms, out, Transactions::settle);
        if partition.is_none_or(|partition| partition == COORDINATOR_PARTITION) {
            self.settle_groups(now_ms, out);
        }
    }

    fn apply(&mut self, now_ms: i64, from: usize, commits: &[Commit], out: &mut Outbox) {
        for commit in commits.iter().skip(self.applied.saturating_sub(from)) {
            if from > self.applied {
                return;
            }
            for record in commit.iter() {
                Arc::make_mut(&mut self.image).apply(record).expect("the controller commits what can be applied");
            }
            self.applied += 1;
            self.past.push_back(Arc::clone(&self.image));
            if self.past.len() > PAST_CHANGES {
                self.past.pop_front();
            }
            // Leaders and in-sync sets do not change the settings of a topic.
            let is_of_terms = |record: &MetadataRecord| match record {
                MetadataRecord::PartitionChange(change) => change.replicas.is_some(),
                MetadataRecord::Config(_) | MetadataRecord::Partition(_) => true,
                _ => false,
            };
            let has_terms = commit.iter().any(is_of_terms);
            for (replica, partition) in self.replicas.iter_mut().zip(PARTITIONS).filter(|_| has_terms) {
                replica.min_insync = self.catalog.min_insync_replicas(&self.image, partition.topic.name);
            }
            self.take_roles(now_ms, out);
        }
    }

    fn fetch(&mut self, partition: usize, now_ms: i64, out: &mut Outbox) {
        let replica = &mut self.replicas[partition];
        let Role::Follower { state, asked } = &mut replica.role else { return };
        if asked.is_some_and(|(_, at)| now_ms - at < REQUEST_TIMEOUT_MS) {
            return;
        }
        let Some(next) = state.next_fetch(now_ms, &replica.log) else { return };
        self.next_fetch_id += 1;
        *asked = Some((self.next_fetch_id, now_ms));
        let ahead = if self.bug == Some(Bug::PromiseBeforeAppend) { 1 } else { 0 };
        let fetch = FollowerFetch {
            broker: self.id,
            broker_epoch: self.registration.epoch.unwrap_or(BrokerEpoch::NONE),
            current_leader_epoch: next.current_leader_epoch,
            fetch_offset: next.fetch_offset + ahead,
            last_fetched_epoch: next.last_fetched_epoch,
            log_start_offset: next.log_start_offset,
            takes_records: next.takes_records,
            sent_after: RollCall::NONE,
        };
        out.push((Address::Broker(state.leader()), Message::Fetch { partition, id: self.next_fetch_id, fetch }));
    }

    fn propose(&mut self, partition: usize, check_lag: bool, now_ms: i64, out: &mut Outbox) {
        let Role::Leader { state, asked_ms, .. } = &mut self.replicas[partition].role else { return };
        let again = state.proposal().filter(|_| now_ms - *asked_ms >= REQUEST_TIMEOUT_MS);
        let proposal = again.or_else(|| check_lag.then(|| state.on_lag_check(now_ms)).flatten());
        let epoch = state.leader_epoch();
        self.send_proposal(partition, epoch, proposal, now_ms, out);
    }

    fn send_proposal(
        &mut self,
        partition: usize,
        epoch: LeaderEpoch,
        proposal: Option<IsrProposal>,
        now_ms: i64,
        out: &mut Outbox,
    ) {
        let (Some(proposal), Some(broker_epoch)) = (proposal, self.epoch()) else { return };
        if let Role::Leader { state, asked_ms, .. } = &mut self.replicas[partition].role {
            *asked_ms = now_ms;
            if self.bug == Some(Bug::ForgetProposal) {
                state.on_answer(proposal.partition_epoch, Err(ErrorCode::IneligibleReplica), now_ms);
            }
        }
        let from = self.id;
        let message = Message::AlterPartition { partition, from, broker_epoch, epoch, proposal, sent_ms: now_ms };
        out.push((Address::Controller, message));
    }

    fn on_fetch(&mut self, now_ms: i64, partition: usize, id: u64, fetch: &FollowerFetch, out: &mut Outbox) {
        let replica = &mut self.replicas[partition];
        let taken = replica.taken.as_ref();
        let candidate = taken.and_then(|taken| Candidate::of(&self.image, &taken.registration, fetch.broker));
        let mut answer = FetchedPartition {
            error: ErrorCode::NotLeaderOrFollower,
            fetch_offset: fetch.fetch_offset,
            high_watermark: Offset::NONE,
            log_start_offset: Offset(0),
            diverging: None,
            records_bytes: 0,
        };
        let (mut entries, mut moved, mut proposal) = (Vec::new(), None, None);
        if let Role::Leader { state, .. } = &mut replica.role {
            let common = replica.log.epoch_end(fetch.last_fetched_epoch);
            match state.on_fetch(now_ms, fetch, Offset(0), common, false, candidate) {
                Err(refusal) => answer.error = refusal.error_code(),
                Ok(effects) => {
                    answer.error = ErrorCode::None;
                    answer.diverging = effects.diverging;
                    answer.high_watermark = state.high_watermark();
                    if effects.diverging.is_none() && fetch.takes_records {
                        entries = replica.log.from(fetch.fetch_offset, MAX_FETCHED);
                    }
                    (moved, proposal) = (effects.high_watermark, effects.proposal);
                }
            }
            answer.records_bytes = entries.len();
        }
        replica.advance(partition, moved, out);
        let epoch = fetch.current_leader_epoch;
        self.send_proposal(partition, epoch, proposal, now_ms, out);
        out.push((Address::Broker(fetch.broker), Message::Fetched { partition, id, epoch, answer, entries }));
    }

    #[expect(clippy::too_many_arguments, reason = "the fields of one message")]
    fn on_fetched(
        &mut self,
        now_ms: i64,
        partition: usize,
        id: u64,
        epoch: LeaderEpoch,
        answer: &FetchedPartition,
        entries: &[Entry],
        out: &mut Outbox,
    ) {
        let late_too = self.bug == Some(Bug::AppendLateAnswers);
        let ahead = if self.bug == Some(Bug::PromiseBeforeAppend) { -1 } else { 0 };
        let replica = &mut self.replicas[partition];
        let Role::Follower { state, asked } = &mut replica.role else { return };
        let expected = asked.is_some_and(|(asked, _)| asked == id) && state.leader_epoch() == epoch;
        if !expected && !late_too {
            return;
        }
        *asked = None;
        let mut answer = FetchedPartition { fetch_offset: answer.fetch_offset + ahead, ..*answer };
        if late_too {
            answer.fetch_offset = replica.log.log_end_offset();
        }
        let step = state.on_answer(now_ms, &answer, &replica.log);
        let more = match step {
            // The disk was not full when the follower asked.
            FollowerStep::Append { .. } if replica.log.is_full && !entries.is_empty() => {
                state.on_failure(now_ms);
                false
            }
            FollowerStep::Append { high_watermark, .. } => {
                replica.log.append(entries);
                replica.log.raise_high_watermark(high_watermark);
                !entries.is_empty()
            }
            FollowerStep::Truncate(truncation) if self.bug != Some(Bug::IgnoreDivergence) => {
                out.has_less = true;
                replica.log.truncate(truncation.to);
                true
            }
            // A leader always has its whole log in this world, so the follower can only need to truncate its own.
            FollowerStep::AskForRange => {
                match state.restart_at(Offset(0), answer.high_watermark.max(Offset(0)), &replica.log) {
                    Restart::TruncateTo(to) => {
                        out.has_less = true;
                        replica.log.truncate(to);
                        true
                    }
                    Restart::StartOverAt(_) | Restart::FetchAgain => false,
                }
            }
            _ => false,
        };
        if more {
            self.fetch(partition, now_ms, out);
        }
    }

    fn on_altered(
        &mut self,
        now_ms: i64,
        partition: usize,
        epoch: LeaderEpoch,
        asked: PartitionEpoch,
        mut outcome: Result<AlteredPartition, ErrorCode>,
        out: &mut Outbox,
    ) {
        if let (Some(Bug::CommitBelowMinIsr), Ok(altered)) = (self.bug, &mut outcome) {
            altered.eligible_leader_replicas.clear();
        }
        let replica = &mut self.replicas[partition];
        let Role::Leader { state, .. } = &mut replica.role else { return };
        if state.leader_epoch() != epoch {
            return;
        }
        let (_, moved) = state.on_answer(asked, outcome.as_ref().map_err(|code| *code), now_ms);
        replica.advance(partition, moved, out);
    }

    fn on_produce(&mut self, now_ms: i64, partition: usize, value: u64, out: &mut Outbox) {
        let replica = &mut self.replicas[partition];
        let refuse = |code| (Address::Client, Message::Produced { partition, value, outcome: Err(code) });
        if replica.holds_writes(now_ms) {
            return replica.held.push(value);
        }
        let Role::Leader { state, waiting, .. } = &mut replica.role else {
            return out.push(refuse(ErrorCode::NotLeaderOrFollower));
        };
        if replica.log.is_full {
            return out.push(refuse(ErrorCode::KafkaStorageError));
        }
        if state.is_under_min_isr() {
            return out.push(refuse(ErrorCode::NotEnoughReplicas));
        }
        replica.log.append(&[Entry { epoch: state.leader_epoch(), value, continues_batch: false }]);
        let end = replica.log.log_end_offset();
        if self.bug == Some(Bug::AcknowledgeOnAppend) {
            out.push((
                Address::Client,
                Message::Produced { partition, value, outcome: Ok((state.leader_epoch(), end + -1)) },
            ));
        } else if self.has_acks_1 && has_acks_1(value) {
            out.push((Address::Client, Message::Written { partition, value }));
        } else {
            waiting.push((end, value));
        }
        let moved = state.on_append(end, now_ms);
        replica.advance(partition, moved, out);
    }
}
