//! `weir queue purge`: moves a queue's start to the end of its topics. It deletes no record, so it concerns no other reader.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use weir_admin::finding::counted;
use weir_admin::log_position::{self, LogPosition};
use weir_admin::queues::dead_letters::{self, Owner};
use weir_admin::queues::share_offsets::share_offsets;
use weir_admin::topics::lookup::partitions_of;
use weir_client::{Admin, CommittedOffsets, Isolation};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::{GroupId, ShareFetchRequest, StrBytes};
use weir_protocol::ordered::Ordered;
use weir_protocol::share::OPENING_EPOCH;

use super::lookup;
use crate::admin::topic_lookup;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Drop a queue's unfinished records. Other groups that read its topic keep theirs.
///
/// The records stay in the topic until its retention deletes them. Consumers may go on running.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue purge jobs", "weir queue purge jobs --dead-letters --yes"])]
pub(super) struct Arguments {
    /// The queue.
    #[arg(add = candidates::queues())]
    name: String,
    /// Drop its dead letters instead, so that no redrive sends them.
    #[arg(long)]
    dead_letters: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// The output of `-o json`.
#[derive(Debug, Serialize)]
struct Purged<'a> {
    name: &'a str,
    /// The number of records or dead letters, as counted just before.
    purged: usize,
}

/// A purge that has not happened yet.
struct Purge {
    group: String,
    ends: CommittedOffsets,
    count: usize,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    let mut group = lookup::existing(admin, name).await?;
    let (mut purge, word) = if arguments.dead_letters {
        (of_letters(admin, name).await?, "dead letter")
    } else {
        (of_records(admin, name).await?, "record")
    };
    let what = |count: usize| format!("{} of queue {name}", counted(count, word));
    arguments.confirmation.ask(&format!("purge {}?", what(purge.count)))?;
    if arguments.confirmation.will_ask() && !arguments.dead_letters {
        // Consumers may have passed the old ends meanwhile, and would get their finished records again.
        group = lookup::existing(admin, name).await?;
        purge = of_records(admin, name).await?;
    }
    let answers = admin.force_share_offsets(&purge.group, &purge.ends).await;
    answers.and_then(|answers| answers.into_iter().try_for_each(|(_, answer)| answer)).map_err(|error| {
        let is_in_use = error.code() == Some(ErrorCode::NonEmptyGroup);
        let hint = is_in_use.then(|| "this cluster purges only a queue without consumers: stop them first".to_owned());
        CommandError::client(format!("purge queue {name}"), error).with_hint(hint)
    })?;
    if !group.members.is_empty() && !arguments.dead_letters {
        wake_leaders(admin, name, &purge.ends).await;
    }
    match format {
        Format::Json => output::print_json(&Purged { name, purged: purge.count }),
        Format::Table => output::print(&format!("purged {}", what(purge.count))),
    }
}

async fn of_records(admin: &Admin, name: &str) -> Result<Purge, CommandError> {
    let offsets = share_offsets(admin, name).await?;
    let mut partitions = Vec::new();
    // A topic may have partitions that no consumer has come to yet.
    for topic in offsets.keys().map(|partition| &partition.topic).into_set() {
        partitions.extend(partitions_of(admin, topic).await?);
    }
    let ends = log_position::resolve(admin.client(), &partitions, LogPosition::Latest, Isolation::ReadUncommitted);
    let lag: i64 = offsets.values().filter_map(|progress| progress.lag).sum();
    let count = usize::try_from(lag).unwrap_or(0);
    Ok(Purge { group: name.to_owned(), ends: ends.await?, count })
}

async fn of_letters(admin: &Admin, name: &str) -> Result<Purge, CommandError> {
    let topic = lookup::dead_letter_topic(admin, name).await?;
    let owner = Owner::Queue(name);
    let letters = dead_letters::letters(admin, owner, &partitions_of(admin, &topic).await?).await?;
    let count = dead_letters::count_own(admin, owner, &letters).await?;
    let ends = letters.into_iter().map(|(partition, offsets)| (partition, offsets.end)).into_map();
    Ok(Purge { group: owner.bookmark_group(), ends, count })
}

/// Makes the leaders notice the new start. A leader does so at its next write, and a new member's first fetch causes one. The
/// fetch does not wait for that write, so it gets no record. A leader that is not reached notices within 10 s.
async fn wake_leaders(admin: &Admin, name: &str, ends: &CommittedOffsets) {
    let mut by_leader: BTreeMap<BrokerId, Vec<FetchTopic>> = BTreeMap::new();
    for topic in ends.keys().map(|partition| &partition.topic).into_set() {
        let Ok(found) = topic_lookup::find(admin, topic).await else { continue };
        for (index, partition) in &found.partitions {
            let (Some(id), Some(leader)) = (found.id, partition.leader) else { continue };
            let partitions = vec![FetchPartition::default().with_partition_index(index.get())];
            let asked = FetchTopic::default().with_topic_id(id).with_partitions(partitions);
            by_leader.entry(leader).or_default().push(asked);
        }
    }
    for (leader, topics) in by_leader {
        let request = ShareFetchRequest::default()
            .with_group_id(Some(GroupId(StrBytes::from_string(name.to_owned()))))
            .with_member_id(Some(StrBytes::from_string(uuid::Uuid::new_v4().to_string())))
            .with_share_session_epoch(OPENING_EPOCH)
            .with_max_wait_ms(0)
            .with_max_bytes(1)
            .with_max_records(1)
            .with_topics(topics);
        let _ = admin.client().ask_broker(leader, &request).await;
    }
}
