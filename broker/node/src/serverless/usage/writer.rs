//! Writes a broker's usage to `__weir_usage`, on the thread `weir-usage`.
//!
//! It wakes at each multiple of `serverless.usage.interval.ms` on the wall clock. A batch is repeated until it is
//! acknowledged. Meanwhile the open interval grows, so nothing piles up and nothing is dropped. The last interval is
//! written when clients are served no more; what the topic does not take then waits in a file for the next start.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use uuid::Uuid;
use weir_broker::broker::Broker;
use weir_broker::metering::limits::Limits;
use weir_broker::process::runtime_thread::RuntimeThread;
use weir_client::{Client, ClientError, Producer, ProducerConfig, TaggedFields};
use weir_config::key;
use weir_private::numbers::LEADER_INCARNATION_TAG;
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::ordered::Ordered;
use weir_protocol::own_topics::USAGE_TOPIC;

use super::unsent::Unsent;

/// The file of unsent records, in the first log directory.
const UNSENT_FILE: &str = "unsent-usage";
/// Pause before the first repetition of a batch. It doubles up to the interval.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// Failed attempts in a row after which the log says so.
const ATTEMPTS_BEFORE_WARNING: u32 = 8;
/// Time for which a broker that stops tries to write.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for which it waits for that and for the file, whose disk may not answer.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The thread, as the server sees it.
pub(crate) struct UsageWriter {
    thread: RuntimeThread,
    stop: oneshot::Sender<()>,
    /// Is closed when the task has ended.
    ended: mpsc::Receiver<()>,
}

impl UsageWriter {
    /// Starts the thread, in serverless mode. `client` acts as the node itself.
    pub(crate) fn start(broker: &Arc<Broker>, client: Client, log_dirs: &[PathBuf]) -> io::Result<Option<Self>> {
        let Some((limits, dir)) = broker.administration.quotas.limits.clone().zip(log_dirs.first()) else {
            return Ok(None);
        };
        let unsent = Unsent::new(broker.id().get(), Uuid::new_v4());
        let task = Task {
            broker: broker.clone(),
            limits,
            producer: producer(broker.clone(), client),
            unsent,
            file: dir.join(UNSENT_FILE),
            has_file: false,
        };
        let thread = RuntimeThread::spawn("weir-usage")?;
        let ((stop, stopped), (running, ended)) = (oneshot::channel(), mpsc::channel());
        thread.handle().spawn(async move {
            task.run(stopped).await;
            drop(running);
        });
        Ok(Some(Self { thread, stop, ended }))
    }

    /// Writes the last interval, and ends the thread.
    pub(crate) fn finish(self) {
        drop(self.stop);
        if self.ended.recv_timeout(STOP_TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout) {
            self.thread.abandon();
        }
    }
}

/// A producer that shows each leader its incarnation id. Only nodes know it, so no client can write to the topic.
pub(crate) fn producer(broker: Arc<Broker>, client: Client) -> Producer {
    let proof = move |leader| {
        let id = broker.image().broker(leader).map(|it| Bytes::copy_from_slice(it.incarnation_id.as_bytes()));
        id.map(|id| (LEADER_INCARNATION_TAG, id)).into_iter().into_map()
    };
    let config = ProducerConfig {
        codec: Codec::Lz4,
        idempotent: false,
        // The records of one attempt are one batch, so all are written or none.
        batch_bytes: usize::MAX,
        acks_timeout: client.config().request_timeout,
        tagged_fields: Some(TaggedFields(Arc::new(proof))),
        ..ProducerConfig::default()
    };
    Producer::new(client, config)
}

struct Task {
    broker: Arc<Broker>,
    limits: Arc<Limits>,
    producer: Producer,
    unsent: Unsent,
    file: PathBuf,
    /// Whether the file has records that the topic may lack.
    has_file: bool,
}

impl Task {
    async fn run(mut self, stopped: oneshot::Receiver<()>) {
        if let Err(error) = self.unsent.load(&self.file) {
            tracing::warn!(file = %self.file.display(), %error, "the usage of the last run cannot be read");
        }
        self.has_file = !self.unsent.is_empty();
        tokio::select! {
            () = self.write_intervals() => {}
            _ = stopped => {}
        }
        self.end_interval();
        let image = self.broker.image();
        // The last broker of a cluster is out of service by now, so a missing topic cannot be created.
        let can_write = image.topic_by_name(USAGE_TOPIC).is_some() || image.brokers().any(|broker| broker.is_active());
        if self.unsent.is_empty() || (can_write && timeout(LAST_WRITE_TIMEOUT, self.send()).await.is_ok()) {
            return;
        }
        let file = self.file.display();
        match self.unsent.save(&self.file) {
            Ok(()) => {
                tracing::info!(%file, "{USAGE_TOPIC} accepts no records now; the next start writes the last usage")
            }
            Err(error) => {
                tracing::error!(%file, %error, "the last usage is lost: neither {USAGE_TOPIC} nor the file accepted it")
            }
        }
    }

    async fn write_intervals(&mut self) {
        loop {
            self.send().await;
            let interval_ms = self.interval().as_millis() as i64;
            sleep(Duration::from_millis((interval_ms - now_ms().rem_euclid(interval_ms)) as u64)).await;
            self.end_interval();
        }
    }

    fn interval(&self) -> Duration {
        Duration::from_millis(self.broker.settings().number(key!("serverless.usage.interval.ms")).unsigned_abs())
    }

    fn end_interval(&mut self) {
        self.unsent.extend(self.limits.usage.end_interval(&self.broker.stored(), now_ms()));
    }

    /// Writes until every record is acknowledged.
    async fn send(&mut self) {
        let mut attempts = 0;
        while !self.unsent.is_empty() {
            let Err(error) = self.send_batch().await else { continue };
            attempts += 1;
            if attempts == ATTEMPTS_BEFORE_WARNING {
                tracing::warn!(%error, "{USAGE_TOPIC} accepts no records; the usage is kept until it does");
            }
            sleep(Backoff::new(FIRST_PAUSE, self.interval()).pause_after(attempts - 1)).await;
        }
        // A file that stays is written again, with the same keys.
        if std::mem::take(&mut self.has_file) {
            let _ = std::fs::remove_file(&self.file);
        }
    }

    async fn send_batch(&mut self) -> Result<(), Arc<ClientError>> {
        let batch = self.unsent.batch();
        self.producer.send(USAGE_TOPIC, &batch).await.into_iter().try_for_each(|outcome| outcome.map(drop))?;
        self.unsent.acknowledge(batch.len());
        Ok(())
    }
}
