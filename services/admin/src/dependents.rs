//! The queues that need a topic for their dead letters. They have no offsets in it, so they are not among its readers.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;
use weir_client::{Admin, ConfigResource};

use crate::finding::some;
use crate::queues::{dead_letters, readers};
use crate::setting::settings;

/// The longest wait for the settings of all queues.
const PATIENCE: Duration = Duration::from_secs(5);
/// The most requests in flight.
const MAX_ASKED: usize = 16;

/// Sentences about the queues that the deletion of `topics` harms. `may_ask` tells whether the user may see a queue's settings.
pub async fn warnings(admin: &Admin, topics: &[String], may_ask: impl Fn(&str) -> bool) -> Vec<String> {
    let mut harmed = Vec::new();
    let is_complete = timeout(PATIENCE, collect(admin, topics, may_ask, &mut harmed)).await.unwrap_or(false);
    let harm = (!harmed.is_empty()).then(|| {
        format!(
            "This deletes the dead letters of {}. Records that fail there stay unfinished until the topic exists again.",
            some(&harmed)
        )
    });
    let doubt = (!is_complete).then(|| "Not all queues could be checked for their dead-letter topics.".to_owned());
    harm.into_iter().chain(doubt).collect()
}

/// Adds each such queue to `harmed`, and returns whether all were checked.
async fn collect(admin: &Admin, topics: &[String], may_ask: impl Fn(&str) -> bool, harmed: &mut Vec<String>) -> bool {
    let Ok(names) = readers::names(admin).await else { return false };
    let (queues, hidden): (Vec<String>, Vec<String>) = names.queues.into_iter().partition(|queue| may_ask(queue));
    let mut is_complete = hidden.is_empty();
    for portion in queues.chunks(MAX_ASKED) {
        let resources = Vec::from_iter(portion.iter().cloned().map(ConfigResource::Group));
        let questions = Vec::from_iter(resources.iter().map(|resource| settings(admin, resource)));
        let answers = join_all(questions).await;
        for (queue, answer) in portion.iter().zip(answers) {
            is_complete &= answer.is_ok();
            if dead_letters::topic_in(&answer.unwrap_or_default())
                .is_some_and(|topic| topics.iter().any(|it| it == topic))
            {
                harmed.push(format!("queue {queue}"));
            }
        }
    }
    is_complete
}
