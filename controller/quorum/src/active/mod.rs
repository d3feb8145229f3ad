//! The active controller's loop: it takes the waiting requests, decides them, makes one proposal and answers.
//!
//! Owns the queue of submissions and the order of decisions. One proposal is in flight at a time. Requests that arrive
//! meanwhile wait and share the next one, so a thousand requests cost a handful of fsyncs. Each request of a batch is
//! decided against a working image: the applied image plus the earlier decisions of the batch. Answers go out after
//! commit, apply and publication. That includes requests that changed nothing, because they may have seen what the
//! batch changed. The decisions themselves are made in `decide`.
//!
//! A node that does not lead answers every request with the id of the leader. A node whose log waits for disk space
//! does not count as the leader. A new leader decides nothing before the entry that opens its term is applied, because
//! only then is its image complete. A decision made in one term is never proposed in another. Kafka:
//! `QuorumController`.
//!
//! | file | owns |
//! |---|---|
//! | `term`, `first_records` | when this node may decide, and whether it still leads; the first records of a cluster |
//! | `broker_watch`, `fencing` | liveness of brokers, with a clock and dials; fencing of dead ones |
//! | `rebalance`, `leaderless` | return of leaderships to preferred replicas; elections for partitions without a leader |
//! | `hand_overs` | the calls to brokers that precede a planned change of leader |
//! | `internal_topics` | more replicas for internal topics |
//! | `feature_survey`, `finalizing` | the features that the other controllers support; features that are finalized without a request |
//! | `log_reports`, `mutation_quotas` | soft state of decisions: the logs that brokers report; the use of mutation rates |
//! | `topic_news` | log lines about topics |

pub(super) mod broker_watch;
pub(super) mod feature_survey;
mod fencing;
mod finalizing;
pub(super) mod first_records;
pub(super) mod hand_overs;
mod internal_topics;
mod leaderless;
mod log_reports;
mod mutation_quotas;
mod rebalance;
mod term;
mod topic_news;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use openraft::raft::{ClientWriteResponse, ClientWriteResult};
use tokio::sync::{Mutex, Notify, mpsc, oneshot};
use uuid::Uuid;
use weir_controller::decide::{
    ConfigCatalog, Context, ControllerRequest, ControllerResponse, Defaults, FullLogDirs, MAX_CONFIG_EFFECTS, decide,
    internal_replication_raises, is_on_other_disks,
};
use weir_controller::image::MetadataImage;
use weir_controller::record::{EncodeError, MetadataRecord, encode_change};
use weir_protocol::ids::Offset;
use weir_storage::identity::random_uuid;

use self::broker_watch::BrokerWatch;
use self::feature_survey::FeatureSurvey;
use self::finalizing::{Finalizing, finalize_features};
use self::hand_overs::{Callers, HandOvers};
use self::internal_topics::{InternalTopics, raise_internal_topics};
use self::leaderless::{LeaderlessElections, elect_leaderless};
use self::log_reports::LogReports;
use self::mutation_quotas::{MutationQuotas, Payer};
use self::rebalance::{LeaderRebalance, return_leaderships};
use self::term::LeadingTerm;
use super::config::ControllerConfig;
use super::disk::space::DiskSpace;
use super::failure::SubmitError;
use super::publisher::Publication;
use super::raft::RaftNode;
use super::raft::status::{ended, fail, stopped};
use super::raft::timing::until;
use super::raft::types::{Change, CommittedLeaderId, RaftTypes};

/// Submissions that may wait in the queue; when it is full, the next caller waits.
pub(crate) const MAX_WAITING_SUBMISSIONS: usize = 4_096;

/// Largest number of submissions that share a proposal.
const MAX_SUBMISSIONS_PER_PROPOSAL: usize = 4_096;

/// A batch takes no further request once it has this many records. One request may have more.
const MAX_RECORDS_PER_PROPOSAL: usize = 20_000;

/// Records in each part of a split change.
pub(super) const MAX_RECORDS_PER_PART: usize = 50_000;

/// A request and the channel for its answer.
pub(crate) struct Submission {
    pub(crate) request: ControllerRequest,
    pub(crate) answer: oneshot::Sender<Result<ControllerResponse, SubmitError>>,
}

impl Submission {
    /// Sends the answer. The caller may no longer wait for it; that is no error.
    fn answer(self, result: Result<ControllerResponse, SubmitError>) {
        let _ = self.answer.send(result);
    }
}

/// Input of every decision besides the image; fixed for the life of the process.
struct DecisionContext {
    catalog: Arc<dyn ConfigCatalog>,
    defaults: Defaults,
}

/// Counters of the loop.
#[derive(Debug, Default)]
pub(crate) struct LoopCounters {
    pub(crate) submissions: AtomicU64,
    pub(crate) proposals: AtomicU64,
}

/// State behind the lock that lets one proposal run at a time, be it a decision or a membership change.
#[derive(Debug, Default)]
pub(crate) struct Proposing {
    /// Whether a membership change was given up while its entry may be in the log. Nothing is decided before the log is
    /// applied to its end.
    pub(crate) unsettled: bool,
}

/// Parts that the handle and the thread share from the beginning.
pub(super) struct Intake {
    pub(super) submissions: mpsc::Receiver<Submission>,
    pub(super) counters: Arc<LoopCounters>,
    pub(super) stop: Arc<Notify>,
    pub(super) watch: Option<Arc<BrokerWatch>>,
}

/// The loop of the active controller.
pub(crate) struct ActiveController {
    pub(crate) raft: RaftNode,
    pub(crate) publication: Arc<Publication>,
    context: DecisionContext,
    submissions: mpsc::Receiver<Submission>,
    counters: Arc<LoopCounters>,
    /// Held from a decision to its commit, and during a membership change.
    pub(crate) proposing: Arc<Mutex<Proposing>>,
    /// With peers: how long a majority may be silent before this node no longer counts as the leader.
    quorum_loss: Option<Duration>,
    /// Space on the disk of the metadata log. Nothing is decided while a write waits for it.
    pub(crate) disk_space: Arc<DiskSpace>,
    /// The term in which this node leads, and whether it may decide in it yet.
    term: LeadingTerm,
    /// Tracks which brokers are alive; `None` on a node that never leads others.
    pub(crate) watch: Option<Arc<BrokerWatch>>,
    /// Schedule for returning leaderships to preferred replicas.
    rebalance: LeaderRebalance,
    /// Schedule for finding partitions without a leader.
    leaderless: LeaderlessElections,
    /// Schedule for adding replicas to internal topics.
    internal_topics: InternalTopics,
    /// Schedule for finalizing the automatic features.
    finalizing: Finalizing,
    /// Log reports of brokers on partitions without a leader.
    log_reports: LogReports,
    /// The use of `controller_mutation_rate`.
    mutation_quotas: MutationQuotas,
    /// Log directories without room for clients.
    full_log_dirs: FullLogDirs,
    /// The requests that wait for a hand-over.
    hand_overs: HandOvers,
}

/// Requests decided together.
struct Batch {
    image: MetadataImage,
    records: Vec<MetadataRecord>,
    registers: bool,
    decided: Vec<(Submission, ControllerResponse)>,
}

impl Batch {
    /// Encodes the batch as one change, or as several if it is too large for one and its request is divisible.
    fn changes(&self) -> Result<Vec<Bytes>, EncodeError> {
        let whole = encode_change(&self.records);
        match (&whole, self.decided.as_slice()) {
            (Err(EncodeError::ChangeTooLarge { .. }), [(submission, _)]) if submission.request.is_divisible() => {
                self.records.chunks(MAX_RECORDS_PER_PART).map(encode_change).collect()
            }
            _ => whole.map(|change| vec![change]),
        }
    }
}

impl ActiveController {
    pub(super) fn new(
        config: &ControllerConfig,
        raft: RaftNode,
        publication: Arc<Publication>,
        disk_space: Arc<DiskSpace>,
        intake: Intake,
    ) -> Self {
        let peers = config.peers.as_ref();
        Self {
            raft,
            publication,
            context: DecisionContext { catalog: Arc::clone(&config.catalog), defaults: config.defaults.clone() },
            submissions: intake.submissions,
            counters: intake.counters,
            proposing: Arc::default(),
            quorum_loss: peers.map(|peers| peers.timing.quorum_loss()),
            disk_space,
            term: LeadingTerm::default(),
            watch: intake.watch,
            rebalance: LeaderRebalance::new(peers.and_then(|peers| peers.leader_rebalance_interval)),
            leaderless: LeaderlessElections::default(),
            internal_topics: InternalTopics::default(),
            finalizing: Finalizing::default(),
            log_reports: LogReports::default(),
            mutation_quotas: MutationQuotas::new(config.defaults.mutation_window),
            full_log_dirs: FullLogDirs::default(),
            hand_overs: HandOvers::default(),
        }
    }

    /// Has `survey` ask the other controllers before a feature is finalized, and `callers` the brokers before a planned
    /// change of leader.
    pub(super) fn use_peers(&mut self, survey: FeatureSurvey, callers: Callers) {
        self.hand_overs = HandOvers::with_peers(callers);
        self.finalizing = Finalizing::with_peers(survey);
    }

    /// Serves until `stop` is notified or every handle is dropped, then refuses the submissions that still wait. The
    /// first leader of a cluster without an id gives it the id `configured_cluster_id`, or a random one.
    pub(crate) async fn run(mut self, stop: &Notify, configured_cluster_id: Option<Arc<str>>) {
        let mut waiting = Vec::new();
        let mut roles = self.raft.server_metrics();
        loop {
            let taken = tokio::select! {
                biased;
                () = stop.notified() => break,
                changed = roles.changed(), if self.quorum_loss.is_some() => {
                    if changed.is_err() {
                        // openraft has ended: every request is answered with the reason, until the node stops.
                        self.quorum_loss = None;
                        self.end_leading();
                    } else if roles.borrow_watched().state == ServerState::Leader {
                        tokio::select! {
                            () = stop.notified() => break,
                            () = self.begin_to_lead(configured_cluster_id.as_ref(), self.quorum_loss) => {}
                        }
                    } else {
                        self.end_leading();
                    }
                    continue;
                }
                () = until(self.term.begin_again()) => {
                    tokio::select! {
                        () = stop.notified() => break,
                        () = self.begin_to_lead(configured_cluster_id.as_ref(), Some(Duration::ZERO)) => {}
                    }
                    continue;
                }
                watch = due(self.watch.clone()) => {
                    fencing::fence_due_brokers(&mut self, &watch).await;
                    continue;
                }
                prepared = self.hand_overs.next_prepared() => {
                    hand_overs::elect(&mut self, prepared).await;
                    continue;
                }
                () = until(self.rebalance.due()) => {
                    return_leaderships(&mut self).await;
                    continue;
                }
                () = until(self.leaderless.due()) => {
                    elect_leaderless(&mut self).await;
                    continue;
                }
                () = until(self.internal_topics.due()) => {
                    raise_internal_topics(&mut self).await;
                    continue;
                }
                step = self.finalizing.next_step() => {
                    finalize_features(&mut self, step).await;
                    continue;
                }
                taken = self.submissions.recv_many(&mut waiting, MAX_SUBMISSIONS_PER_PROPOSAL) => taken,
            };
            if taken == 0 {
                break;
            }
            self.counters.submissions.fetch_add(taken as u64, Ordering::Relaxed);
            self.serve(waiting.drain(..).collect()).await;
        }
        self.submissions.close();
        while let Some(submission) = self.submissions.recv().await {
            submission.answer(Err(self.stopped()));
        }
    }

    /// Schedules a round for internal topics if the present brokers allow them more replicas.
    pub(super) fn schedule_internal_topics(&mut self) {
        let wanted = &self.context.defaults.internal_replication;
        if !internal_replication_raises(&self.publication.image(), wanted, usize::MAX).is_empty() {
            self.internal_topics.on_brokers_came(std::time::Instant::now());
        }
    }

    /// Serves the submissions that wait now.
    pub(crate) async fn serve_waiting(&mut self) {
        let mut waiting = VecDeque::new();
        while waiting.len() < MAX_SUBMISSIONS_PER_PROPOSAL
            && let Ok(submission) = self.submissions.try_recv()
        {
            waiting.push_back(submission);
        }
        self.counters.submissions.fetch_add(waiting.len() as u64, Ordering::Relaxed);
        self.serve(waiting).await;
    }

    /// Decides, proposes and answers until `waiting` is empty. A request that needs a hand-over is answered by a later call.
    pub(crate) async fn serve(&mut self, mut waiting: VecDeque<Submission>) {
        // Requests still to be proposed one by one, because together they were too large.
        let mut alone = 0usize;
        while !waiting.is_empty() {
            let proposing = Arc::clone(&self.proposing);
            // No membership change runs while this lock is held.
            let mut proposing = proposing.lock().await;
            if std::mem::take(&mut proposing.unsettled) {
                self.term.close_until_applied();
            }
            let term = match self.deciding_term().await {
                Ok(term) => term,
                Err(error) => {
                    waiting.drain(..).for_each(|submission| submission.answer(Err(error.clone())));
                    return;
                }
            };
            let limit = if alone > 0 { 1 } else { usize::MAX };
            let batch = self.decide(&mut waiting, limit);
            alone = alone.saturating_sub(1);
            if let Err(too_large) = self.commit(batch, term).await {
                alone = too_large.len();
                for submission in too_large.into_iter().rev() {
                    waiting.push_front(submission);
                }
            }
        }
    }

    fn decide(&mut self, waiting: &mut VecDeque<Submission>, limit: usize) -> Batch {
        let image = (*self.publication.image()).clone();
        let mut batch = Batch { image, records: Vec::new(), registers: false, decided: Vec::new() };
        let next_offset = Offset(batch.image.applied().map_or(0, |applied| applied.offset.get() + 1));
        while batch.decided.len() < limit && batch.records.len() < MAX_RECORDS_PER_PROPOSAL {
            let Some(mut submission) = waiting.pop_front() else { break };
            // The offset of a registration's entry is the broker's epoch: two registrations need two entries.
            let registers = matches!(submission.request, ControllerRequest::RegisterBroker(_));
            if registers && batch.registers {
                waiting.push_front(submission);
                break;
            }
            batch.registers |= registers;
            if let (ControllerRequest::RegisterBroker(request), Some(watch)) = (&mut submission.request, &self.watch) {
                let on_other_disks = is_on_other_disks(&batch.image, request);
                request.earlier_session_open = watch.is_earlier_session_open(request, on_other_disks);
            }
            if let ControllerRequest::BrokerHeartbeat(heartbeat) = &submission.request {
                self.full_log_dirs.note(heartbeat);
            }
            if let ControllerRequest::ReportLogs(request) = &mut submission.request {
                self.log_reports.complete(std::time::Instant::now(), &batch.image, request);
            }
            if let ControllerRequest::ElectLeaders(request) = &mut submission.request {
                request.reports = self.log_reports.reports_for(&batch.image, request);
            }
            if let ControllerRequest::UpdateFeatures(request) = &mut submission.request {
                let server = self.raft.server_metrics();
                let server = server.borrow_watched();
                feature_survey::keep_relevant_answers(request, server.membership_config.membership(), server.id);
            }
            let payer = self.mutation_quotas.allow(&batch.image, &mut submission.request);
            self.decide_one(&mut batch, submission, payer, next_offset);
        }
        batch
    }

    fn decide_one(&mut self, batch: &mut Batch, submission: Submission, payer: Option<Payer>, next_offset: Offset) {
        let mut fresh = random_uuid;
        let mut context = Context {
            next_offset,
            seed: Uuid::new_v4().as_u64_pair().0,
            fresh_topic_id: &mut fresh,
            catalog: &*self.context.catalog,
            defaults: &self.context.defaults,
            full_log_dirs: &self.full_log_dirs,
        };
        let mut decision = decide(&batch.image, &submission.request, &mut context);
        if let Some(payer) = payer {
            payer.pay(&mut decision.response);
        }
        let Some((submission, decision)) = self.hand_overs.admit(&batch.image, submission, decision) else { return };
        let mut image = batch.image.clone();
        for record in &decision.records {
            if let Err(error) = image.apply(record) {
                let request = submission.request.name();
                tracing::error!(%request, ?record, %error, "the controller decided on a record that it cannot apply");
                return submission.answer(Err(SubmitError::Undecidable(error.to_string())));
            }
        }
        batch.image = image;
        batch.records.extend(decision.records);
        batch.decided.push((submission, decision.response));
    }

    /// Proposes a batch and answers it. Returns the submissions if they are too large for one change together.
    async fn commit(&mut self, batch: Batch, term: u64) -> Result<(), Vec<Submission>> {
        if batch.records.is_empty() {
            match self.confirm_leadership().await {
                Ok(()) => self.answer(batch),
                Err(error) => answer_all(batch.decided, |_| Err(error.clone())),
            }
            return Ok(());
        }
        let changes = match batch.changes() {
            Ok(changes) => changes,
            Err(_) if batch.decided.len() > 1 => {
                return Err(batch.decided.into_iter().map(|(submission, _)| submission).collect());
            }
            Err(error) => {
                answer_all(batch.decided, |_| Err(SubmitError::TooLarge(error.to_string())));
                return Ok(());
            }
        };
        let in_parts = changes.len() > 1;
        let written = tokio::select! {
            written = self.write_all(changes, term) => written,
            () = self.until_stuck() => Err(SubmitError::NotController { leader: None }),
        };
        match written {
            Ok(()) => {
                if batch.records.iter().any(fencing::is_of_brokers) {
                    self.schedule_internal_topics();
                }
                self.finalizing.on_committed(std::time::Instant::now(), &batch.records);
                if batch.records.len() > MAX_CONFIG_EFFECTS {
                    self.leaderless.schedule_round(std::time::Instant::now());
                }
                self.answer(batch);
            }
            Err(error) => {
                // The entry may be in the log after all. Its fate is settled before the next decision.
                self.term.close_until_applied();
                if in_parts {
                    self.leaderless.schedule_round(std::time::Instant::now());
                }
                answer_all(batch.decided, |_| Err(error.clone()));
            }
        }
        Ok(())
    }

    /// Answers a batch whose decisions hold, after the broker watch and the log have heard of them.
    fn answer(&self, batch: Batch) {
        if let Some(watch) = &self.watch {
            let decided = batch.decided.iter().map(|(submission, response)| (&submission.request, response));
            fencing::notify_watch(watch, &self.publication.image(), &batch.records, decided);
        }
        batch
            .decided
            .iter()
            .for_each(|(submission, response)| topic_news::log_topic_changes(&submission.request, response));
        answer_all(batch.decided, Ok);
    }

    /// Commits and applies `changes` one after the other.
    async fn write_all(&self, changes: Vec<Bytes>, term: u64) -> Result<(), SubmitError> {
        assert!(self.proposing.try_lock().is_err(), "a proposal excludes changes of the membership");
        for change in changes {
            self.counters.proposals.fetch_add(1, Ordering::Relaxed);
            self.write(change, term).await?;
        }
        Ok(())
    }

    /// Commits and applies a change in the term it was decided in, or not at all.
    async fn write(&self, change: Bytes, term: u64) -> Result<(), SubmitError> {
        let (responder, written) = ProgressResponder::<RaftTypes, ClientWriteResult<RaftTypes>>::complete_only();
        let write = self.raft.write(Change(change)).with_leader(CommittedLeaderId::new(term)).responder(responder);
        if let Err(fatal) = write.await {
            fail(&self.publication, &fatal);
            return Err(self.stopped());
        }
        match written.await {
            Ok(Ok(ClientWriteResponse { log_id, .. })) => {
                assert_eq!(log_id.committed_leader_id().term, term, "a decision is committed in its own term");
                let published = self.publication.image().applied().map(|applied| applied.offset.get().cast_unsigned());
                assert!(published >= Some(log_id.index()), "entry {log_id} is published before it is answered");
                Ok(())
            }
            Ok(Err(ClientWriteError::ForwardToLeader(forward) | ClientWriteError::LogEntryDiscarded(forward))) => {
                Err(SubmitError::NotController { leader: forward.leader_id })
            }
            Ok(Err(other)) => Err(SubmitError::Undecidable(other.to_string())),
            Err(_) => Err(ended(&self.raft, &self.publication)),
        }
    }

    fn stopped(&self) -> SubmitError {
        stopped(&self.publication)
    }
}

/// Returns once the broker watch has something to do; never without a watch.
async fn due(watch: Option<Arc<BrokerWatch>>) -> Arc<BrokerWatch> {
    match watch {
        Some(watch) => {
            watch.until_due().await;
            watch
        }
        None => std::future::pending().await,
    }
}

fn answer_all(
    decided: Vec<(Submission, ControllerResponse)>,
    mut result: impl FnMut(ControllerResponse) -> Result<ControllerResponse, SubmitError>,
) {
    for (submission, response) in decided {
        let result = result(response);
        submission.answer(result);
    }
}
