//! `weir topic skip-lost`: repairs what can be repaired of a topic's records in the bucket, and gives up only the rest.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use weir_client::Admin;
use weir_insight::lost::{Offsets, Task};
use weir_protocol::ids::BrokerId;

use crate::admin::{lost, topic_lookup};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Give up the offsets whose objects in the bucket are lost, so that consumers pass them.
///
/// Reads all of the topic in the bucket, repairs what it finds elsewhere, names the remaining offsets, and asks.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic skip-lost orders"])]
pub(super) struct Arguments {
    /// The topic.
    #[arg(add = candidates::topics())]
    name: String,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, Default, Serialize)]
struct Outcome {
    recovered: Vec<Offsets>,
    skipped: Vec<Offsets>,
    lost: Vec<Offsets>,
}

#[derive(Debug, thiserror::Error)]
enum Unfinished {
    #[error("partition {0} was not checked: it has no leader, or a new one")]
    Unchecked(i32),
    #[error("some offsets are still lost, because they are not those that were confirmed")]
    Changed,
}

impl Failure for Unfinished {
    fn hint(&self) -> Option<String> {
        Some("run the command again".to_owned())
    }
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let topic = &arguments.name;
    let partitions = topic_lookup::find(admin, topic).await?.partitions;
    let mut lost_at: BTreeMap<BrokerId, Vec<Offsets>> =
        partitions.values().filter_map(|partition| Some((partition.leader?, Vec::new()))).collect();
    let mut unchecked: Vec<_> = partitions.keys().map(|index| index.get()).collect();
    let mut outcome = Outcome::default();
    for (leader, offsets) in &mut lost_at {
        let answer = lost::run(admin.client(), *leader, Task::Repair { topic: topic.clone() }).await?;
        unchecked.retain(|index| !answer.partitions.contains(index));
        outcome.recovered.extend(answer.recovered);
        *offsets = answer.lost;
    }
    lost_at.retain(|_, offsets| !offsets.is_empty());
    let mut named: Vec<_> = lost_at.values().flatten().cloned().collect();
    named.sort_unstable();
    if !named.is_empty() {
        output::remark(&lost::table(&[("lost", &named)]));
        output::remark("If a version or a copy of the bucket still has these objects, bring them back instead.");
        let question = format!("give up these {} offsets of topic {topic} for good?", lost::count(&named));
        arguments.confirmation.insist(&question)?;
    }
    for (leader, offsets) in lost_at {
        let answer = lost::run(admin.client(), leader, Task::Skip { topic: topic.clone(), offsets }).await?;
        outcome.recovered.extend(answer.recovered);
        outcome.skipped.extend(answer.skipped);
        outcome.lost.extend(answer.lost);
    }

    let Outcome { recovered, skipped, lost } = &outcome;
    match format {
        Format::Json => output::print_json(&outcome)?,
        Format::Table if recovered.is_empty() && skipped.is_empty() && lost.is_empty() => {
            if unchecked.is_empty() {
                output::print(&format!("topic {topic} has no lost records"))?;
            }
        }
        Format::Table => {
            output::print(&lost::table(&[("recovered", recovered), ("skipped", skipped), ("lost", lost)]))?
        }
    }
    let changed = (!lost.is_empty()).then_some(Unfinished::Changed);
    CommandError::all(unchecked.into_iter().map(Unfinished::Unchecked).chain(changed).map(Into::into).collect())
}
