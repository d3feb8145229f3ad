//! The calls of a driver to the brokers, and their answers. They are the JSON bodies of [`PrivateApi::Backup`].

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::timeout;
use weir_broker::durability::tiering::on_disk;
use weir_broker::partition::PartitionKey;
use weir_broker::peers::{Purpose, other_metadata_than};
use weir_private::Message;
use weir_private::numbers::PrivateApi;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

use super::bare::BareCopy;
use super::head::{LogCopy, Saved};
use super::{Backups, requests};

/// Time limit of a step that waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(600);

/// Time limit of any other step, and of a broker's wait for the next one.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(20);

/// A step of one attempt.
#[derive(Debug, Serialize, Deserialize)]
pub struct Call {
    /// That of the broker that is called. No API tells it to clients, so it shows that a node calls.
    pub incarnation_id: u128,
    /// Random.
    pub(super) attempt: u64,
    /// The driver's `bucket.backup.all.topics`.
    #[serde(default)]
    pub(super) all_topics: bool,
    pub(super) step: Step,
}

impl Message for Call {
    const API: PrivateApi = PrivateApi::Backup;
    /// A step lists partitions, so only the limit of a frame applies.
    const MAX_BYTES: usize = usize::MAX;
    type Response = Answer;
}

/// The fields that all calls of an attempt share.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Terms {
    pub(super) attempt: u64,
    pub(super) all_topics: bool,
}

/// The steps, in their order.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Step {
    /// Upload what is waiting.
    Upload,
    /// Keep the pointers still, and wait for the transactions that are ending.
    Prepare,
    /// Hold back markers.
    Hold,
    /// Note the ends of `__consumer_offsets`.
    NoteOffsets,
    /// Note the ends of all other partitions.
    NoteLogs,
    /// Let markers go on, and report the ends.
    Release,
    /// Write copies up to the ends. A broker of the previous release reads `number` and `earlier` instead of `continued`, and as
    /// the driver it sends only those.
    Copy { number: u32, cut_ms: i64, earlier: Vec<(PartitionKey, Vec<BareCopy>)>, continued: Option<Continued> },
    /// The attempt has ended, with the time of its cut or the cause of its failure. May come after any step.
    End(Result<i64, String>),
    /// No step of an attempt: a broker asks the driver for a backup.
    Request { purpose: requests::Purpose, ticket: Option<i64> },
    /// No step of an attempt: a broker that restores a topic asks for the free space.
    FreeSpace,
}

/// The state from which a broker goes on copying.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Continued {
    /// The sweep number of the new objects.
    pub(super) sweep: u32,
    pub(super) copies: Vec<(PartitionKey, LogCopy)>,
}

/// The outcome of a step; an error is a cause in words.
pub type Answer = Result<Done, String>;

/// The result of a step.
#[derive(Debug, Serialize, Deserialize)]
pub enum Done {
    Nothing,
    Released(Report),
    Requested(requests::Progress),
    /// In bytes, for each log directory that takes new replicas.
    FreeSpace(Vec<u64>),
    /// With a failure, the copies only serve the next attempt.
    Copied {
        partitions: Vec<Saved>,
        failure: Option<String>,
    },
}

/// A broker's side of the cut.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The offset of its metadata after it had noted the ends.
    pub(super) applied: Offset,
    /// The partitions of `__transaction_state` whose markers it has held back.
    pub(super) shards: Vec<(PartitionIndex, LeaderEpoch)>,
    pub(super) ends: Vec<End>,
}

/// The end of a partition at its leader.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct End {
    pub(super) key: PartitionKey,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) offset: Offset,
    pub(super) kind: Kind,
}

/// The part of a partition that a backup copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    /// The records after its pointer.
    Tiered,
    /// All records.
    #[serde(rename = "Compacted")]
    Whole,
    /// None.
    Unsaved,
}

impl Backups {
    /// Takes a step on this broker.
    pub async fn answer(&self, call: Call) -> Answer {
        if let Step::Request { purpose, ticket } = call.step {
            return Ok(Done::Requested(self.on_request(purpose, ticket).await));
        }
        if let Step::FreeSpace = call.step {
            return Ok(Done::FreeSpace(self.free_space().await));
        }
        let (answer, answered) = oneshot::channel();
        self.calls.try_send((call, answer)).map_err(|_| "an earlier step has not ended")?;
        answered.await.unwrap_or_else(|_| Err("the attempt was abandoned".to_owned()))
    }

    async fn free_space(&self) -> Vec<u64> {
        let logs = self.logs.clone();
        let mut dirs = on_disk(move || logs.dirs_with(|_| false)).await.unwrap_or_default();
        let image = self.node.image();
        let cordoned = image.broker(self.node.id()).and_then(|broker| broker.cordoned_log_dirs.as_deref());
        dirs.retain(|dir| dir.offline.is_none() && cordoned.is_none_or(|cordoned| !cordoned.contains(&dir.id)));
        dirs.iter().filter_map(|dir| u64::try_from(dir.usable_bytes).ok()).collect()
    }

    /// Has a broker take a step. Gives up as soon as that broker is out of service.
    pub(super) async fn call(&self, broker: BrokerId, Terms { attempt, all_topics }: Terms, step: Step) -> Answer {
        let within = if matches!(step, Step::Upload | Step::Copy { .. }) { STORE_TIMEOUT } else { STEP_TIMEOUT };
        let incarnation_id = self.node.image().broker(broker).map_or(0, |it| it.incarnation_id.as_u128());
        let answer = tokio::select! {
            answer = timeout(within, self.send(broker, Call { incarnation_id, attempt, all_topics, step })) => {
                answer.unwrap_or_else(|_| Err(format!("no answer within {within:?}")))
            }
            () = self.until_out_of_service(broker) => Err("it is out of service".to_owned()),
        };
        answer.map_err(|reason| format!("broker {broker}: {reason}"))
    }

    async fn send(&self, broker: BrokerId, call: Call) -> Answer {
        if broker == self.node.id() {
            return self.answer(call).await;
        }
        let body = serde_json::to_vec(&call).map_err(|error| error.to_string())?;
        let answer =
            self.transactions.peers.ask_private(broker, Purpose::Backup, Call::API, Call::VERSION, &body).await?;
        Call::decode_response(&answer).map_err(|error| format!("its answer cannot be read: {error}"))?
    }

    async fn until_out_of_service(&self, broker: BrokerId) {
        loop {
            let image = self.node.image();
            if image.broker(broker).is_none_or(|it| it.fenced) {
                return;
            }
            other_metadata_than(&self.node.controller, &image).await;
        }
    }
}
