//! ShareFetch (78): applies a member's acknowledgements, and locks further records for it (KIP-932, KIP-1206, KIP-1222).
//!
//! The ordered stage moves the session on and applies the acknowledgements. The waiting stage takes records as soon as a
//! queue has some, and answers once the acknowledgements are stored. [`crate::queues`] tells the whole flow.

mod answer;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ahash::AHashSet;
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, timeout_at};
use weir_coordinator::share::{Demand, MemberNumber, Refusal};
use weir_private::numbers::DETACHED_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use weir_protocol::share::{OPENING_EPOCH, RECORD_LIMIT_MODE};

use super::share_call::{
    Applied, acknowledgements, check_partition, led_partition, lock_ms, on_wire, refusal, session_id,
};
use crate::api::call::Call;
use crate::metering::quota::ClientAccounts;
use crate::net::{Dispatch, Response};
use crate::partition::PartitionKey;
use crate::partition::purgatory::Wake;
use crate::queues::{Holder, Member, Queue, Room, Step, Taken};
use answer::Outcomes;

/// The most bytes of records in an answer, unless its first batch is larger. They are held in memory.
const MAX_BYTES: usize = 8 << 20;

/// Interval at which a fetch looks again if the bucket or a limit holds it back.
const RECHECK: Duration = Duration::from_millis(100);

/// A request in its waiting stage.
struct Fetch {
    call: Call,
    /// The queues of the session's partitions.
    queues: Vec<Arc<Queue>>,
    /// See [`Step::outdated`].
    outdated: Receiver<()>,
    demand: Demand,
    min_bytes: usize,
    max_bytes: usize,
    deadline: Instant,
    /// The accounts of this request's client id. A later request of the connection may name another.
    accounts: Option<Rc<ClientAccounts>>,
    outcomes: Outcomes,
    /// The member, if the request detaches it.
    detached: Option<MemberNumber>,
}

/// What a fetch does after a look at its queues.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Next {
    Wait,
    Recheck,
    LookAgain,
    Answer,
}

pub(in crate::api) fn handle(call: Call, request: ShareFetchRequest) -> Dispatch {
    call.connection.state.session.has_fetched.set(true);
    let max_wait = Duration::from_millis(request.max_wait_ms.max(0) as u64);
    let step = match begin(&call, &request) {
        Ok(step) => step,
        Err(refusal) => return refuse(call, refusal, max_wait),
    };
    let (member, mut applied) = (step.member, Applied::default());
    for topic in &request.topics {
        for partition in topic.partitions.iter().filter(|it| !it.acknowledgement_batches.is_empty()) {
            let key = (topic.topic_id, PartitionIndex(partition.partition_index));
            let sender = (&*member.group, Holder::Member(member.number));
            applied.add(&call, sender, key, &acknowledgements!(partition), request.is_renew_ack);
        }
    }
    let forgotten = step.forgotten.iter().filter_map(|key| call.node.queues.loaded(&member.group, *key));
    forgotten.for_each(|queue| queue.forget(member.number));
    let mut outcomes = Outcomes::new(lock_ms(&call, &member.group));
    if request.share_session_epoch == OPENING_EPOCH {
        step.partitions.iter().for_each(|key| outcomes.mention(*key));
    }
    let mut queues = Vec::new();
    if request.max_records > 0 && request.max_bytes > 0 {
        queues = open_queues(&call, &member, &step.partitions, &mut outcomes);
        member.rotate(&mut queues);
    } else if !request.is_renew_ack {
        let refused = step.partitions.iter().filter_map(|&key| Some((key, check_partition(&call, key).err()?)));
        refused.for_each(|(key, code)| outcomes.fail(key, code));
    }
    let of_limits = call.max_fetch_bytes().unwrap_or(usize::MAX).min(call.node.fetch_max_bytes).min(MAX_BYTES);
    let max_bytes = (request.max_bytes.max(0) as usize).min(of_limits);
    let is_exact = request.share_acquire_mode == RECORD_LIMIT_MODE;
    let detaches = request.unknown_tagged_fields.contains_key(&DETACHED_TAG);
    if detaches {
        member.detach();
    }
    let fetch = Fetch {
        detached: detaches.then_some(member.number),
        demand: Demand::new(member.number, request.max_records.max(0) as usize, is_exact),
        min_bytes: (request.min_bytes.max(0) as usize).min(max_bytes),
        deadline: Instant::now() + if outcomes.has_failure() { Duration::ZERO } else { max_wait },
        accounts: call.connection.state.accounts.keep(),
        outdated: step.outdated,
        call,
        queues,
        max_bytes,
        outcomes,
    };
    // The member of a session that has just closed releases its records here.
    let member = (!fetch.queues.is_empty()).then_some(member);
    Dispatch::Waiting(Box::pin(fetch.run(member, applied)))
}

/// Checks the request, and moves its session on.
fn begin(call: &Call, request: &ShareFetchRequest) -> Result<Step, Refusal> {
    let id = session_id(call, request.group_id.as_ref(), request.member_id.as_deref())?;
    let invalid = |message| Err(Refusal { code: ErrorCode::InvalidRequest, message });
    if request.is_renew_ack
        && [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms] != [0; 4]
    {
        return invalid("MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0 if IsRenewAck is true.");
    }
    let (epoch, topics) = (request.share_session_epoch, &request.topics);
    if epoch == OPENING_EPOCH
        && topics.iter().flat_map(|it| &it.partitions).any(|it| !it.acknowledgement_batches.is_empty())
    {
        return invalid("The request that opens a share session cannot have acknowledgements.");
    }
    let named =
        topics.iter().flat_map(|topic| topic.partitions.iter().map(|it| (topic.topic_id, it.partition_index.into())));
    let forgotten = request.forgotten_topics_data.iter();
    let forgotten = forgotten.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, (*index).into())));
    call.connection.state.has_share_session.set(true);
    call.node
        .queues
        .sessions
        .on_fetch(id, (epoch, call.connection.id), named.collect(), forgotten.collect())
        .map_err(refusal)
}

fn refuse(call: Call, refusal: Refusal, max_wait: Duration) -> Dispatch {
    let (code, message) = on_wire(Err(refusal));
    let response = ShareFetchResponse::default().with_error_code(code).with_error_message(message);
    if refusal.code != ErrorCode::ShareSessionLimitReached {
        return call.ready(&response);
    }
    // Clients ask again at once.
    call.later(async move |call| {
        call.node.partitions.local().committed().watch([], Some(Instant::now() + max_wait)).wake().await;
        response
    })
}

fn open_queues(call: &Call, member: &Member, keys: &[PartitionKey], outcomes: &mut Outcomes) -> Vec<Arc<Queue>> {
    let open = |key| call.node.queues.open(&member.group, led_partition(call, key)?).map_err(|error| error.code);
    keys.iter().filter_map(|&key| open(key).map_err(|code| outcomes.fail(key, code)).ok()).collect()
}

impl Fetch {
    /// `member` lives for as long as records may be acquired for it.
    async fn run(mut self, member: Option<Arc<Member>>, applied: Applied) -> Response {
        let debt_ms = self.call.fetch_debt_ms(self.accounts.as_deref());
        if member.is_some() && debt_ms.is_none() {
            self.take_or_wait().await;
        }
        drop(member);
        self.outcomes.add_acknowledgements(applied.confirm(&self.call).await);
        let message = self.outcomes.into_response(&self.call).with_throttle_time_ms(debt_ms.unwrap_or(0));
        let response = self.call.reply(&message);
        self.call.charge_fetch(self.accounts.as_deref(), &response);
        response
    }

    async fn take_or_wait(&mut self) {
        let node = self.call.node.clone();
        let mut watch = node.partitions.local().committed().watch_each();
        watch.add(self.queues.iter().map(|queue| queue.partition.key()));
        // A record wakes every member that waits for its partition, and each of them may have thousands of other partitions.
        // The first look is at all of them: a full purgatory watches only some.
        let mut changed: AHashSet<_> = self.queues.iter().map(|queue| queue.partition.key()).collect();
        while matches!(self.outdated.has_changed(), Ok(false)) {
            // After this process was suspended, another broker may lead.
            let presence = node.lifecycle.presence();
            if !presence.is_certain() && timeout_at(self.deadline, presence.until_certain()).await.is_err() {
                return;
            }
            changed.extend(watch.take_notified());
            let next = if self.awaits_min_bytes() { Next::Recheck } else { self.look(&mut changed).await };
            let now = Instant::now();
            match next {
                _ if now >= self.deadline => return,
                Next::Answer => return,
                Next::LookAgain => continue,
                Next::Recheck => watch.set_deadline(self.deadline.min(now + RECHECK)),
                Next::Wait => watch.set_deadline(self.deadline),
            }
            let goes_on = tokio::select! {
                wake = watch.wake() => !matches!(wake, Wake::Closed | Wake::Full),
                _ = self.outdated.changed() => false,
            };
            if !goes_on {
                return;
            }
        }
    }

    fn awaits_min_bytes(&self) -> bool {
        let backlog_bytes = || self.queues.iter().map(|queue| queue.backlog_bytes()).fold(0, usize::saturating_add);
        self.min_bytes > 1 && Instant::now() + RECHECK < self.deadline && backlog_bytes() < self.min_bytes
    }

    /// Takes records from the `changed` partitions. Those that have none until they are notified again leave the set.
    async fn look(&mut self, changed: &mut AHashSet<PartitionKey>) -> Next {
        let (mut next, mut bytes) = (Next::Wait, 0);
        for queue in &mut self.queues {
            if !changed.contains(&queue.partition.key()) {
                continue;
            }
            let (partition, tenancy) = (&queue.partition, self.call.tenancy_in(&queue.partition));
            let of_limit = tenancy.map(|it| it.max_partition_bytes(partition.metered(), std::time::Instant::now()));
            let Ok(of_limit) = of_limit.unwrap_or(Ok(u32::MAX)) else {
                next = next.max(Next::Recheck);
                continue;
            };
            let room =
                Room { bytes: self.max_bytes.saturating_sub(bytes).min(of_limit as usize), is_empty: bytes == 0 };
            let fetched = queue.fetch(&mut self.demand, room).await;
            next = next.max(match fetched {
                Ok(taken) if !taken.acquired.is_empty() => {
                    bytes += taken.size_bytes();
                    let holder = self.detached.map(|member| queue.name_of(member));
                    self.outcomes.add_records(&self.call, partition, Taken { holder, ..taken });
                    Next::Answer
                }
                Ok(Taken { has_more: true, .. }) => Next::LookAgain,
                Ok(Taken { awaits_bucket: true, .. }) => Next::Recheck,
                Ok(_) => {
                    changed.remove(&partition.key());
                    Next::Wait
                }
                Err(error) => match self.call.node.queues.successor(queue) {
                    Some(successor) => {
                        *queue = successor;
                        Next::LookAgain
                    }
                    None => {
                        self.outcomes.fail(partition.key(), error.code);
                        Next::Answer
                    }
                },
            });
            if self.demand.records() == 0 || bytes >= self.max_bytes.max(1) {
                break;
            }
        }
        next
    }
}
