//! `weir link resync`: names the records that stopped partitions drop, and then lets them go on.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::json;
use weir_admin::brokers::Unanswered;
use weir_admin::links;
use weir_client::Client;
use weir_private::links::LinkRequest;
use weir_protocol::error_code::ErrorCode;

use super::{Named, change, failed};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::output::{self, Format};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    link: Named,
    /// Only these topics. One that was promoted and then deleted here is copied again.
    #[arg(add = candidates::topics())]
    topics: Vec<String>,
    /// Only name the records that would be dropped.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// For each partition, the first and the last offset of each range of records.
type Drops = BTreeMap<String, Vec<(i64, i64)>>;

#[derive(Debug, thiserror::Error)]
#[error("nothing was done: the records to drop have changed meanwhile")]
struct Changed;

impl Failure for Changed {
    fn hint(&self) -> Option<String> {
        Some("run the command again".to_owned())
    }
}

pub(super) async fn run(client: &Client, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { link: Named { name }, topics, dry_run, confirmation } = arguments;
    let doing = format!("resync link {name}");
    let named = match drops(client, &name, &topics).await {
        // The change itself needs only the right Alter.
        Err(Unanswered::Refused(it)) if it.code == ErrorCode::ClusterAuthorizationFailed && !dry_run => None,
        named => Some(named.map_err(failed(doing.clone()))?),
    };
    let dropped = named.clone().unwrap_or_default();
    if dry_run {
        return match format {
            Format::Json => output::print_json(&json!({ "dropped": dropped })),
            Format::Table if dropped.is_empty() => output::print("a resync would drop no record here"),
            Format::Table => output::print(&warning(&name, &dropped)),
        };
    }
    if !dropped.is_empty() {
        output::remark(&warning(&name, &dropped));
    }
    confirmation.ask(&format!("drop and skip records in the stopped partitions of link {name}?"))?;
    if named.is_some() && !are_within(&drops(client, &name, &topics).await.map_err(failed(doing.clone()))?, &dropped) {
        return Err(Changed.into());
    }
    let request = LinkRequest::Resync { name: name.clone(), topics };
    let partitions = change(client, &request).await.map_err(failed(doing))?;
    match format {
        Format::Json => output::print_json(&json!({ "partitions": partitions, "dropped": named })),
        Format::Table if partitions.is_empty() => output::print(&format!(
            "no partition is stopped in a way that a resync fixes: see `weir link describe {name}`"
        )),
        Format::Table => output::print(&format!("these partitions continue: {}", partitions.join(", "))),
    }
}

/// The records that a resync of these topics, or of all, would drop.
async fn drops(client: &Client, name: &str, topics: &[String]) -> Result<Drops, Unanswered> {
    let link = links::one(client, &LinkRequest::Describe { name: name.to_owned() }).await?;
    let mut drops = Drops::new();
    for topic in link.topics.into_iter().filter(|topic| topics.is_empty() || topics.contains(&topic.name)) {
        for partition in topic.partitions.into_iter().filter(|partition| !partition.resync_drops.is_empty()) {
            drops.insert(format!("{}-{}", topic.name, partition.partition), partition.resync_drops);
        }
    }
    Ok(drops)
}

/// Whether `named` has the last range of each partition. An earlier range grows with the retention at the source.
fn are_within(drops: &Drops, named: &Drops) -> bool {
    drops.iter().all(|(partition, ranges)| named.get(partition).is_some_and(|named| named.last() == ranges.last()))
}

fn warning(name: &str, drops: &Drops) -> String {
    let mut text = "a resync drops these records here, and the source may lack them:\n".to_owned();
    for (partition, ranges) in drops {
        let ranges = Vec::from_iter(ranges.iter().map(|(first, last)| format!("{first} to {last}")));
        text += &format!("  {partition}: offsets {}\n", ranges.join(" and "));
    }
    text + &format!("to keep them instead, save them first, or run `weir link promote {name} TOPIC --force`")
}
