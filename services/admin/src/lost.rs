//! Has a broker verify a backup, or repair or skip a topic's lost records, and waits for the end of that.

use std::hash::{BuildHasher, RandomState};

use weir_client::Client;
use weir_private::lost::{Answer, LostRecords, Task};
use weir_protocol::ids::BrokerId;

use crate::brokers::{Unanswered, ask};

/// Runs a task on a broker. `on_progress` gets the bytes read so far, about once a second.
pub async fn run(
    client: &Client,
    broker: BrokerId,
    task: Task,
    mut on_progress: impl FnMut(u64),
) -> Result<Answer, Unanswered> {
    let question = LostRecords { job: RandomState::new().hash_one(broker), task };
    loop {
        let answer = ask(client, broker, &question).await?;
        if answer.is_done {
            return Ok(answer);
        }
        on_progress(answer.read_bytes);
    }
}
