//! Share groups: their throughput, many slow consumers, the first record and a failover, records that wait, a redrive, and a long job.

pub(super) mod failover;
pub(super) mod long_job;
pub(super) mod redrive;
pub(super) mod slow_consumers;
pub(super) mod throughput;
pub(super) mod waiting;

use std::io;
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use weir_client::{Admin, ConfigChange, ConfigResource};

use crate::load::Work;
use crate::load::queue::{self, Worker};

/// `batch.size` of the producers that fill a queue: the default of Kafka's Java client.
const BATCH_BYTES: u32 = 16 << 10;

/// Lets groups start at the beginning of a topic, and gives them `more` settings.
///
/// Callers create the topic afterwards. Brokers apply metadata in order, so its leaders then know the settings.
fn configure(bootstrap: &str, groups: &[String], more: &[(&str, &str)]) -> io::Result<()> {
    let settings = [("share.auto.offset.reset", "earliest")].into_iter().chain(more.iter().copied());
    let changes: Vec<_> = settings.map(|(key, value)| (key.to_owned(), ConfigChange::Set(value.to_owned()))).collect();
    Runtime::new()?.block_on(async {
        let admin = Admin::new(queue::connect(bootstrap).await?);
        for group in groups {
            let group = ConfigResource::Group(group.clone());
            admin.alter_configs(&group, &changes, false).await.map_err(io::Error::other)?;
        }
        Ok(())
    })
}

/// The names of `count` groups.
fn groups(count: usize) -> Vec<String> {
    (0..count).map(|round| format!("workers-{round}")).collect()
}

/// The work of writing a backlog.
fn fill(topic: &str, partitions: u32, bytes: u64) -> Work {
    Work::Produce { topic: topic.to_owned(), partitions, batch_bytes: BATCH_BYTES, bytes }
}

/// Subscribes to a topic, in the group of the same name. Returns the consumer, and the time until its first records.
async fn first_record(bootstrap: &str, name: &str) -> io::Result<(Worker, Duration)> {
    let client = queue::connect(bootstrap).await?;
    let subscribed = Instant::now();
    let mut worker = Worker::subscribe(&client, name, name);
    worker.next_records().await?;
    Ok((worker, subscribed.elapsed()))
}
