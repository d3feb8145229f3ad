//! `weir serve --apply`: a broker applies files as its own client. It never prunes, resets a password or moves a replica.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_client::{Admin, Client, ClientConfig};

use super::files::Declaration;
use super::plan::Options;
use super::run::Run;
use crate::connection::RegistryAccess;
use crate::error::CommandError;
use crate::registry::Registry;

/// The source of this module's lines in the log.
const LOG_TARGET: &str = "weir::serve";
/// The time that the other brokers of a new cluster get to join.
const PATIENCE: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_secs(5);

pub(crate) async fn once(
    config: &ClientConfig,
    registry_url: Option<&str>,
    declaration: &Declaration,
) -> Result<(), CommandError> {
    let client = Client::connect(config.clone()).await;
    let admin = Admin::new(client.map_err(|error| CommandError::client("reach the cluster", error))?);
    let url = registry_url.filter(|_| declaration.has_schemas()).and_then(|url| url.parse().ok());
    let registry = url.map(|url| RegistryAccess::apart(url, None)).transpose()?.map(Registry::new);
    let mut run = Run::prepare(&admin, registry.as_ref(), declaration, Options::default()).await?;
    run.carry_out(None).await?;
    for warning in &declaration.warnings {
        tracing::warn!(target: LOG_TARGET, "{warning}");
    }
    for change in &run.plan.changes {
        tracing::info!(target: LOG_TARGET, change = change.to_string(), "applied");
    }
    tracing::info!(target: LOG_TARGET, changes = run.plan.changes.len(), "the files are applied");
    Ok(())
}

/// Retries for a while. A failure is only logged, because the broker has its partitions to serve.
pub(crate) async fn with_retries(config: &ClientConfig, registry_url: Option<&str>, declaration: &Declaration) {
    let deadline = Instant::now() + PATIENCE;
    let mut logged = String::new();
    while let Err(error) = once(config, registry_url, declaration).await {
        let error = error.explained();
        if Instant::now() >= deadline {
            return tracing::error!(target: LOG_TARGET, error, "the files cannot be applied");
        }
        if error != logged {
            tracing::warn!(target: LOG_TARGET, error, "the files are not applied yet; retrying");
            logged = error;
        }
        sleep(PAUSE).await;
    }
}
