//! `weir quota`: the limits of users, client ids and addresses (KIP-546). Replaces `kafka-configs.sh` with the entity
//! types `users`, `clients` and `ips`.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use serde::Serialize;
use weir_admin::access::quotas::{self, DEFAULT, in_words, key, readable};
use weir_client::Admin;
use weir_protocol::ordered::Ordered;
use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, USER};

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses;
use crate::output::{self, Format, numbers, words};

/// Limit the bytes, time, topic changes and connections of clients.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir quota set --for-user alice producer_byte_rate=10MiB",
    "weir quota list",
    "weir quota delete --for-user alice",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List quotas: all, or those with the given user, client id or address.
    #[command(alias = "ls", after_help = examples!["weir quota list", "weir quota list --for-user alice -o json"])]
    List {
        #[command(flatten)]
        owner: Owner,
    },
    /// Set quotas of a user, a client id, both together, or an address.
    #[command(after_help = examples![
        "weir quota set --for-user alice producer_byte_rate=10MiB",
        "weir quota set --for-client-id '*' request_percentage=50",
        "weir quota set --for-ip 192.0.2.7 connection_creation_rate=20",
    ])]
    Set {
        #[command(flatten)]
        owner: Owner,
        /// producer_byte_rate and consumer_byte_rate (a size per second), request_percentage (of one thread),
        /// controller_mutation_rate (partitions per second); for an address, connection_creation_rate (per second).
        /// In serverless mode, for a user in the whole cluster: cluster_producer_byte_rate, cluster_consumer_byte_rate,
        /// cluster_request_rate and cluster_connections.
        #[arg(required = true, value_name = "NAME=VALUE", value_parser = assignment)]
        quotas: Vec<(QuotaKey, f64)>,
    },
    /// Remove quotas, so that the less specific ones apply again.
    #[command(after_help = examples![
        "weir quota delete --for-user alice",
        "weir quota delete --for-client-id '*' request_percentage",
    ])]
    Delete {
        #[command(flatten)]
        owner: Owner,
        /// The quotas to remove; all of the owner's if none is named.
        #[arg(value_name = "NAME", value_parser = key)]
        quotas: Vec<QuotaKey>,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

// `--user` is the name with which a command logs in.
#[derive(Debug, Args)]
struct Owner {
    /// The user; '*' for the default, which applies to each user.
    #[arg(long, value_name = "NAME")]
    for_user: Option<String>,
    /// The client id; '*' for the default, which applies to each client id.
    #[arg(long, value_name = "ID")]
    for_client_id: Option<String>,
    /// The clients' address; '*' for the default, which applies to each address.
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["for_user", "for_client_id"])]
    for_ip: Option<String>,
}

#[derive(Debug, Serialize)]
struct Listed {
    /// Names by entity type; null for the default.
    entity: QuotaEntity,
    quotas: BTreeMap<String, f64>,
}

#[derive(Debug, thiserror::Error)]
#[error("{owner} has no {quota}")]
struct NotSet {
    owner: String,
    quota: &'static str,
}

impl Failure for NotSet {
    fn hint(&self) -> Option<String> {
        Some("`weir quota list` shows the quotas".to_owned())
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let connect = async || arguments.cluster.connect().await.map(Admin::new);
    match &arguments.action {
        Action::List { owner } => list(&connect().await?, owner, format).await,
        Action::Set { owner, quotas } => {
            let entity = owner.owning(quotas.iter().map(|(key, _)| *key))?;
            if let Some(warning) = quotas::pattern_warning(&entity) {
                output::remark(&warning);
            }
            let changes = quotas.iter().map(|(key, value)| (key.name(), Some(*value))).into_map();
            change(&connect().await?, &entity, changes, "set", format).await
        }
        Action::Delete { owner, quotas, confirmation } => {
            let entity = owner.owning(quotas.iter().copied())?;
            delete(&connect().await?, &entity, &owner.literal_entity(), quotas, *confirmation, format).await
        }
    }
}

async fn describe(admin: &Admin) -> Result<BTreeMap<QuotaEntity, BTreeMap<String, f64>>, CommandError> {
    admin.describe_quotas().await.map_err(|error| CommandError::client("list the quotas", error))
}

async fn list(admin: &Admin, owner: &Owner, format: Format) -> Result<(), CommandError> {
    let all = describe(admin).await?.into_iter().map(|(entity, quotas)| Listed { entity, quotas });
    let spellings = [owner.entity(), owner.literal_entity()];
    let is_wanted = |it: &Listed| {
        spellings
            .iter()
            .any(|wanted| wanted.parts().all(|(entity_type, name)| it.entity.name_of(entity_type) == Some(name)))
    };
    let listed: Vec<_> = all.filter(is_wanted).collect();
    match format {
        Format::Json => output::print_json(&listed),
        Format::Table => output::print(&table(&listed)),
    }
}

async fn delete(
    admin: &Admin,
    entity: &QuotaEntity,
    literal: &QuotaEntity,
    named: &[QuotaKey],
    confirmation: Confirmation,
    format: Format,
) -> Result<(), CommandError> {
    let mut all = describe(admin).await?;
    let entity = if all.contains_key(literal) { literal } else { entity };
    let existing = all.remove(entity).unwrap_or_default();
    let missing = named.iter().map(|key| key.name()).find(|name| !existing.contains_key(*name));
    if let Some(quota) = missing.or(existing.is_empty().then_some("quota")) {
        return Err(NotSet { owner: in_words(entity), quota }.into());
    }
    let is_meant = |name: &&String| named.is_empty() || named.iter().any(|key| key.name() == *name);
    let changes = existing.keys().filter(is_meant).map(|name| (name.as_str(), None)).into_map();
    let deletion = format!("delete {} of {}", Vec::from_iter(changes.keys().copied()).join(", "), in_words(entity));
    losses::ask(admin, confirmation, (&deletion, &[]), false).await?;
    change(admin, entity, changes, "deleted", format).await
}

async fn change(
    admin: &Admin,
    entity: &QuotaEntity,
    changes: BTreeMap<&str, Option<f64>>,
    done: &str,
    format: Format,
) -> Result<(), CommandError> {
    let (owner, names) = (in_words(entity), changes.keys().copied().collect::<Vec<_>>().join(", "));
    let altered = admin.alter_quotas(entity, &changes.into_iter().collect::<Vec<_>>()).await;
    altered.map_err(|error| CommandError::client(format!("change the quotas of {owner}"), error))?;
    output::done(format, &format!("{done} {names} of {owner}"))
}

impl Owner {
    fn entity(&self) -> QuotaEntity {
        quotas::entity(self.for_user.as_deref(), self.for_client_id.as_deref(), self.for_ip.as_deref())
    }

    fn literal_entity(&self) -> QuotaEntity {
        quotas::literal_entity(self.for_user.as_deref(), self.for_client_id.as_deref(), self.for_ip.as_deref())
    }

    /// The entity, if one is given that can have these quotas.
    fn owning(&self, keys: impl Iterator<Item = QuotaKey>) -> Result<QuotaEntity, CommandError> {
        let entity = self.entity();
        quotas::check_owner(&entity, keys).map_err(|fault| CommandError::Usage(fault.to_string()))?;
        Ok(entity)
    }
}

fn assignment(text: &str) -> Result<(QuotaKey, f64), String> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE, such as producer_byte_rate=10MiB")?;
    let key = key(name)?;
    Ok((key, quotas::value(key, value)?))
}

fn table(listed: &[Listed]) -> String {
    let rows = listed.iter().flat_map(|Listed { entity, quotas }| {
        let cell = |entity_type| output::or_dash(entity.name_of(entity_type).map(|name| name.unwrap_or(DEFAULT)));
        quotas
            .iter()
            .map(move |(name, value)| [cell(USER), cell(CLIENT_ID), cell(IP), name.clone(), readable(name, *value)])
    });
    output::table([words("USER"), words("CLIENT ID"), words("IP"), words("QUOTA"), numbers("VALUE")], rows)
}
