//! Asks a cluster about its links, and changes them.

use weir_client::{Client, PrivateApiError};
use weir_private::links::{LinkAnswer, LinkDescription, LinkRequest, LinkState, LinkedPartition, LinkedTopic};

use crate::brokers::{self, Unanswered};

/// The silence of a paused link's source, before the link's last look, from which the source counts as away.
const MAX_SILENCE_MS: u64 = 10_000;

/// Puts a request to any broker that can be reached.
pub async fn ask(client: &Client, request: &LinkRequest) -> Result<LinkAnswer, Unanswered> {
    brokers::ask_any(client, request).await
}

/// Every link as it was last seen, without its partitions.
pub async fn list(client: &Client) -> Result<Vec<LinkDescription>, Unanswered> {
    match ask(client, &LinkRequest::List).await? {
        LinkAnswer::Links(links) => Ok(links),
        _ => Err(other_answer()),
    }
}

/// The link that a request describes.
pub async fn one(client: &Client, request: &LinkRequest) -> Result<LinkDescription, Unanswered> {
    match ask(client, request).await? {
        LinkAnswer::Links(mut links) => links.pop().ok_or_else(other_answer),
        _ => Err(other_answer()),
    }
}

/// The error for an answer that does not fit its request.
pub fn other_answer() -> Unanswered {
    Unanswered::Failed(PrivateApiError::Unanswered("the answer is not one to this request".to_owned()))
}

/// Whether the source may have records that the link has not seen. A paused link never has the state `Unreachable`.
pub fn is_source_away(link: &LinkDescription) -> bool {
    let limit_ms = link.age_ms.unwrap_or(0).saturating_add(MAX_SILENCE_MS);
    let is_silent = link.last_contact_ms.is_none_or(|ms| ms > limit_ms);
    link.state == LinkState::Unreachable || (link.state == LinkState::Paused && is_silent)
}

/// The offsets that a link has yet to copy, as far as they are known.
#[derive(Clone, Copy, Debug)]
pub struct Lag {
    offsets: u64,
    is_exact: bool,
}

impl Lag {
    /// The lag in some topics of a link.
    pub fn of_topics(link: &LinkDescription, topics: &[LinkedTopic]) -> Self {
        let offsets = topics.iter().map(|topic| topic.lag).fold(0, u64::saturating_add);
        Self { offsets, is_exact: topics.iter().all(|topic| topic.is_lag_complete) && !is_source_away(link) }
    }

    /// `None` if the partition's end is unknown, here or at the source.
    pub fn of_partition(link: &LinkDescription, partition: &LinkedPartition) -> Option<Self> {
        partition.lag.map(|offsets| Self { offsets, is_exact: !is_source_away(link) })
    }

    /// `5`, `at least 5` or `unknown`. `digits` writes the number.
    pub fn words(self, digits: impl FnOnce(u64) -> String) -> String {
        match self.offsets {
            offsets if self.is_exact => digits(offsets),
            0 => "unknown".to_owned(),
            offsets => format!("at least {}", digits(offsets)),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_private::links::CopyState;

    use super::*;

    fn shown(state: LinkState, lags: &[Option<u64>]) -> String {
        let partitions = Vec::from_iter(lags.iter().zip(0..).map(|(&lag, partition)| LinkedPartition {
            partition,
            state: CopyState::Copying,
            end: None,
            source_end: None,
            lag,
            resync_drops: Vec::new(),
            refuses_resync: false,
        }));
        let lag = lags.iter().flatten().sum();
        let topic = LinkedTopic {
            name: "orders".to_owned(),
            state: CopyState::Copying,
            partition_count: 2,
            lag,
            is_lag_complete: lags.iter().flatten().count() == 2,
            partitions,
        };
        Lag::of_topics(&LinkDescription { state, ..LinkDescription::default() }, &[topic]).words(|it| it.to_string())
    }

    #[test]
    fn an_exact_lag_needs_the_source_and_every_partition() {
        assert_eq!(shown(LinkState::Copying, &[Some(2), Some(3)]), "5");
        assert_eq!(shown(LinkState::Copying, &[Some(2), None]), "at least 2");
        assert_eq!(shown(LinkState::Copying, &[]), "unknown");
        assert_eq!(shown(LinkState::Unreachable, &[Some(0), Some(0)]), "unknown");
    }
}
