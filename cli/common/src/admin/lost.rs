//! The part that `weir backup verify` and `weir topic skip-lost` share: a broker's task with its progress, and the table of
//! offsets.

use std::time::{Duration, Instant};

use weir_admin::brokers::Unanswered;
use weir_client::Client;
use weir_private::lost::{Answer, Offsets, Task};
use weir_protocol::ids::BrokerId;

use crate::error::{CommandError, Failure};
use crate::output::{self, numbers, words};

/// The time between two lines about the progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A broker has not ended its task.
#[derive(Debug, thiserror::Error)]
#[error("broker {broker} cannot {doing}: {source}")]
struct NotDone {
    broker: BrokerId,
    doing: &'static str,
    source: Unanswered,
}

impl Failure for NotDone {}

/// Runs a task on a broker, and tells its progress on standard error.
pub async fn run(client: &Client, broker: BrokerId, task: Task) -> Result<Answer, CommandError> {
    let doing = match task {
        Task::Verify { .. } => "verify the backup",
        Task::Repair { .. } => "check the topic",
        Task::Supply { .. } => "search its disk",
        Task::Skip { .. } => "skip the offsets",
    };
    let mut told = Instant::now();
    let on_progress = |bytes: u64| {
        if told.elapsed() >= PROGRESS_INTERVAL {
            told = Instant::now();
            output::remark(&format!("broker {broker} has read {} MiB from the bucket", bytes >> 20));
        }
    };
    let answer = weir_admin::lost::run(client, broker, task, on_progress).await;
    answer.map_err(|source| NotDone { broker, doing, source }.into())
}

/// A table of ranges of offsets, each with the word for its group.
pub fn table(groups: &[(&str, &[Offsets])]) -> String {
    let columns = [
        words("TOPIC"),
        numbers("PARTITION"),
        numbers("FIRST OFFSET"),
        numbers("LAST OFFSET"),
        words("STATE"),
        words("CAUSE"),
    ];
    let rows = groups.iter().flat_map(|(state, all)| {
        all.iter().map(|it| {
            let [partition, first, last] =
                [it.partition.into(), it.first_offset, it.last_offset].map(|it: i64| it.to_string());
            [it.topic.clone(), partition, first, last, (*state).to_owned(), it.reason.clone()]
        })
    });
    output::table(columns, rows)
}

/// The number of offsets in these ranges.
pub fn count(all: &[Offsets]) -> i64 {
    all.iter().map(|it| it.last_offset - it.first_offset + 1).sum()
}
