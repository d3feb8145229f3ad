//! Asks the brokers of a cluster for the URLs of its schema registry. No address is guessed: on a machine with two clusters,
//! a guess would reach the other one.

use weir_admin::brokers;
use weir_client::Client;
use weir_client::http::{Url, http_url};
use weir_private::registry::FindRegistry;
use weir_protocol::ids::BrokerId;

use crate::error::{CommandError, Failure};

const DOING: &str = "ask the cluster for its schema registry";

#[derive(Debug, thiserror::Error)]
enum NoRegistry {
    #[error("the cluster is not Weir, and names no schema registry")]
    NotWeir,
    #[error("no broker names a schema registry. Broker {broker}: {cause}")]
    Unanswered { broker: BrokerId, cause: brokers::Unanswered },
    #[error("no broker names a schema registry")]
    NoAnswer,
    #[error("the cluster has no id, so its schema registry cannot be told from another")]
    NoClusterId,
}

impl Failure for NoRegistry {
    fn hint(&self) -> Option<String> {
        Some("--registry URL (or WEIR_REGISTRY) names a registry".to_owned())
    }
}

/// At least one URL. Behind a forwarded port it may still lead to another cluster: see [`cluster_id`].
pub(super) async fn urls(client: &Client) -> Result<Vec<Url>, CommandError> {
    let failed = |error| CommandError::client(DOING, error);
    if !brokers::is_weir(client).await.map_err(failed)? {
        return Err(NoRegistry::NotWeir.into());
    }
    let mut all = brokers::ask_all(client, &FindRegistry {}).await.map_err(failed)?;
    let mut urls: Vec<_> = all.answers.values().filter_map(|registry| http_url(&registry.url)).collect();
    urls.dedup();
    if !urls.is_empty() {
        return Ok(urls);
    }
    let first = all.missing.pop_first();
    Err(first.map_or(NoRegistry::NoAnswer, |(broker, cause)| NoRegistry::Unanswered { broker, cause }).into())
}

/// The id that the cluster's registry must show.
pub(super) async fn cluster_id(client: &Client) -> Result<String, CommandError> {
    let metadata = client.refresh(Some(&[]), false).await.map_err(|error| CommandError::client(DOING, error))?;
    Ok(metadata.cluster_id.clone().ok_or(NoRegistry::NoClusterId)?)
}
