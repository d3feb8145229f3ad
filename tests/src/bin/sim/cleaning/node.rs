//! A broker with a real log directory: the shell around the cores of replication for one partition.
//!
//! It ends and starts again on the same files. As in the broker, a replica that was taken away and given back meanwhile
//! starts empty, whether the broker finds that at its start or hears of both changes at once.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tempfile::TempDir;
use weir_broker::partition::FollowerLog;
use weir_broker::partition::decide::{
    Candidate, CleanedReplica, FetchedPartition, FollowerFetch, FollowerState, FollowerStep, IsrProposal,
    LeaderSettings, LeaderState, LocalLog, LogAtElection, RoleChange, RoleHolder, RollCall, TakenRole, is_outdated,
};
use weir_controller::decide::{AlteredPartition, IsrMember};
use weir_controller::image::{DIRECTORY_UNASSIGNED, MetadataDelta, MetadataImage, PartitionRegistration};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch, TopicPartition};
use weir_storage::config::LogConfig;
use weir_storage::log::{AppendError, AppendInfo, AppendOrigin, Log, ReadUpperBound};
use weir_storage::manager::{Assignment, CleanerConfig, LogManager, LogManagerConfig};

use super::batch::Batch;
use super::history::{History, Written};
use super::question::Question;
use super::reader::Reader;
use super::topic::{TOPIC, partition, registration};
use crate::plain_controller::{INDEX, Metadata};
use crate::scratch;

/// `min.insync.replicas`: a leader commits alone while the others are away.
const MIN_INSYNC: usize = 1;
/// `replica.lag.time.max.ms`.
const MAX_LAG_MS: i64 = 60_000;

enum Role {
    Idle,
    Leader(Box<LeaderState>),
    Follower(FollowerState),
}

pub(super) struct Node {
    pub(super) id: BrokerId,
    _dir: TempDir,
    config: LogManagerConfig,
    log_config: Arc<LogConfig>,
    /// The answer to the cleaner's question about the other replicas.
    others_cleaned: Arc<Mutex<Result<Offset, String>>>,
    /// `None` while the process is away.
    manager: Option<LogManager>,
    /// The epoch of the registration of this process.
    pub(super) epoch: BrokerEpoch,
    /// The metadata as far as it has applied them, and the number of their records.
    image: MetadataImage,
    applied: usize,
    taken: Option<TakenRole>,
    role: Role,
    /// The log of its replica, if it has one and is not away.
    pub(super) log: Option<Arc<Log>>,
    pub(super) history: History,
    pub(super) question: Option<Question>,
    /// A consumer that takes its time, and when it began.
    pub(super) slow_reader: Option<(Reader, i64)>,
}

/// A leader's answer to a fetch.
pub(super) struct Answer {
    fetched: FetchedPartition,
    records: Bytes,
    /// What was ever written to the leader's log from the fetch offset on.
    written: Vec<Written>,
}

impl Node {
    /// A broker with an empty directory, not started yet.
    pub(super) fn new(id: BrokerId, clock: &Arc<AtomicI64>, config: &Arc<LogConfig>) -> Self {
        let dir = scratch::directory();
        let others_cleaned = Arc::new(Mutex::new(Err("nothing was asked".to_owned())));
        let mut manager = LogManagerConfig::new(vec![dir.path().join("data")], id);
        let time = Arc::clone(clock);
        manager.clock = Arc::new(move || time.load(Ordering::Relaxed));
        manager.monotonic_clock = Arc::clone(&manager.clock);
        manager.boot_id = Some("boot".to_owned());
        manager.recovery_threads_per_dir = 1;
        manager.disk_reserve_per_mille = 0;
        manager.background = false;
        let answer = Arc::clone(&others_cleaned);
        manager.cleaned_everywhere =
            Some(Arc::new(move |_: &TopicPartition| answer.lock().expect("no holder panics").clone()));
        Self {
            id,
            _dir: dir,
            config: manager,
            log_config: Arc::clone(config),
            others_cleaned,
            manager: None,
            epoch: BrokerEpoch::NONE,
            image: MetadataImage::default(),
            applied: 0,
            taken: None,
            role: Role::Idle,
            log: None,
            history: History::default(),
            question: None,
            slow_reader: None,
        }
    }

    pub(super) fn is_away(&self) -> bool {
        self.manager.is_none()
    }

    /// A process starts on what the last one left. It has caught up with the metadata before it opens its log.
    pub(super) fn start(&mut self, metadata: &Metadata) {
        let manager = LogManager::open(self.config.clone()).expect("the directory is free");
        (self.image, self.applied) = (metadata.image().clone(), metadata.records().len());
        let (registration, config) = (registration(&self.image), &self.log_config);
        let is_mine = registration.replicas.contains(&self.id) && !is_outdated(self.id, registration);
        let summary = manager.load(
            &|_, _| {
                if is_mine {
                    Assignment::Ours { topic_id: TOPIC, config: Arc::clone(config) }
                } else {
                    Assignment::Stray
                }
            },
            &|_| {},
        );
        assert_eq!(summary.failed, 0, "the log of broker {} does not open", self.id);
        self.log = manager.get(&partition());
        self.manager = Some(manager);
        if self.log.is_none() {
            self.forget_log();
        }
    }

    /// Its replica is gone, and with it all that was in the log.
    fn forget_log(&mut self) {
        (self.taken, self.role, self.log, self.question) = (None, Role::Idle, None, None);
        (self.history, self.slow_reader) = (History::default(), None);
    }

    /// The process ends, in order or as by `kill -9`.
    pub(super) fn stop(&mut self, in_order: bool) {
        (self.taken, self.role, self.log, self.question) = (None, Role::Idle, None, None);
        if let Some(manager) = self.manager.take().filter(|_| in_order) {
            manager.close(true, self.epoch);
        }
    }

    /// Does the periodic tasks that are due.
    pub(super) fn housekeep(&self, now_ms: i64) {
        if let Some(manager) = &self.manager {
            manager.housekeep(now_ms);
            manager.flush_waiting();
        }
    }

    /// Applies up to `most` further records of the metadata at once.
    pub(super) fn apply(&mut self, metadata: &Metadata, most: usize, now_ms: i64) {
        let Some(manager) = &self.manager else { return };
        let mut delta = MetadataDelta::default();
        for record in metadata.records().iter().skip(self.applied).take(most) {
            delta.apply(&mut self.image, record).expect("a record that fits");
            self.applied += 1;
        }
        if delta.is_empty() {
            return;
        }
        let changed = delta.topics.get(&TOPIC).and_then(|topic| topic.partitions.get(&INDEX));
        if self.log.is_some() && changed.is_some_and(|changed| changed.left.contains(&self.id)) {
            manager.delete(&partition(), TOPIC).expect("the log is in service");
            self.forget_log();
        }
        self.take_role(now_ms);
    }

    /// Whether it has a replica whose directory the metadata do not name.
    pub(super) fn has_new_log(&self) -> bool {
        self.log.is_some() && registration(&self.image).directory_of(self.id) == Some(DIRECTORY_UNASSIGNED)
    }

    /// Takes the role that the metadata give it, and makes a log if it has none.
    fn take_role(&mut self, now_ms: i64) {
        let registration = Arc::clone(registration(&self.image));
        let Some(manager) = self.manager.as_ref().filter(|_| registration.replicas.contains(&self.id)) else { return };
        let log = self.log.get_or_insert_with(|| {
            let made = manager.create(&partition(), TOPIC, Arc::clone(&self.log_config), None);
            made.expect("a directory with room")
        });
        let member = IsrMember { broker: self.id, broker_epoch: self.epoch };
        let holder = RoleHolder::new(member, &self.image, false);
        let (taken, change) = match &self.taken {
            Some(taken) => taken.next(registration, holder),
            None => {
                let first = TakenRole::new(registration, holder);
                let change = first.since_idle();
                (first, change)
            }
        };
        let registration = Arc::clone(&taken.registration);
        self.taken = Some(taken);
        match change {
            RoleChange::None => {
                if let Role::Leader(state) = &mut self.role {
                    state.refresh(&registration, &self.image, MIN_INSYNC, now_ms);
                    log.set_high_watermark(state.high_watermark());
                }
            }
            RoleChange::Leads | RoleChange::LeadsOn => {
                let log_end = log.log_end_offset();
                log.assign_epoch_start(registration.leader_epoch, log_end);
                let at_election = LogAtElection { log_end, stored_end: log_end, high_watermark: log.high_watermark() };
                let settings = LeaderSettings { min_insync: MIN_INSYNC, max_lag_ms: MAX_LAG_MS };
                let state = LeaderState::new(member, &registration, at_election, settings, now_ms);
                log.set_high_watermark(state.high_watermark());
                self.role = Role::Leader(Box::new(state));
            }
            RoleChange::Follows => self.role = Role::Follower(FollowerState::new(&registration)),
            RoleChange::Idles => self.role = Role::Idle,
        }
    }

    /// The epoch in which it leads, as far as it knows.
    pub(super) fn leads_in(&self) -> Option<LeaderEpoch> {
        match &self.role {
            Role::Leader(state) => Some(state.leader_epoch()),
            _ => None,
        }
    }

    /// Appends a batch, if it leads.
    pub(super) fn append(&mut self, batch: &Arc<Batch>, now_ms: i64) -> Option<Result<AppendInfo, AppendError>> {
        let (Role::Leader(state), Some(log)) = (&mut self.role, &self.log) else { return None };
        let origin = if batch.is_marker() { AppendOrigin::Coordinator } else { AppendOrigin::Client };
        let leader_epoch = state.leader_epoch();
        let appended = log.append_as_leader(&mut batch.to_bytes(), leader_epoch, origin, now_ms);
        if let Ok(info) = &appended
            && !info.duplicate
        {
            self.history.push(Written { batch: Arc::clone(batch), base_offset: info.first_offset, leader_epoch });
            state.on_append(info.log_end_offset, now_ms);
            log.set_high_watermark(state.high_watermark());
        }
        Some(appended)
    }

    /// The next fetch, if it follows, and the leader that it asks.
    pub(super) fn next_fetch(&self, now_ms: i64) -> Option<(BrokerId, FollowerFetch)> {
        let (Role::Follower(state), Some(log)) = (&self.role, &self.log) else { return None };
        let next = state.next_fetch(now_ms, &FollowerLog(log))?;
        let fetch = FollowerFetch {
            broker: self.id,
            broker_epoch: self.epoch,
            current_leader_epoch: next.current_leader_epoch,
            fetch_offset: next.fetch_offset,
            last_fetched_epoch: next.last_fetched_epoch,
            log_start_offset: next.log_start_offset,
            takes_records: next.takes_records,
            sent_after: RollCall::NONE,
        };
        Some((state.leader(), fetch))
    }

    /// Answers a follower's fetch with up to `max_bytes`, but at least one batch.
    pub(super) fn answer(&mut self, fetch: &FollowerFetch, max_bytes: u32, now_ms: i64) -> Answer {
        let fetched = FetchedPartition {
            error: ErrorCode::NotLeaderOrFollower,
            fetch_offset: fetch.fetch_offset,
            high_watermark: Offset::NONE,
            log_start_offset: Offset::NONE,
            diverging: None,
            records_bytes: 0,
        };
        let mut answer = Answer { fetched, records: Bytes::new(), written: Vec::new() };
        let (Role::Leader(state), Some(log), Some(taken)) = (&mut self.role, &self.log, &self.taken) else {
            return answer;
        };
        let common = FollowerLog(log).epoch_end(fetch.last_fetched_epoch);
        let candidate = Candidate::of(&self.image, &taken.registration, fetch.broker);
        let effects = match state.on_fetch(now_ms, fetch, log.log_start_offset(), common, false, candidate) {
            Ok(effects) => effects,
            Err(refusal) => {
                answer.fetched.error = refusal.error_code();
                return answer;
            }
        };
        log.set_high_watermark(state.high_watermark());
        answer.fetched.error = ErrorCode::None;
        answer.fetched.high_watermark = log.high_watermark();
        answer.fetched.log_start_offset = log.log_start_offset();
        answer.fetched.diverging = effects.diverging;
        if effects.diverging.is_none() {
            let read = log.read(fetch.fetch_offset, max_bytes, ReadUpperBound::LOG_END, true);
            let slice = read.expect("an offset of this log").slice;
            answer.records = slice.map_or_else(Bytes::new, |slice| slice.to_bytes().expect("an open file"));
            answer.fetched.records_bytes = answer.records.len();
            answer.written = self.history.from(fetch.fetch_offset).to_vec();
        }
        answer
    }

    /// Applies the leader's answer.
    pub(super) fn on_answer(&mut self, answer: Answer, now_ms: i64) -> Result<(), String> {
        let (Role::Follower(state), Some(log), Some(manager)) = (&mut self.role, &self.log, &self.manager) else {
            return Ok(());
        };
        let id = self.id;
        match state.on_answer(now_ms, &answer.fetched, &FollowerLog(log)) {
            FollowerStep::Append { high_watermark, .. } => {
                let appended = log.append_as_follower(&answer.records, state.leader_epoch(), now_ms);
                let log_end = appended.map_err(|error| format!("broker {id} cannot follow: {error}"))?.log_end_offset;
                let copied = answer.written.into_iter().take_while(|written| written.next_offset() <= log_end);
                copied.for_each(|written| self.history.push(written));
                log.set_high_watermark(high_watermark.min(log_end));
            }
            FollowerStep::Truncate(truncation) => {
                let log_end = manager.truncate(log, truncation.to).expect("the disk answers");
                // A follower appends nothing before the checkpoints are written.
                manager.flush_waiting();
                self.history.truncate(log_end);
            }
            FollowerStep::AskForRange | FollowerStep::StartFromBucket => {
                return Err(format!("broker {id} has a log that its leader cannot continue: {:?}", answer.fetched));
            }
            FollowerStep::Wait { .. } | FollowerStep::Stop | FollowerStep::Ignore => {}
        }
        Ok(())
    }

    /// Looks for followers that lag, if it leads.
    pub(super) fn check_lag(&mut self, now_ms: i64) {
        if let Role::Leader(state) = &mut self.role {
            state.on_lag_check(now_ms);
        }
    }

    /// The ISR that it wants, if it leads and wants another.
    pub(super) fn proposal(&self) -> Option<(LeaderEpoch, IsrProposal)> {
        match &self.role {
            Role::Leader(state) => Some((state.leader_epoch(), state.proposal()?)),
            _ => None,
        }
    }

    /// Applies the controller's answer to the proposal made at partition epoch `asked`.
    pub(super) fn on_altered(
        &mut self,
        asked: PartitionEpoch,
        answer: Result<AlteredPartition, ErrorCode>,
        now_ms: i64,
    ) {
        if let (Role::Leader(state), Some(log)) = (&mut self.role, &self.log) {
            state.on_answer(asked, answer.as_ref().map_err(|code| *code), now_ms);
            log.set_high_watermark(state.high_watermark());
        }
    }

    /// The registration that it acts on, if that is from after its own registration.
    fn known(&self) -> Option<&Arc<PartitionRegistration>> {
        let member = IsrMember { broker: self.id, broker_epoch: self.epoch };
        let is_registered = RoleHolder::new(member, &self.image, false).is_registered;
        self.taken.as_ref().filter(|_| is_registered).map(|taken| &taken.registration)
    }

    /// Begins to ask the other replicas how far they were cleaned.
    pub(super) fn ask(&mut self) {
        self.question = self.known().map(|known| Question::new(self.id, Arc::clone(known)));
    }

    /// Its answer to the cleaner of another broker; `None` while it is away.
    pub(super) fn cleaned(&self) -> Option<CleanedReplica> {
        let status = self.manager.as_ref()?.cleaning_status(&partition());
        let told = self.known().zip(status).map(|(known, status)| (known.partition_epoch, status.cleaned_to));
        let (partition_epoch, cleaned_to) = told.unwrap_or((PartitionEpoch::NONE, Offset(0)));
        Some(CleanedReplica { broker: self.id, partition_epoch, cleaned_to })
    }

    /// The offset up to which all others were cleaned, by the answers to its question.
    pub(super) fn conclude(&self, question: &Question) -> Result<Offset, String> {
        self.known().map_or_else(|| Err("the broker is not registered".to_owned()), |known| question.outcome(known))
    }

    /// Cleans the log, with `memory_bytes` for the keys: all that is committed if a pass `is_requested`, and otherwise the
    /// segments that are full.
    pub(super) fn clean(
        &self,
        others_cleaned: Result<Offset, String>,
        memory_bytes: u64,
        is_requested: bool,
        now_ms: i64,
    ) {
        let Some(manager) = self.manager.as_ref().filter(|_| self.log.is_some()) else { return };
        *self.others_cleaned.lock().expect("no holder panics") = others_cleaned;
        manager.set_cleaner_config(CleanerConfig { dedupe_buffer_size: memory_bytes, ..CleanerConfig::default() });
        if is_requested {
            manager.clean_soon(&partition()).expect("a compacted log");
        }
        manager.clean_due(now_ms);
    }
}
