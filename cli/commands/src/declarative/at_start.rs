//! `weir serve --apply`: a broker applies files as its own client. Nobody has seen the plan, so it never prunes,
//! resets a password, moves a replica or shortens the retention of existing records.

use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_admin::finding::some;
use weir_client::host::Owner;
use weir_client::{Admin, Client, ClientConfig};
use weir_config::{Settings, key};
use weir_node::server::Node;
use weir_protocol::acl;
use weir_services::Services;

use super::files::Declaration;
use super::item::{Item, Wanted};
use super::plan::Options;
use super::run::{Actor, Run};
use crate::error::{CommandError, Failure};
use crate::registry::Registry;

/// The source of this module's lines in the log.
const LOG_TARGET: &str = "weir::serve";
/// The time that the other brokers of a new cluster get to join.
const PATIENCE: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_secs(5);
/// The beginnings of the keys that need further brokers or a bucket.
const KEYS_OF_LARGER_CLUSTERS: [&str; 7] =
    ["min.insync.", "replication.path", "remote.", "local.retention.", "log.local.retention.", "backup.", "bucket."];
const ANONYMOUS: &str = "ANONYMOUS";

#[derive(Debug, thiserror::Error)]
#[error("a starting broker does not change {0}, because data could be lost or exposed")]
struct NeedsOperator(Item);

impl Failure for NeedsOperator {
    fn hint(&self) -> Option<String> {
        Some("run `weir apply` with these files, or give them the cluster's value".to_owned())
    }
}

/// A broker's ways to its own cluster.
pub(crate) struct Access {
    client: ClientConfig,
    registry: Option<Registry>,
}

impl Access {
    /// Acts as `user`, or else as the node. `None` on a node that is only a controller.
    pub(crate) fn new(
        node: &mut Node,
        services: &Services,
        settings: &Settings,
        registry_url: Option<&str>,
    ) -> Option<Self> {
        let user = user(settings);
        let mut client = node.host()?.0.own_client();
        let name = user.clone().unwrap_or_else(|| ANONYMOUS.to_owned());
        let caller = node.delivery_host()?.act_for(&Owner {
            name,
            address: (Ipv4Addr::LOCALHOST, 0).into(),
            has_account: false,
        });
        if user.is_some() {
            client = ClientConfig { client_id: "weir-apply".to_owned(), ..caller.client() };
        }
        let url = registry_url.and_then(|url| url.parse().ok());
        Some(Self { client, registry: url.map(|url| Registry::local(services.local_registry(caller), url)) })
    }
}

/// The first super user with a login. A delivery keeps acting for its creator, and a node is no user.
fn user(settings: &Settings) -> Option<String> {
    let mut names = acl::super_users(settings.text(key!("super.users"))).filter_map(|it| it.strip_prefix("User:"));
    names.find(|name| *name != ANONYMOUS).map(str::to_owned)
}

/// Fits the files of a production cluster to a temporary broker.
pub(crate) fn fit_to_temporary(declaration: &mut Declaration, settings: &Settings) {
    let has_acls = !settings.text(key!("authorizer.class.name")).is_empty();
    declaration.clusters.clear();
    let mut skipped = Vec::new();
    declaration.items.retain(|item, declared| {
        if let Wanted::Topic(shape) = &mut declared.wanted {
            shape.replication_factor = None;
        }
        let fits = match item {
            Item::Acl(_) => has_acls,
            Item::Setting(_, key) => !KEYS_OF_LARGER_CLUSTERS.iter().any(|start| key.starts_with(start)),
            _ => true,
        };
        skipped.extend((!fits).then(|| item.clone()));
        fits
    });
    if !skipped.is_empty() {
        declaration
            .warnings
            .push(format!("skipped for lack of an authorizer, a bucket or further brokers: {}", some(&skipped)));
    }
}

pub(crate) async fn once(access: &Access, declaration: &Declaration) -> Result<(), CommandError> {
    let client = Client::connect(access.client.clone()).await;
    let admin = Admin::new(client.map_err(|error| CommandError::client("reach the cluster", error))?);
    let run = Run::prepare(&admin, access.registry.as_ref(), declaration, Options::default()).await?;
    if let Some(change) = run.harmful_change(|_| true).await? {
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
    for note in &run.plan.notes {
        tracing::info!(target: LOG_TARGET, "{note}");
    }
    tracing::info!(target: LOG_TARGET, changes = run.plan.changes.len(), "the files are applied");
    Ok(())
}

/// Retries for a while. Returns the last error with its hint.
pub(crate) async fn with_retries(access: &Access, declaration: &Declaration) -> Result<(), String> {
    let deadline = Instant::now() + PATIENCE;
    let mut logged = String::new();
    while let Err(error) = once(access, declaration).await {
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
