//! `weir topic skip-lost`: repairs what can be repaired of a topic's records in the bucket, and gives up only the rest.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use serde::Serialize;
use weir_client::{Admin, PartitionMetadata};
use weir_private::lost::{Offsets, Task};
use weir_protocol::ids::{BrokerId, PartitionIndex};
use weir_protocol::ordered::Ordered;

use crate::admin::{lost, topic_lookup};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Skip the offsets whose objects in the bucket are lost, so that consumers get past them.
///
/// Reads all of the topic in the bucket, repairs what it finds elsewhere, names the remaining offsets, and asks for
/// confirmation.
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
    let leaders = partitions.values().filter_map(|partition| partition.leader).into_set();
    let mut unchecked: Vec<_> = partitions.keys().map(|index| index.get()).collect();
    let mut outcome = Outcome::default();
    let mut lost_at = BTreeMap::new();
    for leader in leaders {
        let repair = async || lost::run(admin.client(), leader, Task::Repair { topic: topic.clone() }).await;
        let mut answer = repair().await?;
        outcome.recovered.append(&mut answer.recovered);
        let supplied = ask_followers(admin, topic, &partitions, &answer.lost).await?;
        if !supplied.is_empty() {
            answer = repair().await?;
            outcome.recovered.extend(supplied);
        }
        unchecked.retain(|index| !answer.partitions.contains(index));
        lost_at.extend((!answer.lost.is_empty()).then_some((leader, answer.lost)));
    }
    let mut named: Vec<_> = lost_at.values().flatten().cloned().collect();
    named.sort_unstable();
    if !named.is_empty() {
        output::remark(&lost::table(&[("lost", &named)]));
        output::remark("If a version or a copy of the bucket still has these objects, restore them instead.");
        output::remark(
            "A transaction with records among these offsets stays incomplete. In a restored topic that is not tiered, one whose \
             marker is among them is aborted, and a key may show an older value.",
        );
        let question = format!("skip these {} offsets of topic {topic} for good?", lost::count(&named));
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

/// Has the followers upload what they have of the `lost` offsets, and returns that. Names those that cannot be asked.
async fn ask_followers(
    admin: &Admin,
    topic: &str,
    partitions: &BTreeMap<PartitionIndex, PartitionMetadata>,
    lost: &[Offsets],
) -> Result<Vec<Offsets>, CommandError> {
    let mut in_sync = BTreeSet::<BrokerId>::new();
    for (index, partition) in partitions.iter().filter(|(index, _)| lost.iter().any(|it| it.partition == index.get())) {
        in_sync.extend(partition.isr.iter().filter(|id| Some(**id) != partition.leader));
        for away in partition.replicas.iter().filter(|id| !partition.isr.contains(id)) {
            output::remark(&format!(
                "Broker {away} is not in sync with {topic}-{index}, so its disk was not searched. It may have these records."
            ));
        }
    }
    let mut supplied = Vec::new();
    for follower in in_sync {
        let task = Task::Supply { topic: topic.to_owned(), offsets: lost.to_vec() };
        supplied.extend(lost::run(admin.client(), follower, task).await?.recovered);
    }
    Ok(supplied)
}
