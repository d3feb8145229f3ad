//! A replica with a real log: the shell around the cores of replication and of `partition::decide::tier`.

use std::sync::Arc;

use bytes::Bytes;
use tempfile::TempDir;
use weir_broker::partition::FollowerLog;
use weir_broker::partition::decide::tier::{self, LastEpoch};
use weir_broker::partition::decide::{
    Candidate, FetchRefusal, FetchedPartition, FollowerFetch, FollowerState, FollowerStep, LeaderSettings, LeaderState,
    LocalLog, LogAtElection, Restart, RoleChange, RoleHolder, RollCall, TakenRole, skips_records,
};
use weir_controller::decide::IsrMember;
use weir_controller::image::MetadataImage;
use weir_controller::record::BucketPointer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition};
use weir_storage::context::StorageContext;
use weir_storage::file_cache::FileCache;
use weir_storage::log::{AppendInfo, Log, LogLoad, ReadUpperBound, Shutdown};
use weir_storage::producer_state::decode_snapshot;

use super::producers::Sent;
use super::settings::Settings;
use super::store::Store;
use crate::plain_controller::INDEX;
use crate::planted::Bug;
use crate::scratch;

const LEADER_SETTINGS: LeaderSettings = LeaderSettings { min_insync: 1, max_lag_ms: 30_000 };
const MAX_OPEN_FILES: usize = 16;
const DISK: &str = "the disk answers";

enum Role {
    Idle,
    /// It is elected, and has not begun to lead.
    Elected,
    Leader(Box<LeaderState>),
    Follower(FollowerState),
}

pub(super) struct Replica {
    pub(super) topic: TopicId,
    pub(super) log: Log,
    /// The pointer in its broker's image.
    pub(super) pointer: Option<BucketPointer>,
    pub(super) settings: Settings,
    /// Whether it waits for its start from the bucket.
    pub(super) awaits_start: bool,
    taken: Option<TakenRole>,
    role: Role,
    _dir: TempDir,
}

/// A leader's answer to a fetch.
pub(super) struct Answer {
    pub(super) fetched: FetchedPartition,
    records: Bytes,
    log_end: Offset,
}

impl Replica {
    pub(super) fn new(topic: TopicId, name: &str, settings: Settings, now_ms: i64) -> Self {
        let (dir, name) = (scratch::directory(), TopicPartition::new(name, INDEX));
        let context = StorageContext::new(dir.path(), Arc::new(FileCache::new(MAX_OPEN_FILES)));
        let log = Log::create(dir.path().to_owned(), name, topic, context, settings.log_config(false), now_ms);
        Self { topic, log, pointer: None, settings, awaits_start: false, taken: None, role: Role::Idle, _dir: dir }
    }

    /// The process ends, and the next one opens the log. The checkpoint of the log start may not have been written.
    pub(super) fn reopen(&mut self, shutdown: Shutdown, keeps_start: bool, now_ms: i64) {
        let log = &self.log;
        log.close_handles();
        let how = LogLoad {
            dir: log.dir(),
            topic_partition: log.topic_partition().clone(),
            topic_id: self.topic,
            context: Arc::clone(log.context()),
            config: log.config(),
            recovery_point: Some(log.recovery_point()),
            log_start: if keeps_start { log.log_start_offset() } else { Offset(0) },
            shutdown,
            producer_id_expiration_ms: i64::MAX,
            now_ms,
        };
        self.log = Log::open(how).expect("the log opens");
        // The crash or the recovery may have truncated it.
        note_write(&self.log, now_ms);
        (self.taken, self.role, self.awaits_start) = (None, Role::Idle, false);
    }

    pub(super) fn is_tiered(&self) -> bool {
        self.log.config().local_retention.is_some()
    }

    /// The first offset of the whole log.
    pub(super) fn log_start(&self) -> Offset {
        let local_start = self.log.log_start_offset();
        self.pointer.map_or(local_start, |pointer| pointer.start.offset)
    }

    /// The epoch in which it leads, as far as it knows.
    pub(super) fn leads_in(&self) -> Option<LeaderEpoch> {
        match &self.role {
            Role::Leader(state) => Some(state.leader_epoch()),
            _ => None,
        }
    }

    /// Passes its state to `act` if it leads, and moves the high watermark.
    pub(super) fn with_leader<T>(&mut self, act: impl FnOnce(&mut LeaderState) -> T) -> Option<T> {
        let Role::Leader(state) = &mut self.role else { return None };
        let outcome = act(state);
        self.log.set_high_watermark(state.high_watermark());
        Some(outcome)
    }

    /// Takes its pointer, its settings and its role from the metadata.
    pub(super) fn apply(&mut self, image: &MetadataImage, member: IsrMember, now_ms: i64) {
        self.pointer = image.bucket().pointer(self.topic, INDEX).copied();
        self.log.set_config(self.settings.log_config(image.is_tiered(&self.log.topic_partition().topic)));
        let registration = Arc::clone(image.partition(self.topic, INDEX).expect("a replica's partition"));
        let holder = RoleHolder::new(member, image, false);
        let (taken, change) = match &self.taken {
            Some(taken) => taken.next(Arc::clone(&registration), holder),
            None => {
                let first = TakenRole::new(Arc::clone(&registration), holder);
                let change = first.since_idle();
                (first, change)
            }
        };
        self.taken = Some(taken);
        match change {
            RoleChange::None => {}
            RoleChange::Leads | RoleChange::LeadsOn => self.role = Role::Elected,
            RoleChange::Follows => self.role = Role::Follower(FollowerState::new(&registration)),
            RoleChange::Idles => self.role = Role::Idle,
        }
        if change != RoleChange::None {
            self.compare_with_bucket();
        }
        if matches!(self.role, Role::Elected) && !self.awaits_start {
            let (log_end, high_watermark) = (self.log.log_end_offset(), self.log.high_watermark());
            self.log.assign_epoch_start(registration.leader_epoch, log_end);
            let at_election = LogAtElection { log_end, stored_end: log_end, high_watermark };
            let state = LeaderState::new(member, &registration, at_election, LEADER_SETTINGS, now_ms);
            self.role = Role::Leader(Box::new(state));
        }
        self.with_leader(|state| state.refresh(&registration, image, LEADER_SETTINGS.min_insync, now_ms));
    }

    fn compare_with_bucket(&mut self) {
        let log = &self.log;
        self.awaits_start = self.pointer.is_some_and(|pointer| match self.role {
            Role::Elected if self.settings.has(Bug::LeadWithoutBucket) => false,
            Role::Elected => !log.continues(&tier::uploaded(Some(&pointer))).expect(DISK),
            Role::Follower(_) => tier::skips_uploaded(&pointer, log.log_start_offset()..log.log_end_offset()),
            Role::Leader(_) | Role::Idle => false,
        });
    }

    /// Tries the start from the bucket that it waits for. Returns whether the log has started over.
    pub(super) fn start_from_bucket(&mut self, store: &Store, now_ms: i64) -> bool {
        let Some(pointer) = self.pointer else {
            self.awaits_start = false;
            return false;
        };
        let snapshot = match pointer.end.manifest {
            Some(at) => store.manifest(self.topic, at).ok().filter(|_| !store.is_away).map(|it| it.producers),
            None => Some(Bytes::new()),
        };
        let Some(snapshot) = snapshot else {
            // A follower asks its leader, which may still have the records on disk.
            self.awaits_start = !matches!(self.role, Role::Follower(_));
            return false;
        };
        let has_none = snapshot.is_empty() || self.settings.has(Bug::StartWithoutProducers);
        let producers = if has_none { Vec::new() } else { decode_snapshot(&snapshot).expect("a sound snapshot") };
        self.log.start_at(pointer.end.offset, producers, now_ms).expect(DISK);
        self.compare_with_bucket();
        true
    }

    /// Appends a batch, if it leads.
    pub(super) fn append(&mut self, mut sent: Sent, now_ms: i64) -> Option<AppendInfo> {
        let appended = self.log.append_as_leader(&mut sent.bytes, self.leads_in()?, sent.origin, now_ms);
        let info = appended.expect("a batch that fits its producer");
        note_write(&self.log, now_ms);
        self.with_leader(|state| state.on_append(info.log_end_offset, now_ms));
        Some(info)
    }

    /// The next fetch, if it follows, and the leader that it asks.
    pub(super) fn next_fetch(&self, member: IsrMember, now_ms: i64) -> Option<(BrokerId, FollowerFetch)> {
        let Role::Follower(state) = &self.role else { return None };
        let next = state.next_fetch(now_ms, &FollowerLog(&self.log)).filter(|_| !self.awaits_start)?;
        let fetch = FollowerFetch {
            broker: member.broker,
            broker_epoch: member.broker_epoch,
            current_leader_epoch: next.current_leader_epoch,
            fetch_offset: next.fetch_offset,
            last_fetched_epoch: next.last_fetched_epoch,
            log_start_offset: next.log_start_offset,
            takes_records: next.takes_records,
            sent_after: RollCall::NONE,
        };
        Some((state.leader(), fetch))
    }

    /// Answers a follower's fetch with up to `max_bytes`, if it leads in the follower's epoch.
    pub(super) fn answer(
        &mut self,
        image: &MetadataImage,
        fetch: &FollowerFetch,
        max_bytes: u32,
        now_ms: i64,
    ) -> Option<Answer> {
        self.leads_in().filter(|epoch| *epoch == fetch.current_leader_epoch)?;
        let (local_start, log_start) = (self.log.log_start_offset(), self.log_start());
        let first_epoch = || self.log.epoch_for_offset(local_start).expect(DISK);
        let pointer = self.pointer.filter(|_| !self.settings.has(Bug::IgnoreUploadedEpochs));
        let common = match pointer.map(|it| tier::last_epoch(&it, local_start, first_epoch, fetch.last_fetched_epoch)) {
            None | Some(LastEpoch::OnDisk) => Ok(FollowerLog(&self.log).epoch_end(fetch.last_fetched_epoch)),
            Some(LastEpoch::AfterBucket(end)) => Ok(Some(end)),
            Some(LastEpoch::InBucket) => Err(ErrorCode::OffsetMovedToTieredStorage),
        };
        let candidate = Candidate::of(image, &self.taken.as_ref()?.registration, fetch.broker);
        let has_epoch = |offset| self.log.epoch_for_offset(offset).map(|epoch| epoch.is_some());
        let skips_records = skips_records(fetch, local_start, self.pointer.as_ref(), has_epoch).expect(DISK);
        let outcome = self.with_leader(|state| {
            let must_begin_again = skips_records && !state.vouches_for(fetch);
            state.on_fetch(now_ms, fetch, local_start, common?, must_begin_again, candidate).map_err(|refusal| {
                match refusal {
                    FetchRefusal::OffsetOutOfRange(offset) if (log_start..local_start).contains(&offset) => {
                        ErrorCode::OffsetMovedToTieredStorage
                    }
                    _ => refusal.error_code(),
                }
            })
        })?;
        let mut records = Bytes::new();
        if outcome.as_ref().is_ok_and(|effects| effects.diverging.is_none()) {
            let read = self.log.read(fetch.fetch_offset, max_bytes, ReadUpperBound::LOG_END, true).expect(DISK);
            records = read.slice.map_or(records, |slice| slice.to_bytes().expect(DISK));
        }
        let fetched = FetchedPartition {
            error: outcome.as_ref().err().copied().unwrap_or(ErrorCode::None),
            fetch_offset: fetch.fetch_offset,
            high_watermark: self.log.high_watermark(),
            log_start_offset: log_start,
            diverging: outcome.ok().and_then(|effects| effects.diverging),
            records_bytes: records.len(),
        };
        Some(Answer { fetched, records, log_end: self.log.log_end_offset() })
    }

    /// Applies the leader's answer.
    pub(super) fn on_answer(&mut self, answer: &Answer, now_ms: i64) -> Result<(), String> {
        let (Role::Follower(state), log) = (&mut self.role, &self.log) else { return Ok(()) };
        let restart = match state.on_answer(now_ms, &answer.fetched, &FollowerLog(log)) {
            FollowerStep::Append { high_watermark, log_start_offset } => {
                let append = || log.append_as_follower(&answer.records, state.leader_epoch(), now_ms);
                if let Err(refused) = append() {
                    if log.log_end_offset() <= log_start_offset {
                        log.truncate_fully_and_start_at(log.log_end_offset(), now_ms).expect(DISK);
                    }
                    let start = log.start_that_takes(&refused).ok_or_else(|| format!("cannot follow: {refused}"))?;
                    log.truncate_fully_and_start_at(start, now_ms).expect(DISK);
                    append().expect("a batch at the start of an empty log");
                }
                if !answer.records.is_empty() {
                    note_write(log, now_ms);
                }
                let committed = log.set_high_watermark(high_watermark);
                log.advance_log_start_offset(log_start_offset.min(committed)).expect(DISK);
                return Ok(());
            }
            FollowerStep::StartFromBucket => {
                let is_there =
                    |at| (log.log_start_offset(), log.log_end_offset()) == (at, at) && log.latest_epoch().is_none();
                self.awaits_start = self.pointer.is_some_and(|pointer| !is_there(pointer.end.offset));
                return Ok(());
            }
            FollowerStep::Truncate(truncation) => Restart::TruncateTo(truncation.to),
            FollowerStep::AskForRange => {
                state.restart_at(answer.fetched.log_start_offset, answer.log_end, &FollowerLog(log))
            }
            FollowerStep::Wait { .. } | FollowerStep::Stop | FollowerStep::Ignore => return Ok(()),
        };
        match restart {
            Restart::TruncateTo(to) => {
                log.truncate_to(to, now_ms).expect(DISK);
                note_write(log, now_ms);
            }
            Restart::StartOverAt(at) => log.truncate_fully_and_start_at(at, now_ms).expect(DISK),
            Restart::FetchAgain => return Ok(()),
        }
        self.compare_with_bucket();
        Ok(())
    }
}

/// Gives the segment that was just written to the simulated time, in place of the file system's.
fn note_write(log: &Log, now_ms: i64) {
    let end = log.log_end_offset();
    log.set_arrival(end + -1..end, now_ms);
}
