//! Takes the steps of a [`MoveRun`] over the Kafka protocol, and checks its result.

use std::collections::BTreeSet;
use std::time::Duration;

use weir_client::{Admin, ClientError, Election};
use weir_controller::balance::PlannedMove;
use weir_controller::moves::{MoveRun, MoveStep, Progress};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::set_throttles::SetThrottles;
use super::{Copies, throttle};
use crate::failure::Failed;

/// Interval between requests for the list of moves that are still under way.
const POLL: Duration = Duration::from_millis(300);
/// Most requests for the outcome of the moves. The broker that is asked may not have heard of it yet.
const OUTCOME_ATTEMPTS: u32 = 20;
const OUTCOME_PAUSE: Duration = Duration::from_millis(100);

/// News of a run.
#[derive(Debug)]
pub enum Event<'a> {
    /// More moves are under way.
    Started {
        /// The moves that the cluster has rejected so far.
        rejected: &'a [Failed],
    },
    /// More moves have ended.
    Moved {
        /// The moves that have ended.
        moved: Progress,
        /// All moves.
        total: Progress,
    },
    /// The preferred leaders were not elected. The cluster elects them later.
    NotElected(ClientError),
}

/// Receives the news of a run.
pub type Observer<'a> = &'a mut (dyn FnMut(Event<'_>) + Send);

/// Carries out the moves, and returns the failures once the last has ended. If the future is dropped, the moves that
/// have begun go on, and so does their throttle.
pub async fn carry_out(admin: &Admin, mut run: MoveRun, observe: Observer<'_>) -> Vec<Failed> {
    let mut failures = Vec::new();
    let lasting =
        if run.throttle().is_empty() { SetThrottles::default() } else { SetThrottles::find_lasting(admin).await };
    let watched = take_steps(admin, &mut run, &lasting, &mut failures, observe).await;
    failures.extend(watched.err());
    // The throttle is removed after a failure too, because nothing else would remove it.
    failures.extend(throttle::release(admin, run.throttle(), &lasting).await);
    failures
}

async fn take_steps(
    admin: &Admin,
    run: &mut MoveRun,
    lasting: &SetThrottles,
    rejected: &mut Vec<Failed>,
    observe: Observer<'_>,
) -> Result<(), Failed> {
    let mut moving = BTreeSet::new();
    while !run.is_done() {
        let steps = run.advance(|partition| moving.contains(partition));
        if steps.is_empty() {
            tokio::time::sleep(POLL).await;
        }
        for step in steps {
            match step {
                MoveStep::Throttle(changes) => throttle::set(admin, &changes, lasting).await?,
                MoveStep::ElectPreferredLeaders(partitions) => {
                    if let Err(error) = admin.elect_leaders(Election::Preferred, Some(&partitions)).await {
                        observe(Event::NotElected(error));
                    }
                    observe(Event::Moved { moved: run.moved(), total: run.total() });
                }
                MoveStep::Reassign(moves) => {
                    run.on_started(reassign(admin, moves, run.is_planned(), rejected).await?);
                    observe(Event::Started { rejected });
                }
            }
        }
        if !run.is_done() {
            let moves = admin.list_reassignments().await.map_err(|error| Failed::new("list the moves", error))?;
            moving = moves.into_iter().map(|it| it.partition).into_set();
        }
    }
    Ok(())
}

/// Starts moves. Returns those that were accepted.
async fn reassign(
    admin: &Admin,
    moves: Vec<PlannedMove>,
    is_planned: bool,
    rejected: &mut Vec<Failed>,
) -> Result<Vec<PlannedMove>, Failed> {
    let asked: Vec<_> = moves.iter().map(|it| (it.partition.clone(), Some(it.to.clone()))).collect();
    let outcome = admin.reassign(&asked, is_planned).await.map_err(|error| Failed::new("move partitions", error))?;
    let mut outcome = outcome.into_iter().into_map();
    let mut started = Vec::new();
    for it in moves {
        match outcome.remove(&it.partition) {
            // The topic was deleted after the plan was made.
            Some(Err(error)) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Some(Err(error)) => rejected.push(Failed::new(format!("move {}", it.partition), error)),
            Some(Ok(())) | None => started.push(it),
        }
    }
    Ok(started)
}

/// The partitions whose moves have ended without the result that `has_arrived` expects of their replicas.
pub async fn missed(
    admin: &Admin,
    planned: &[PlannedMove],
    has_arrived: fn(&PlannedMove, &[BrokerId]) -> bool,
) -> Result<BTreeSet<TopicPartition>, Failed> {
    let mut attempt = 1;
    loop {
        let topics = admin.list_topics().await.map_err(|error| Failed::new("list the topics", error))?;
        // The balancer may have begun another move since.
        let copies = Copies::of(admin, &Vec::from_iter(topics.values())).await;
        let found =
            |it: &TopicPartition| Some(copies.originals(it, topics.get(&*it.topic)?.partitions.get(&it.partition)?));
        let missed = planned.iter().filter(|it| !found(&it.partition).is_some_and(|now| has_arrived(it, &now)));
        let missed = missed.map(|it| it.partition.clone()).into_set();
        if missed.is_empty() || attempt == OUTCOME_ATTEMPTS {
            return Ok(missed);
        }
        attempt += 1;
        tokio::time::sleep(OUTCOME_PAUSE).await;
    }
}
