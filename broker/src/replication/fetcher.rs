//! A fetcher: one connection to one leader for one lane, with one fetch session and one request at a time.
//!
//! A fetch confirms that everything below its offset is stored, so the next fetch is built only after the previous
//! answer has been applied, and flushed if a topic asks for that. When a partition is added while a request waits at
//! the leader, the fetcher gives the request up: the answer could be half a second away, which would delay the
//! acknowledgement of the new partition's first record. An answer that has begun to arrive is still applied: otherwise,
//! on a slow link where partitions are added steadily, no answer would ever be complete.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ahash::AHashMap;
use tokio::sync::mpsc;
use tokio::time::Instant;
use weir_client::{ClientError, SerialConnection};
use weir_os::budget::{self, Flow, InFlight, SLICE_BYTES};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicId};
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use weir_protocol::messages::{BrokerId as WireBrokerId, FetchRequest, FetchResponse};

use super::fetchers::Shared;
use super::followed::FollowedPartitions;
use super::lane::Lane;
use super::relayed::{self, RelayedRecords};
use super::session::Session;
use crate::partition::decide::{FollowerState, NO_RECORDS, NextFetch};
use crate::partition::{Partition, PartitionKey};
use crate::peers::Purpose;

/// The first version in which a fetch carries its sender's broker epoch (KIP-903), and topic ids.
const FIRST_VERSION: i16 = 15;
/// Time that a request may continue to wait at the leader after a partition was added.
const GIVE_UP_AFTER: Duration = Duration::from_millis(20);

/// A command to a fetcher.
pub(super) enum Command {
    /// Starts fetching this partition.
    Follow(Arc<Partition>, FollowerState),
    /// Stops fetching it.
    Unfollow(PartitionKey),
}

/// State of one fetcher.
pub(super) struct Fetcher {
    pub(super) leader: BrokerId,
    pub(super) lane: Lane,
    pub(super) shared: Shared,
    commands: mpsc::UnboundedReceiver<Command>,
    pub(super) followed: FollowedPartitions,
    session: Session,
    connection: Option<SerialConnection>,
    /// Used only in the lane of replicas that catch up.
    flow: Arc<Flow>,
    /// Whether the last attempt to fetch failed. Only a change is logged.
    is_failing: bool,
}

/// The broker is stopping.
struct Stopped;

impl Fetcher {
    pub(super) fn new(
        leader: BrokerId,
        lane: Lane,
        shared: Shared,
        commands: mpsc::UnboundedReceiver<Command>,
    ) -> Self {
        Self {
            leader,
            lane,
            shared,
            commands,
            followed: FollowedPartitions::default(),
            session: Session::default(),
            connection: None,
            flow: Arc::default(),
            is_failing: false,
        }
    }

    /// Fetches until the command channel closes.
    pub(super) async fn run(mut self) {
        while self.turn().await.is_ok() {}
    }

    async fn turn(&mut self) -> Result<(), Stopped> {
        while let Ok(command) = self.commands.try_recv() {
            self.apply(command);
        }
        if self.followed.is_empty() {
            self.disconnect();
            let command = self.commands.recv().await.ok_or(Stopped)?;
            self.apply(command);
            return Ok(());
        }
        let positions = self.followed.new_fetch_positions(self.shared.local.now_ms(), &mut self.session);
        if self.followed.session_size() == 0 {
            if !self.followed.has_due() {
                return self.wait_until_due().await;
            }
            // More logs remain to be opened before the next request.
            tokio::task::yield_now().await;
            return Ok(());
        }
        match self.fetch(positions).await? {
            Some(Ok(response)) => self.on_response(response).await,
            Some(Err(error)) => self.on_failure(&error),
            // The request was given up: everything is asked for again.
            None => self.restart_session(),
        }
        Ok(())
    }

    /// Waits until a partition may be fetched again, or a command.
    async fn wait_until_due(&mut self) -> Result<(), Stopped> {
        let wait_ms = self.followed.next_deadline().map(|until_ms| until_ms - self.shared.local.now_ms());
        let wait = Duration::from_millis(wait_ms.unwrap_or(i64::MAX).clamp(1, 3_600_000) as u64);
        match tokio::time::timeout(wait, self.commands.recv()).await {
            Ok(Some(command)) => drop(self.apply(command)),
            Ok(None) => return Err(Stopped),
            Err(_) => {}
        }
        Ok(())
    }

    /// Applies a command. Returns true if there is something new to ask for.
    fn apply(&mut self, command: Command) -> bool {
        match command {
            Command::Follow(partition, state) => {
                self.followed.insert(partition, state, self.lane, &mut self.session);
                true
            }
            Command::Unfollow(key) => {
                self.followed.remove(&key, &mut self.session);
                false
            }
        }
    }

    /// Sends one request and waits for its answer; `None` if the request was given up.
    async fn fetch(
        &mut self,
        positions: Vec<(PartitionKey, NextFetch)>,
    ) -> Result<Option<Result<FetchResponse, ClientError>>, Stopped> {
        let mut connection = match self.connection.take().filter(|connection| !connection.is_session_ending()) {
            Some(connection) => connection,
            None => match self.connect().await? {
                Some(Ok(connection)) => connection,
                Some(Err(error)) => return Ok(Some(Err(error))),
                None => return Ok(None),
            },
        };
        let version = match connection.version_up_to::<FetchRequest>(i16::MAX) {
            Ok(version) => version.max(FIRST_VERSION),
            Err(error) => return Ok(Some(Err(error))),
        };
        let mut request = self.request(positions);
        if let Some(relay) = self.relay() {
            relayed::ask_for_extents(&*relay, &mut request);
        }
        let _in_flight = (self.lane == Lane::CatchingUp).then(|| self.draw_on_budget(&mut request, &mut connection));
        let within = self.shared.settings.max_wait + self.shared.settings.socket_timeout;
        self.shared.metrics.fetches.fetch_add(1, Ordering::Relaxed);
        let arrived_bytes = connection.arrived_bytes();
        let answer = {
            let call = connection.call(&request, version, within);
            tokio::pin!(call);
            let mut give_up: Option<Instant> = None;
            loop {
                tokio::select! {
                    biased;
                    answer = &mut call => break answer,
                    command = self.commands.recv() => {
                        if self.apply(command.ok_or(Stopped)?) && give_up.is_none() {
                            give_up = Some(Instant::now() + GIVE_UP_AFTER);
                        }
                    }
                    () = until(give_up) => match arrived_bytes.load(Ordering::Relaxed) {
                        0 => return Ok(None),
                        _ => give_up = None,
                    }
                }
            }
        };
        if answer.is_ok() {
            self.connection = Some(connection);
        }
        Ok(Some(answer))
    }

    /// Limits the answer to the room for bytes in flight, and has it received in slices. A flow with one request at a time
    /// always has room.
    fn draw_on_budget(&self, request: &mut FetchRequest, connection: &mut SerialConnection) -> InFlight {
        connection.receive_in_slices(SLICE_BYTES, budget::give_way);
        let bytes = self.flow.room_bytes().min(request.max_bytes.max(0) as u64);
        request.max_bytes = bytes as i32;
        self.flow.begin(bytes)
    }

    /// Dials the leader at its current address. Returns `None` if the set of partitions changed meanwhile.
    async fn connect(&mut self) -> Result<Option<Result<SerialConnection, ClientError>>, Stopped> {
        let peers = self.shared.peers.clone();
        let dial = peers.connect(self.leader, Purpose::Fetcher);
        tokio::pin!(dial);
        let mut is_changed = false;
        let dialled = loop {
            tokio::select! {
                biased;
                dialled = &mut dial => break dialled,
                command = self.commands.recv() => {
                    self.apply(command.ok_or(Stopped)?);
                    is_changed = true;
                    if self.followed.is_empty() {
                        return Ok(None);
                    }
                }
            }
        };
        match dialled {
            // The request was built before partitions were added or removed, so it is built again.
            Ok(connection) if is_changed => {
                self.connection = Some(connection);
                Ok(None)
            }
            dialled => Ok(Some(dialled)),
        }
    }

    fn request(&mut self, positions: Vec<(PartitionKey, NextFetch)>) -> FetchRequest {
        let settings = &self.shared.settings;
        let mut topics: AHashMap<TopicId, Vec<FetchPartition>> = AHashMap::new();
        for ((topic, partition), next) in positions {
            let max_bytes = if next.takes_records { settings.max_partition_bytes } else { NO_RECORDS };
            let partition = FetchPartition::default()
                .with_partition(partition.get())
                .with_current_leader_epoch(next.current_leader_epoch.get())
                .with_fetch_offset(next.fetch_offset.get())
                .with_last_fetched_epoch(next.last_fetched_epoch.get())
                .with_log_start_offset(next.log_start_offset.get())
                .with_partition_max_bytes(max_bytes);
            topics.entry(topic).or_default().push(partition);
        }
        let (session_id, epoch, forgotten) = self.session.next_request();
        let mut forgotten_topics: AHashMap<TopicId, Vec<i32>> = AHashMap::new();
        for (topic, partition) in forgotten {
            forgotten_topics.entry(topic).or_default().push(partition.get());
        }
        let topic = |(id, partitions)| FetchTopic::default().with_topic_id(id).with_partitions(partitions);
        let forgotten = |(id, partitions)| ForgottenTopic::default().with_topic_id(id).with_partitions(partitions);
        let replica = ReplicaState::default()
            .with_replica_id(WireBrokerId(self.shared.local.id().get()))
            .with_replica_epoch(self.shared.local.epoch().get());
        FetchRequest::default()
            .with_replica_state(replica)
            .with_max_wait_ms(self.max_wait_ms())
            .with_min_bytes(settings.min_bytes)
            .with_max_bytes(settings.max_response_bytes)
            .with_session_id(session_id)
            .with_session_epoch(epoch)
            .with_topics(topics.into_iter().map(topic).collect())
            .with_forgotten_topics_data(forgotten_topics.into_iter().map(forgotten).collect())
    }

    /// Time that the leader may hold the request: no longer than until another partition is due.
    fn max_wait_ms(&self) -> i32 {
        let mut max_wait_ms = self.shared.settings.max_wait.as_millis() as i64;
        if self.lane == Lane::Relayed {
            // Here even an idle follower leaves the ISR unless it fetches.
            max_wait_ms = max_wait_ms.min((self.shared.settings.max_lag_ms / 4).max(1));
        }
        let deadline = self.followed.next_deadline().map(|until_ms| until_ms - self.shared.local.now_ms());
        match deadline {
            _ if self.followed.has_due() => 0,
            Some(left_ms) => left_ms.clamp(0, max_wait_ms) as i32,
            None => max_wait_ms as i32,
        }
    }

    /// The relay, if this is its lane and it runs.
    fn relay(&self) -> Option<Arc<dyn RelayedRecords>> {
        if self.lane == Lane::Relayed { self.shared.relay.get()?.upgrade() } else { None }
    }

    async fn on_response(&mut self, mut response: FetchResponse) {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            ErrorCode::FetchSessionIdNotFound
            | ErrorCode::InvalidFetchSessionEpoch
            | ErrorCode::FetchSessionTopicIdError => {
                self.session.reset();
                return self.followed.forget_sent_positions();
            }
            code => {
                tracing::warn!(leader = self.leader.get(), ?code, "the leader rejected a fetch");
                self.shared.metrics.fetch_failures.fetch_add(1, Ordering::Relaxed);
                self.session.reset();
                return self.followed.fail_all(self.shared.local.now_ms());
            }
        }
        if std::mem::take(&mut self.is_failing) {
            self.shared.lost_leaders.note_answer(self.leader);
            tracing::info!(leader = self.leader.get(), "fetching again");
        }
        let has_session = self.session.on_answer(response.session_id);
        if let Some(relay) = self.relay() {
            relayed::download(relay, &mut response).await;
        }
        self.apply_response(response).await;
        if !has_session {
            self.followed.forget_sent_positions();
        }
    }

    fn on_failure(&mut self, error: &ClientError) {
        if matches!(error, ClientError::Disconnected { .. } | ClientError::Connect { .. }) {
            self.shared.lost_leaders.note_lost(self.leader, &(self.shared.image)(), Instant::now());
        }
        if !std::mem::replace(&mut self.is_failing, true) {
            tracing::warn!(leader = self.leader.get(), %error, "cannot fetch from the leader; retrying");
        }
        self.shared.metrics.fetch_failures.fetch_add(1, Ordering::Relaxed);
        self.connection = None;
        self.session.reset();
        self.followed.fail_all(self.shared.local.now_ms());
    }

    fn disconnect(&mut self) {
        self.connection = None;
        self.restart_session();
    }

    fn restart_session(&mut self) {
        self.session.reset();
        self.followed.forget_sent_positions();
    }

    /// The connection, if there is one.
    pub(super) fn connection(&mut self) -> Option<&mut SerialConnection> {
        self.connection.as_mut()
    }

    /// Handles the failure of a request other than a fetch: the fetched data cannot be used without its answer.
    pub(super) fn on_list_offsets_failed(&mut self, error: &ClientError) {
        self.on_failure(error);
    }
}

/// Sleeps until `deadline`; forever if there is none.
async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests;
