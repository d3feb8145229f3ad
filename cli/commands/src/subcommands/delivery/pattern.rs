//! The topics of a pattern: their table, and the wait of `create` for their deliveries.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use weir_client::Client;
use weir_delivery::api::{self, PatternTopic, Status};

use super::shown;
use crate::error::CommandError;
use crate::output::{self, Format, numbers, or_dash, words};

/// The least pause between descriptions. Each asks all nodes about all children, so a slow one lengthens the pause.
const POLL: Duration = Duration::from_millis(300);

pub(super) fn table(topics: &[PatternTopic]) -> String {
    let [topic, delivery, state, remarks] = ["TOPIC", "DELIVERY", "STATE", "REMARKS"].map(words);
    let [lag, delivered, dead] = ["LAG", "DELIVERED", "DEAD"].map(numbers);
    let row = |it: &PatternTopic| {
        [
            it.topic.clone(),
            or_dash(it.delivery.as_ref()),
            it.status.name().to_owned(),
            or_dash(it.lag),
            it.counts.records.to_string(),
            it.counts.dead_letters.to_string(),
            it.remarks(),
        ]
    };
    output::table([topic, delivery, state, lag, delivered, dead, remarks], topics.iter().map(row))
}

/// Waits until each topic is delivered or has an error, and prints the topics.
pub(super) async fn after_create(
    client: &Client,
    name: &str,
    wait: Duration,
    format: Format,
) -> Result<(), CommandError> {
    let is_busy =
        |it: &PatternTopic| it.status == Status::Starting || (it.status == Status::Running && it.lag != Some(0));
    let mut latest = None;
    let watch = async {
        loop {
            let began = Instant::now();
            if let Ok(pattern) = api::describe(client, name).await
                && !latest.insert(pattern).topics.iter().flatten().any(is_busy)
            {
                return;
            }
            sleep(POLL.max(began.elapsed() * 4)).await;
        }
    };
    // The pattern exists, however the wait ends.
    let _ = timeout(wait, watch).await;
    latest.iter().flat_map(|it| &it.obstacles).for_each(|obstacle| output::remark(&shown::obstacle(obstacle)));
    if format == Format::Json {
        return Ok(());
    }
    if let Some(topics) = latest.and_then(|it| it.topics).filter(|topics| !topics.is_empty()) {
        output::print(&table(&topics))?;
    }
    output::print(&format!(
        "a later topic that matches gets a delivery too; `weir delivery describe {name}` shows them"
    ))
}
