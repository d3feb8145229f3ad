//! A fetcher: one connection to one broker of the source, with one fetch session and one request at a time.
//!
//! It fetches as a consumer that reads uncommitted records, and so gets every batch up to the source's high watermark. It
//! has a thread of its own, because an append may wait for a disk.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ahash::AHashMap;
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use weir_broker::partition::Reader;
use weir_broker::partition::decide::EpochEnd;
use weir_broker::partition::fetch_session::INITIAL_EPOCH;
use weir_broker::process::runtime_thread::RuntimeThread;
use weir_broker::replication::Session;
use weir_client::{Address, ClientError, Isolation, SerialConnection};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::metadata_request::MetadataRequestTopic;
use weir_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use weir_protocol::messages::{FetchRequest, FetchResponse, MetadataRequest, OffsetForLeaderEpochRequest, Request};

use super::cursor::Cursor;
use super::decide::{CopyPosition, SourceLog};
use super::difference::{Comparison, Failure};
use super::{Copier, Copy, Halt};
use crate::link::source::{
    EARLIEST, LATEST, Offsets, SourceClient, checked, explain, offsets_in, offsets_request, topic_name,
};

/// The first version of Fetch that names topics by id (Kafka 3.1).
const FIRST_WITH_TOPIC_IDS: i16 = 13;
const MAX_WAIT: Duration = Duration::from_millis(500);
/// The wait after an answer that lacked records. Kafka 3.6 and 3.7 give a read of tiered storage up when the wait ends.
const STARVED_WAIT: Duration = Duration::from_secs(5);
/// The time that an answer may take beyond that. A link may be slow.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const MAX_ANSWER_BYTES: i32 = 8 << 20;
pub(super) const MAX_PARTITION_BYTES: i32 = 2 << 20;
/// The copy runs ahead of the followers here by at most twice this, so that they stay in sync.
const WINDOW_BYTES: usize = 8 << 20;
/// The longest wait for them. One that takes longer leaves the ISR.
const WINDOW_PATIENCE: Duration = Duration::from_secs(5);
/// After so long without a fetch, a topic that is fetched by name may be another one.
const NAME_TRUSTED_FOR: Duration = Duration::from_secs(1);
/// The pause after an answer that came at once and without records, which would otherwise be repeated without end.
const EMPTY_ANSWER_PAUSE: Duration = Duration::from_millis(5);

/// A partition, and the epoch of its leader at the source.
#[derive(Clone, Debug)]
pub(super) struct Route {
    pub(super) copy: Arc<Copy>,
    pub(super) source_epoch: LeaderEpoch,
}

impl PartialEq for Route {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.copy, &other.copy) && self.source_epoch == other.source_epoch
    }
}

/// A running fetcher. Dropping it ends the fetcher, and does not wait for that.
pub(super) struct FetcherHandle {
    routes: watch::Sender<Vec<Route>>,
    thread: Option<RuntimeThread>,
}

impl FetcherHandle {
    /// The routes of one topic stand together.
    pub(super) fn start(
        copier: Arc<Copier>,
        source: SourceClient,
        address: Address,
        routes: Vec<Route>,
    ) -> io::Result<Self> {
        let thread = RuntimeThread::spawn("weir-link-fetch")?;
        let (routes, mut receiver) = watch::channel(routes);
        receiver.mark_changed();
        let (cursors, places, windows) = Default::default();
        let (session, answered) = (Session::default(), Instant::now());
        let fetcher =
            Fetcher { copier, source, address, cursors, places, session, windows, answered, is_starved: false };
        thread.handle().spawn(fetcher.run(receiver));
        Ok(Self { routes, thread: Some(thread) })
    }

    pub(super) fn set_routes(&self, routes: Vec<Route>) {
        self.routes.send_if_modified(|present| std::mem::replace(present, routes) != *present);
    }
}

impl Drop for FetcherHandle {
    fn drop(&mut self) {
        self.thread.take().into_iter().for_each(RuntimeThread::abandon);
    }
}

struct Fetcher {
    copier: Arc<Copier>,
    source: SourceClient,
    address: Address,
    cursors: Vec<Cursor>,
    places: Places,
    session: Session,
    /// The appends whose replication is awaited next, and those since.
    windows: [Window; 2],
    /// The time of the last answer.
    answered: Instant,
    /// Whether that had no records, although the source has some.
    is_starved: bool,
}

/// The place of each partition among the cursors, by the topic's name and by its id at the source.
#[derive(Default)]
struct Places {
    by_name: AHashMap<Arc<str>, AHashMap<i32, usize>>,
    names: AHashMap<TopicId, Arc<str>>,
    /// The cursor with which a request begins. Without a session, the source serves the first ones first.
    first: usize,
}

#[derive(Default)]
struct Window {
    bytes: usize,
    /// By the addresses of the copies.
    ends: AHashMap<usize, (Arc<Copy>, Offset)>,
}

impl Fetcher {
    async fn run(mut self, mut routes: watch::Receiver<Vec<Route>>) {
        let mut connection = None;
        loop {
            match routes.has_changed() {
                Ok(true) => self.set_routes(routes.borrow_and_update().clone()),
                Ok(false) => {}
                Err(_) => return,
            }
            let next_due =
                self.cursors.iter().map(|cursor| cursor.due).min().unwrap_or(Some(Instant::now() + MAX_WAIT));
            let pause = next_due.map_or_else(|| self.copier.throttle.delay(), |due| due - Instant::now());
            if !pause.is_zero() {
                sleep(pause.min(MAX_WAIT / 5)).await;
            } else if let Err(cause) = self.turn(&mut connection).await {
                self.cursors.iter_mut().for_each(|cursor| cursor.halt(Halt::Source(cause.clone())));
                self.session.reset();
                self.copier.doubts_leaders.notify_one();
            }
        }
    }

    fn set_routes(&mut self, routes: Vec<Route>) {
        let earlier = std::mem::take(&mut self.cursors).into_iter();
        let mut earlier: AHashMap<_, _> = earlier.map(|it| ((Arc::as_ptr(&it.copy), it.source_epoch), it)).collect();
        self.places = Places::default();
        for (place, route) in routes.into_iter().enumerate() {
            let (partition, places) = (&route.copy.partition, &mut self.places);
            places.by_name.entry(partition.topic().name.clone()).or_default().insert(partition.index().get(), place);
            places.names.insert(route.copy.source_topic_id, partition.topic().name.clone());
            let kept = earlier.remove(&(Arc::as_ptr(&route.copy), route.source_epoch));
            self.cursors.push(kept.unwrap_or_else(|| Cursor::new(route)));
        }
        self.session.reset();
    }

    /// Compares the partitions that are due, and fetches once. After an error there is no connection.
    async fn turn(&mut self, kept: &mut Option<SerialConnection>) -> Result<(), String> {
        let failed = |error: ClientError| explain(&error);
        let mut connection = match kept.take().filter(|connection| !connection.is_session_ending()) {
            Some(connection) => connection,
            None => {
                self.doubt_all();
                SerialConnection::connect(self.address.clone(), self.source.client.config()).await.map_err(failed)?
            }
        };
        let version = connection.version_up_to::<FetchRequest>(i16::MAX).map_err(failed)?;
        if version < FIRST_WITH_TOPIC_IDS && self.answered.elapsed() > NAME_TRUSTED_FOR {
            self.doubt_all();
        }
        self.compare_due(&mut connection).await?;
        if self.cursors.iter().any(|cursor| cursor.due.is_none()) {
            let (request, sent) = (self.request(version), Instant::now());
            let response = connection.call(&request, version, MAX_WAIT + FETCH_TIMEOUT).await.map_err(failed)?;
            self.answered = Instant::now();
            self.on_response(&response, sent).await?;
        }
        *kept = Some(connection);
        Ok(())
    }

    fn doubt_all(&mut self) {
        self.cursors.iter_mut().for_each(Cursor::doubt);
        self.session.reset();
    }

    /// Asks the source for the topic's id, the extent of its log and the end of the copy's last epoch.
    async fn compare_due(&mut self, connection: &mut SerialConnection) -> Result<(), String> {
        let links = self.copier.links.clone();
        let tiering = links.parts.tiering.as_ref();
        let now = Instant::now();
        let is_cut =
            |cursor: &&mut Cursor| cursor.due.is_some_and(|at| at <= now) && cursor.copy.progress.lock().is_cut;
        let copier = &*self.copier;
        let cut = Vec::from_iter(self.cursors.iter_mut().filter(is_cut));
        join_all(cut.into_iter().map(|cursor| cursor.end_epoch(copier))).await;
        let mut due = Vec::new();
        for (place, cursor) in self.cursors.iter_mut().enumerate().filter(|(_, it)| it.due.is_some_and(|at| at <= now))
        {
            match cursor.position(tiering) {
                Ok(position) => {
                    due.push((place, cursor.copy.partition.topic_partition(), cursor.source_epoch, position))
                }
                Err(error) => cursor.halt(error.into()),
            }
        }
        if due.is_empty() {
            return Ok(());
        }
        let asked: Vec<_> = due.iter().map(|(_, it, epoch, _)| (&*it.topic, it.partition, *epoch)).collect();
        let mut offsets = async |at| -> Result<Offsets, String> {
            Ok(offsets_in(&ask(connection, &offsets_request(&asked, at, Isolation::ReadUncommitted)).await?).collect())
        };
        let (starts, ends) = (offsets(EARLIEST).await?, offsets(LATEST).await?);
        let epoch_ends = epoch_ends(connection, &due).await?;
        // Last, so that the other answers are about these topics.
        let ids = self.topic_ids(connection, &asked).await?;
        let mut logs = Vec::new();
        for (place, name, _, position) in &due {
            let cursor = &mut self.cursors[*place];
            let id = ids.get(&name.topic).filter(|id| **id == cursor.copy.source_topic_id);
            let source = || {
                let (start, end) = (answer(&starts, name)?, answer(&ends, name)?);
                id.ok_or(ErrorCode::UnknownTopicId)?;
                let epoch_end = (position.epoch != LeaderEpoch::NONE).then(|| answer(&epoch_ends, name)).transpose()?;
                Ok(SourceLog { start, end, epoch_end })
            };
            match source() {
                Ok(source) => logs.push((*place, *position, source)),
                Err(code) => self.halt(*place, Halt::of_code(code)),
            }
        }
        self.resume(Comparison { connection, tiering }, logs).await?;
        self.answered = Instant::now();
        Ok(())
    }

    /// Lets the cursors at these places fetch whose copies continue the source's logs.
    async fn resume(
        &mut self,
        mut comparison: Comparison<'_>,
        logs: Vec<(usize, CopyPosition, SourceLog)>,
    ) -> Result<(), String> {
        let mut places = Vec::new();
        let mut last_offsets = Vec::new();
        for &(place, position, source) in &logs {
            if self.cursors[place].needs_last_batch(position, source) {
                places.push(place);
                last_offsets.push((&self.cursors[place], position.end + -1));
            }
        }
        let different = comparison.different_batches(&last_offsets).await?;
        let different: AHashMap<_, _> = places.into_iter().zip(different).collect();
        for (place, position, source) in logs {
            let cursor = &mut self.cursors[place];
            match cursor.drop_drill(&mut comparison, position, source).await {
                Ok(false) => {}
                // It stays due.
                Ok(true) => continue,
                Err(Failure::Partition(halt)) => {
                    self.halt(place, halt);
                    continue;
                }
                Err(Failure::Connection(cause)) => return Err(cause),
            }
            if let Err(halt) =
                cursor.hold_after_step_back(cursor.situation(position, source), &self.copier.links.parts.node).await
            {
                cursor.halt(halt);
                continue;
            }
            let has_other_last_batch = different.get(&place).is_some_and(Option::is_some);
            let resumed = match cursor.first_difference(&mut comparison, (position, source), has_other_last_batch).await
            {
                Ok(difference) => cursor.resume(cursor.situation(position, source), difference),
                Err(Failure::Partition(halt)) => Err(halt),
                Err(Failure::Connection(cause)) => return Err(cause),
            };
            if let Err(halt) = resumed {
                self.halt(place, halt);
            }
        }
        Ok(())
    }

    fn halt(&mut self, place: usize, halt: Halt) {
        if matches!(halt, Halt::Source(_)) {
            self.copier.doubts_leaders.notify_one();
        }
        self.cursors[place].halt(halt);
    }

    async fn topic_ids(
        &self,
        connection: &mut SerialConnection,
        asked: &[(&str, PartitionIndex, LeaderEpoch)],
    ) -> Result<AHashMap<Arc<str>, TopicId>, String> {
        let topics = asked.chunk_by(|one, next| one.0 == next.0);
        let topics =
            topics.map(|partitions| MetadataRequestTopic::default().with_name(Some(topic_name(partitions[0].0))));
        let request =
            MetadataRequest::default().with_topics(Some(topics.collect())).with_allow_auto_topic_creation(false);
        let response = ask(connection, &request).await?;
        self.source.check_cluster(response.cluster_id.as_deref())?;
        Ok(response.topics.iter().filter_map(|it| Some((it.name.as_ref()?.as_str().into(), it.topic_id))).collect())
    }

    fn request(&mut self, version: i16) -> FetchRequest {
        let (session_id, epoch, _) = self.session.next_request();
        let (max_bytes, mut topics) = (self.copier.throttle.max_bytes(MAX_ANSWER_BYTES), Vec::<(_, FetchTopic)>::new());
        let first = self.places.first % self.cursors.len();
        let (earlier, later) = self.cursors.split_at_mut(first);
        for cursor in later.iter_mut().chain(earlier) {
            let Some(offset) = cursor.offset_to_send(epoch == INITIAL_EPOCH) else { continue };
            let (copy, topic) = (&cursor.copy, cursor.copy.partition.topic());
            let partition = FetchPartition::default()
                .with_partition(copy.partition.index().get())
                .with_current_leader_epoch(cursor.source_epoch.get())
                .with_fetch_offset(offset.get())
                .with_partition_max_bytes(MAX_PARTITION_BYTES);
            match topics.last_mut() {
                Some((id, last)) if *id == topic.id => last.partitions.push(partition),
                _ => {
                    let named = if version < FIRST_WITH_TOPIC_IDS {
                        FetchTopic::default().with_topic(topic_name(&topic.name))
                    } else {
                        FetchTopic::default().with_topic_id(copy.source_topic_id)
                    };
                    topics.push((topic.id, named.with_partitions(vec![partition])));
                }
            }
        }
        let next_due = self.cursors.iter().filter_map(|cursor| cursor.due).min();
        let max_wait = next_due.map_or(MAX_WAIT, |due| (due - Instant::now()).min(MAX_WAIT));
        let max_wait = if self.is_starved { STARVED_WAIT } else { max_wait };
        FetchRequest::default()
            .with_max_wait_ms(max_wait.as_millis() as i32)
            .with_min_bytes(1)
            .with_max_bytes(max_bytes)
            .with_session_id(session_id)
            .with_session_epoch(epoch)
            .with_topics(topics.into_iter().map(|(_, topic)| topic).collect())
    }

    async fn on_response(&mut self, response: &FetchResponse, sent: Instant) -> Result<(), String> {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None if !self.copier.is_paused() => drop(self.session.on_answer(response.session_id)),
            ErrorCode::None | ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch => {
                self.session.reset();
                sleep(EMPTY_ANSWER_PAUSE).await;
                return Ok(());
            }
            code => return Err(format!("it answers {code}")),
        }
        let (copier, mut bytes) = (self.copier.clone(), 0);
        let tiering = copier.links.parts.tiering.as_deref();
        for topic in &response.responses {
            let name = self.places.names.get(&topic.topic_id).filter(|_| topic.topic.is_empty());
            let Some(places) = self.places.by_name.get(name.map_or(topic.topic.as_str(), |name| name)) else {
                continue;
            };
            for (answer, &place) in
                topic.partitions.iter().filter_map(|it| Some((it, places.get(&it.partition_index)?)))
            {
                let cursor = &mut self.cursors[place];
                match cursor.apply(answer, tiering).await {
                    Ok(0) => {}
                    Ok(appended) => {
                        (bytes, self.places.first) = (bytes + appended, place + 1);
                        self.windows[1].add(&cursor.copy, appended);
                    }
                    Err(halt) => {
                        if matches!(halt, Halt::Source(_)) {
                            copier.doubts_leaders.notify_one();
                        }
                        cursor.halt(halt);
                        // The next session lacks the partition.
                        self.session.reset();
                    }
                }
            }
        }
        let is_empty = bytes == 0 && response.throttle_time_ms <= 0;
        self.is_starved = is_empty && self.cursors.iter().filter(|cursor| cursor.note_empty_answer()).count() > 0;
        copier.copied_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        copier.throttle.charge(bytes, sent);
        let is_held = copier.links.image().deletion_hold(now_ms()).is_some();
        for cursor in self.cursors.iter_mut().filter(|cursor| cursor.has_pending_start()) {
            // After a failure, the next answer tries again.
            let _ = cursor.follow_start(copier.links.parts.tiering.as_ref(), is_held).await;
        }
        if self.windows[1].bytes >= WINDOW_BYTES {
            self.windows.swap(0, 1);
            std::mem::take(&mut self.windows[1]).until_replicated().await;
        }
        // The source's quota for this client (KIP-219).
        let throttled = Duration::from_millis(response.throttle_time_ms.max(0) as u64).min(FETCH_TIMEOUT);
        let not_before = (self.answered + throttled).max(if bytes == 0 { sent + EMPTY_ANSWER_PAUSE } else { sent });
        if not_before > Instant::now() {
            sleep_until(not_before).await;
        }
        Ok(())
    }
}

impl Window {
    fn add(&mut self, copy: &Arc<Copy>, bytes: usize) {
        self.bytes += bytes;
        if let Ok(end) = copy.partition.known_end(Reader::Follower) {
            self.ends.insert(Arc::as_ptr(copy).addr(), (copy.clone(), end));
        }
    }

    async fn until_replicated(self) {
        let deadline = Instant::now() + WINDOW_PATIENCE;
        for (copy, end) in self.ends.into_values() {
            // The partition's next append meets the same failure, and reports it.
            let _ = copy.partition.until(Some(deadline), || copy.partition.is_committed(end, copy.leader_epoch)).await;
            copy.partition.until_below_unflushed_limit().await;
        }
    }
}

/// Sends a request at the newest version.
pub(super) async fn ask<R: Request>(connection: &mut SerialConnection, request: &R) -> Result<R::Response, String> {
    let version = connection.version_up_to::<R>(i16::MAX).map_err(|error| explain(&error))?;
    connection.call(request, version, FETCH_TIMEOUT).await.map_err(|error| explain(&error))
}

pub(super) fn answer<T: std::marker::Copy>(
    answers: &AHashMap<TopicPartition, Result<T, ErrorCode>>,
    partition: &TopicPartition,
) -> Result<T, ErrorCode> {
    answers.get(partition).copied().unwrap_or(Err(ErrorCode::UnknownTopicOrPartition))
}

/// The source's end of each copy's last epoch.
pub(super) async fn epoch_ends(
    connection: &mut SerialConnection,
    due: &[(usize, TopicPartition, LeaderEpoch, CopyPosition)],
) -> Result<AHashMap<TopicPartition, Result<EpochEnd, ErrorCode>>, String> {
    let topics = due.chunk_by(|one, next| one.1.topic == next.1.topic).map(|partitions| {
        let asked = partitions.iter().filter(|(.., position)| position.epoch != LeaderEpoch::NONE);
        let asked = asked.map(|(_, name, source_epoch, position)| {
            let asked = OffsetForLeaderPartition::default().with_partition(name.partition.get());
            asked.with_current_leader_epoch(source_epoch.get()).with_leader_epoch(position.epoch.get())
        });
        OffsetForLeaderTopic::default().with_topic(topic_name(&partitions[0].1.topic)).with_partitions(asked.collect())
    });
    let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(topics.collect());
    let response = ask(connection, &request).await?;
    let ends = response.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| {
            let end = EpochEnd { epoch: LeaderEpoch(it.leader_epoch.max(-1)), end_offset: Offset(it.end_offset) };
            (TopicPartition::new(topic.topic.as_str(), it.partition), checked(it.error_code).map(|()| end))
        })
    });
    Ok(ends.collect())
}
