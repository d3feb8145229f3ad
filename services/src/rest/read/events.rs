//! The records of a partition or a topic as server-sent events.
//!
//! A stream has one fetch in flight to each leader, and begins the next only when the client has room for more. So a slow
//! reader holds one chunk, and one answer of each leader. A partition without a leader delays no other.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use hyper::header::{CACHE_CONTROL, HeaderValue};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use weir_client::{Isolation, OffsetSpec};
use weir_protocol::acl::Operation;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId};

use super::fetch::{self, Fetch, Fetched, Layout};
use super::position::{self, Positions, Start};
use crate::pool::{Lease, Purpose, RETRY_PAUSE};
use crate::rest::formats::EVENT_STREAM;
use crate::rest::page::View;
use crate::rest::topics::Topic;
use crate::rest::{Call, refusals};
use crate::web::{self, Refusal, Response};

/// The most partitions of a stream. Each is in the id of every event.
const MAX_PARTITIONS: usize = 256;
/// The bytes of one fetch, and the size from which a chunk takes no further event.
const FETCH_BYTES: usize = 128 << 10;
const CHUNK_BYTES: usize = 1 << 20;
/// The longest silence. Proxies close connections that seem idle.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// Interval at which an idle stream looks at its login, its right and its leaders.
const TICK: Duration = Duration::from_secs(1);

pub(in crate::rest) async fn answer(call: &Call<'_>) -> Result<Response, Refusal> {
    let events = Events::open(call).await?;
    // The first id lets a reader resume that loses the stream before its first record.
    let opening = events.keep_alive();
    let chunks = stream::unfold(Some(events), |events| async {
        let mut events = events?;
        Some(match events.next_chunk().await {
            Ok(chunk) => (chunk, Some(events)),
            Err(refusal) => (format!("event: error\ndata: {}\n\n", json!(refusal)).into(), None),
        })
    });
    let mut response = web::stream(EVENT_STREAM, stream::iter([opening]).chain(chunks));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Tells nginx to pass each event on at once.
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    Ok(response)
}

struct Events {
    lease: Lease,
    view: View,
    topic_id: TopicId,
    /// The partition, unless the stream reads all.
    only: Option<PartitionIndex>,
    isolation: Isolation,
    positions: Positions,
    fetches: JoinSet<(BrokerId, Result<Fetched, Refusal>)>,
    /// The leaders that have a fetch in flight.
    busy: HashSet<BrokerId>,
    /// The fetches from each leader so far. They rotate its partitions, so that each has its turn at the front.
    turns: HashMap<BrokerId, usize>,
}

impl Events {
    async fn open(call: &Call<'_>) -> Result<Self, Refusal> {
        let (request, only) = (call.request, call.names.partition);
        let (view, isolation) = (View::new(call, call.names.topic)?, super::isolation(request)?);
        let (start, resumed) = (Start::of(request, OffsetSpec::Latest)?, resumed(call)?);
        refusals::authorise(&*view.caller, Operation::Read, &view.topic)?;
        let lease = call.rest.pool.lease(&*view.caller, Purpose::Read).await?;
        let client = lease.client();
        client.invalidate(&view.topic);
        let topic = Topic::find(client, call.names.topic, None).await?;
        let indexes = followed(&topic, only)?;
        let positions = match resumed {
            Some(positions) => positions,
            None => start.resolve(client, &topic, &indexes, isolation).await?,
        };
        positions.keys().try_for_each(|&index| topic.partition(index).map(drop))?;
        let (fetches, busy, turns) = Default::default();
        let events = Self { lease, view, topic_id: topic.id(), only, isolation, positions, fetches, busy, turns };
        events.check_positions(&topic).await.map(|()| events)
    }

    /// Refuses an offset that is gone. Only a status stops a browser from connecting again and again.
    async fn check_positions(&self, topic: &Topic<'_>) -> Result<(), Refusal> {
        let probe = Fetch { isolation: self.isolation, max_bytes: 1, wait: Duration::ZERO };
        for (leader, positions) in by_leader(topic, &self.positions) {
            let fetched = fetch::send(self.lease.client(), leader, probe.request(topic, &positions), &self.view.memory);
            let Ok(Ok(fetched)) = timeout(fetch::MAX_WAIT, fetched).await else { continue };
            for data in &fetched.partitions {
                let offset = self.positions[&PartitionIndex(data.partition_index)];
                fetch::check(data, offset).or_else(|refusal| self.bear(refusal))?;
            }
        }
        Ok(())
    }

    /// A block without data moves the client's last id, and is no event.
    fn keep_alive(&self) -> Bytes {
        format!(": keep-alive\nid: {}\n\n", position::event_id(&self.positions)).into()
    }

    async fn next_chunk(&mut self) -> Result<Bytes, Refusal> {
        let silent_until = Instant::now() + KEEP_ALIVE;
        while Instant::now() < silent_until {
            self.start_fetches().await?;
            let answered = tokio::select! {
                Some(answered) = self.fetches.join_next() => Some(answered),
                () = sleep(TICK) => None,
            };
            if !self.view.caller.is_logged_in() {
                return Err(refusals::logged_out());
            }
            refusals::authorise(&*self.view.caller, Operation::Read, &self.view.topic)?;
            let Some(answered) = answered else { continue };
            let (leader, fetched) = answered.map_err(|_| Refusal::coded(500, "A fetch has failed: connect again"))?;
            self.busy.remove(&leader);
            match fetched {
                Ok(fetched) => {
                    if let Some(chunk) = self.events_of(&fetched).await? {
                        return Ok(chunk);
                    }
                }
                Err(refusal) => self.bear(refusal)?,
            }
        }
        Ok(self.keep_alive())
    }

    async fn start_fetches(&mut self) -> Result<(), Refusal> {
        let client = self.lease.client();
        let topic = Topic::find(client, &self.view.topic, None).await?;
        if topic.id() != self.topic_id {
            return Err(Refusal::coded(410, "The topic was deleted and created again: connect without an event id"));
        }
        let mut indexes = followed(&topic, self.only)?;
        if self.fetches.is_empty() && indexes.iter().all(|index| topic.partitions()[index].leader.is_none()) {
            client.invalidate(topic.name);
        }
        // A partition that was added is read from its beginning.
        indexes.retain(|index| !self.positions.contains_key(index));
        if !indexes.is_empty() {
            self.positions.extend(topic.offsets(client, &indexes, OffsetSpec::Earliest, self.isolation).await?);
        }
        let fetch = Fetch { isolation: self.isolation, max_bytes: FETCH_BYTES, wait: fetch::MAX_WAIT };
        for (leader, mut positions) in by_leader(&topic, &self.positions) {
            if !self.busy.insert(leader) {
                continue;
            }
            let turn = self.turns.entry(leader).or_default();
            *turn = (*turn + 1) % positions.len();
            positions.rotate_left(*turn);
            let (client, request, memory) =
                (client.clone(), fetch.request(&topic, &positions), self.view.memory.clone());
            self.fetches.spawn(async move {
                let fetched = fetch::send(&client, leader, request, &memory).await;
                if !fetched.as_ref().is_ok_and(|it| it.partitions.iter().all(|data| data.error_code == 0)) {
                    sleep(RETRY_PAUSE).await;
                }
                (leader, fetched)
            });
        }
        Ok(())
    }

    async fn events_of(&mut self, fetched: &Fetched) -> Result<Option<Bytes>, Refusal> {
        let mut page = self.view.page(CHUNK_BYTES)?;
        for data in &fetched.partitions {
            let index = PartitionIndex(data.partition_index);
            let offset = self.positions[&index];
            fetch::check(data, offset).or_else(|refusal| self.bear(refusal))?;
            if data.records.as_ref().is_some_and(|records| !records.is_empty()) {
                let (before, after) = position::around(&self.positions, index);
                let next = fetch::fill(&mut page, data, offset, &Layout::Event { before, after }).await?;
                self.positions.insert(index, next);
            }
        }
        Ok((!page.is_empty()).then(|| page.finish()))
    }

    /// Passes a refusal on, unless another leader may end it.
    fn bear(&self, refusal: Refusal) -> Result<(), Refusal> {
        self.lease.client().invalidate(&self.view.topic);
        if refusals::is_transient(&refusal) { Ok(()) } else { Err(refusal) }
    }
}

/// The positions of the last event that the client has seen, if it names one.
fn resumed(call: &Call<'_>) -> Result<Option<Positions>, Refusal> {
    let parameter = call.request.parameter("last_event_id");
    let id = call.request.header("last-event-id").or(parameter.as_deref()).filter(|id| !id.is_empty());
    let is_own = |positions: &Positions| call.names.partition.is_none_or(|only| positions.keys().eq([&only]));
    let refusal = || Refusal::coded(400, "Last-Event-ID is not an id of this stream, such as 0:17");
    id.map(|id| position::parse_event_id(id).filter(is_own).ok_or_else(refusal)).transpose()
}

fn followed(topic: &Topic<'_>, only: Option<PartitionIndex>) -> Result<Vec<PartitionIndex>, Refusal> {
    match only {
        Some(index) => topic.partition(index).map(|_| vec![index]),
        None if topic.partitions().len() <= MAX_PARTITIONS => Ok(topic.partitions().keys().copied().collect()),
        None => {
            Err(Refusal::coded(422, format!("The topic has more than {MAX_PARTITIONS} partitions: stream single ones")))
        }
    }
}

fn by_leader(topic: &Topic<'_>, positions: &Positions) -> HashMap<BrokerId, Vec<(PartitionIndex, i64)>> {
    let mut leaders = HashMap::<_, Vec<_>>::new();
    for (&index, &offset) in positions {
        if let Some(leader) = topic.partitions().get(&index).and_then(|partition| partition.leader) {
            leaders.entry(leader).or_default().push((index, offset));
        }
    }
    leaders
}
