//! Asks all nodes for their shares, with the rights of the caller. A node that does not answer is named, and fails nothing.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use weir_admin::brokers::{Answers, Unanswered, ask_all};
use weir_client::host::Caller;
use weir_client::{Client, ClientError};

use super::board::Report;
use super::{redrive, targets, topic};
use crate::api::{Asked, Command, Description, Obstacle, PartitionProgress, Status};
use crate::halt::Halt;
use crate::job::{Definition, Erasure, Fates, Misfits, NamedCounts, Node, Progress, Redrive, matching};

/// Time for all nodes to follow a change. It outlasts the end of a job.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
const SETTLE_PAUSE: Duration = Duration::from_millis(20);

/// Waits until `follows` holds for the reports of each node that is up. Returns a note for each node without that proof.
pub(super) async fn settle(caller: &dyn Caller, follows: &(dyn Fn(&[Report]) -> bool + Sync)) -> Vec<String> {
    let (client, deadline) = (topic::quick_client(caller.client()), Instant::now() + SETTLE_TIMEOUT);
    loop {
        let Answers { answers, missing } = match reports(&client).await {
            Ok(reports) => reports,
            Err(error) => return vec![format!("No node has confirmed the change: {error}.")],
        };
        let late = answers.iter().filter(|(_, reports)| !follows(reports));
        let mut causes: Vec<_> = late.map(|(id, _)| (id, "it is slow".to_owned())).collect();
        let is_silent = missing.values().any(|cause| matches!(cause, Unanswered::Silent(_)));
        if (causes.is_empty() && !is_silent) || Instant::now() >= deadline {
            causes.extend(missing.iter().map(|(id, cause)| (id, cause.to_string())));
            let note =
                |(id, cause)| format!("Node {id} has not confirmed the change ({cause}). It follows when it can.");
            return causes.into_iter().map(note).collect();
        }
        sleep(SETTLE_PAUSE).await;
    }
}

pub(super) async fn describe(
    node: &Node,
    caller: &dyn Caller,
    definitions: Vec<Definition>,
    outage: Option<Obstacle>,
) -> Result<Vec<Description>, Halt> {
    let client = topic::quick_client(caller.client());
    let reports = reports(&client).await?;
    let each =
        definitions.into_iter().map(|definition| describe_one(node, &client, &reports, definition, outage.clone()));
    join_all(each).await.into_iter().collect()
}

async fn reports(client: &Client) -> Result<Answers<Vec<Report>>, ClientError> {
    ask_all(client, &Asked::<Vec<Report>>::from(Command::Report)).await
}

async fn describe_one(
    node: &Node,
    client: &Client,
    reports: &Answers<Vec<Report>>,
    definition: Definition,
    outage: Option<Obstacle>,
) -> Result<Description, Halt> {
    let found = topic::find(client, &definition.topic).await?.filter(|topic| topic.id == Some(definition.topic_id));
    let indexes = Vec::from_iter(0..found.map_or(0, |topic| topic.partitions.len() as i32));
    let ends = topic::ends(client, &definition.topic, &indexes).await;
    // A job counts deleted offsets itself, and may still have their records in memory.
    let has_job = !definition.is_paused && definition.stop.is_none();
    let resting: Vec<i32> = if has_job { Vec::new() } else { ends.keys().copied().collect() };
    let starts = topic::starts(client, &definition.topic, &resting).await;
    let progress = Progress::load(&node.state, &definition)?;
    let mut counts = progress.counts;
    for (&partition, &start) in &starts {
        counts.skipped += topic::lag(progress.position(partition).offset, start);
    }
    let redrive = Redrive::load(&node.state, &definition)?;
    let fates = Fates::load(&node.state, &definition)?;
    let letters_to_redrive = fates.awaiting(&redrive, &definition, progress.counts);
    let unsigned_letters = fates.unusable(&definition, progress.counts);
    let progress_in = |partition| {
        let offset = progress.position(partition).offset;
        let next = starts.get(&partition).map_or(offset, |&start| start.max(offset));
        let lag = ends.get(&partition).map(|&end| topic::lag(next, end));
        PartitionProgress { partition, node: None, offset, lag }
    };
    let mut partitions: Vec<_> = indexes.into_iter().map(progress_in).collect();
    let mut obstacles = Vec::from_iter(definition.stop.clone().into_iter().chain(outage));
    for (broker, reports) in &reports.answers {
        let Some(report) = reports.iter().find(|report| report.id == definition.id) else { continue };
        obstacles.extend_from_slice(&report.obstacles);
        for partition in partitions.iter_mut().filter(|it| report.partitions.binary_search(&it.partition).is_ok()) {
            partition.node = Some(broker.0);
        }
    }
    let status = match definition {
        Definition { stop: Some(_), .. } => Status::Stopped,
        Definition { is_paused: true, .. } => Status::Paused,
        _ if !obstacles.is_empty() => Status::Waiting,
        _ if partitions.is_empty() || partitions.iter().any(|partition| partition.node.is_none()) => Status::Starting,
        _ => Status::Running,
    };
    let lag: Option<u64> = partitions.iter().map(|partition| partition.lag).sum();
    Ok(Description {
        place: targets::place(node, &definition),
        matching: matching(&definition.options, &NamedCounts::load(&node.state, &definition)?),
        misfits: Misfits::load(&node.state, &definition)?.described(),
        erasure: Erasure::load(&node.state, &definition)?.map(|erasure| erasure.status),
        name: definition.name,
        topic: definition.topic,
        owner: definition.owner.name,
        created_ms: definition.created_ms,
        options: definition.options,
        dead_letter_topic: definition.dead_letters,
        letters_to_redrive,
        unsigned_letters,
        redrive: redrive::status(&redrive, &fates),
        status,
        obstacles: Obstacle::joined(obstacles),
        lag: lag.filter(|_| !partitions.is_empty()),
        counts,
        advanced_ms: progress.advanced_ms,
        partitions,
        silent_nodes: reports.missing.keys().map(|broker| broker.0).collect(),
        topics: None,
        parent: None,
    })
}
