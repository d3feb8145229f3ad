//! `weir serve --apply`: a broker applies files as its own client. Nobody has seen the plan, so it never prunes,
//! resets a password, moves a replica or shortens a retention.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_client::{Admin, Client, ClientConfig};

use super::files::Declaration;
use super::item::Item;
use super::plan::{Change, Options};
use super::run::{Actor, Run};
use crate::connection::RegistryAccess;
use crate::error::{CommandError, Failure};
use crate::registry::Registry;

/// The source of this module's lines in the log.
const LOG_TARGET: &str = "weir::serve";
/// The time that the other brokers of a new cluster get to join.
const PATIENCE: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
#[error("a starting broker does not change {0}, because data could be lost")]
struct NeedsOperator(Item);

impl Failure for NeedsOperator {
    fn hint(&self) -> Option<String> {
        Some("run `weir apply` with these files, or give them the cluster's value".to_owned())
    }
}

pub(crate) async fn once(
    config: &ClientConfig,
    registry_url: Option<&str>,
    declaration: &Declaration,
) -> Result<(), CommandError> {
    let client = Client::connect(config.clone()).await;
    let admin = Admin::new(client.map_err(|error| CommandError::client("reach the cluster", error))?);
    let url = registry_url.filter(|_| declaration.has_schemas()).and_then(|url| url.parse().ok());
    let registry = url.map(|url| RegistryAccess::apart(url, None)).transpose()?.map(Registry::new);
    let run = Run::prepare(&admin, registry.as_ref(), declaration, Options::default()).await?;
    let is_new_delivery = |change: &Change| change.before.is_none() && matches!(change.item, Item::Delivery(_));
    if let Some(change) = run.plan.changes.iter().find(|it| !it.losses.is_empty() && !is_new_delivery(it)) {
        return Err(NeedsOperator(change.item.clone()).into());
    }
    run.carry_out(
        Actor::StartingBroker,
        &|change| tracing::info!(target: LOG_TARGET, change = change.to_string(), "applied"),
    )
    .await?;
    for warning in &declaration.warnings {
        tracing::warn!(target: LOG_TARGET, "{warning}");
    }
    tracing::info!(target: LOG_TARGET, changes = run.plan.changes.len(), "the files are applied");
    Ok(())
}

/// Retries for a while. Returns the last error with its hint.
pub(crate) async fn with_retries(
    config: &ClientConfig,
    registry_url: Option<&str>,
    declaration: &Declaration,
) -> Result<(), String> {
    let deadline = Instant::now() + PATIENCE;
    let mut logged = String::new();
    while let Err(error) = once(config, registry_url, declaration).await {
        let error = error.explained();
        if Instant::now() >= deadline {
            return Err(error);
        }
        if error != logged {
            tracing::warn!(target: LOG_TARGET, error, "the files are not applied yet; retrying");
            logged = error;
        }
        sleep(PAUSE).await;
    }
    Ok(())
}
