//! `weir cluster drain` and `undrain`: empties a broker, so that it can be stopped for good, and lets it take replicas again.
//!
//! A drained broker is cordoned first (KIP-1066), which is durable: it gets no new replicas while it is emptied, nor
//! afterwards. Emptying can be interrupted at any point and run again. A serverless cluster adds a broker if too few
//! are left for the replicas, and the command waits for that one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use weir_admin::moves::assignment;
use weir_admin::moves::survey::{ALL_DIRECTORIES, CORDONED, survey};
use weir_admin::scaling;
use weir_client::{Admin, ConfigChange, ConfigResource, Metadata};
use weir_controller::balance::{ClusterLoad, Goals, PartitionLoad, Plan, plan};
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::balance::show;
use crate::admin::moving::{MoveOptions, Mover};
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

/// Interval between checks for the end of moves that this command did not begin.
const POLL: Duration = Duration::from_millis(500);
/// Longest wait for a broker that a serverless cluster adds.
const GROWTH_PATIENCE: Duration = Duration::from_secs(120);
/// Most moves in a hint.
const HINTED_MOVES: usize = 10;

/// Move everything off a broker and stop placing new replicas on it.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster drain 4 --dry-run", "weir cluster drain 4"])]
pub(super) struct DrainArguments {
    /// The broker's `node.id`.
    broker: i32,
    /// Change nothing: show where each replica would go.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    moving: MoveOptions,
}

/// Let a drained broker accept replicas again.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster undrain 4"])]
pub(super) struct UndrainArguments {
    /// The broker's `node.id`.
    broker: i32,
}

/// The cluster knows nothing of the broker.
#[derive(Debug, thiserror::Error)]
#[error("there is no broker {broker}: it is not registered, and no partition has a replica there")]
struct UnknownBroker {
    broker: BrokerId,
}

impl Failure for UnknownBroker {
    fn hint(&self) -> Option<String> {
        Some("`weir cluster describe` lists the brokers".to_owned())
    }
}

/// Some replicas of the drained broker can go to no other one.
#[derive(Debug, thiserror::Error)]
#[error(
    "broker {broker} keeps {count} of its replicas, that of {first} among them: there is no other broker that accepts \
     replicas, has room and has none of the partition yet"
)]
struct NowhereToGo {
    broker: BrokerId,
    count: usize,
    /// The partition of one of them.
    first: TopicPartition,
    /// Moves that leave the partitions their other replicas, for those that have any.
    removals: Vec<String>,
}

impl Failure for NowhereToGo {
    fn hint(&self) -> Option<String> {
        Some(if self.removals.is_empty() {
            "add a broker, and run this again".to_owned()
        } else {
            format!(
                "add a broker, or do without these replicas: `weir partition move {}`; then run this again",
                self.removals.join(" ")
            )
        })
    }
}

pub(super) async fn drain(admin: &Admin, arguments: &DrainArguments, format: Format) -> Result<(), CommandError> {
    let broker = BrokerId(arguments.broker);
    let goals = Goals { drained: BTreeSet::from([broker]), is_levelled: false };
    check_known(admin, broker).await?;
    if arguments.dry_run {
        let load = survey(admin, Duration::ZERO).await?;
        let plan = plan(&load, &goals);
        show(&plan, format)?;
        if let Some(hint) = check_empty(broker, &load, &plan).err().and_then(|stuck| stuck.hint()) {
            output::remark(&hint);
        }
        return Ok(());
    }
    let is_cordoned = cordon(admin, broker).await?;
    let (mut is_told, mut growth_deadline) = (false, None);
    loop {
        let load = survey(admin, Duration::ZERO).await?;
        let plan = plan(&load, &goals);
        if !plan.is_empty() {
            let replicas = load.partitions.iter().filter(|it| it.replicas.contains(&broker)).count();
            output::remark(&format!("replicas left on broker {broker}: {replicas}"));
            tell_leaderless(&admin.client().metadata(), broker);
            Mover::new(admin, arguments.moving).carry_out(plan.moves()).await?;
        } else if is_moving(broker, &load) {
            if !std::mem::replace(&mut is_told, true) {
                output::remark("waiting for moves that are under way already; `weir partition moves` shows them");
                tell_leaderless(&admin.client().metadata(), broker);
            }
            tokio::time::sleep(POLL).await;
        } else {
            if let Err(stuck) = check_empty(broker, &load, &plan) {
                if is_cordoned && growth_deadline.is_none() && will_grow(admin, broker, &load).await {
                    output::remark(
                        "waiting for the cluster to add a broker; `weir cluster autoscale` shows the progress",
                    );
                    growth_deadline = Some(Instant::now() + GROWTH_PATIENCE);
                }
                if growth_deadline.is_some_and(|deadline| Instant::now() < deadline) {
                    tokio::time::sleep(POLL).await;
                    continue;
                }
                if is_cordoned {
                    output::remark(&format!(
                        "broker {broker} gets no new replicas until `weir cluster undrain {broker}`"
                    ));
                }
                return Err(stuck.into());
            }
            return output::done(format, &emptied(broker, is_cordoned));
        }
    }
}

/// Whether the cluster is serverless, has too few other brokers for a partition of the drained one, and may add them.
async fn will_grow(admin: &Admin, broker: BrokerId, load: &ClusterLoad) -> bool {
    let on_broker = load.partitions.iter().filter(|it| it.replicas.contains(&broker));
    let needed = on_broker.map(|it| it.replicas.len()).max().unwrap_or(0);
    if load.brokers.iter().filter(|(id, it)| **id != broker && it.takes_replicas).count() >= needed {
        return false;
    }
    scaling::ask(admin.client()).await.is_ok_and(|status| {
        // An added broker counts against the ceiling until it is removed.
        let is_added = status.brokers.iter().any(|it| it.broker == broker && it.stage != "fixed");
        needed + usize::from(is_added) <= status.ceiling
    })
}

/// Whether a partition moves that has a replica on the broker, or gets one there. Answered from the survey that the
/// plan was made of: the move may have ended since, or been cancelled, and left a replica that the plan does not know.
fn is_moving(broker: BrokerId, load: &ClusterLoad) -> bool {
    let mut moving = load.partitions.iter().filter(|it| it.is_moving);
    moving.any(|it| it.replicas.contains(&broker) || it.removing.contains(&broker))
}

/// Fails for a broker that is neither registered nor has a replica: its id may be a typing error.
async fn check_known(admin: &Admin, broker: BrokerId) -> Result<(), CommandError> {
    let described = admin.describe_cluster().await;
    let described = described.map_err(|error| CommandError::client("get the brokers", error))?;
    if described.brokers.iter().any(|known| known.broker_id.0 == broker.get()) {
        return Ok(());
    }
    let topics = admin.list_topics().await.map_err(|error| CommandError::client("list the topics", error))?;
    let mut partitions = topics.values().flat_map(|topic| topic.partitions.values());
    if partitions.any(|it| it.replicas.contains(&broker)) { Ok(()) } else { Err(UnknownBroker { broker }.into()) }
}

/// Tells of a partition on the broker that has no leader: other brokers cannot copy it, so its move would never end.
fn tell_leaderless(metadata: &Metadata, broker: BrokerId) {
    let all = metadata.topics.iter().flat_map(|(name, topic)| topic.partitions.iter().map(move |it| (name, it)));
    let mut leaderless = all.filter(|(_, (_, it))| it.leader.is_none() && it.replicas.contains(&broker));
    if let Some((name, (index, _))) = leaderless.next() {
        output::remark(&format!("{name}-{index} cannot move without a leader: `weir health` shows how it gets one"));
    }
}

/// Fails if the broker still has replicas that no other broker can take.
fn check_empty(broker: BrokerId, load: &ClusterLoad, plan: &Plan) -> Result<(), NowhereToGo> {
    let stuck = plan.stuck.iter().filter(|it| !it.is_moving).map(|it| &it.partition).into_set();
    let Some(first) = stuck.first() else { return Ok(()) };
    let removal = |it: &PartitionLoad| {
        let others: Vec<_> = it.replicas.iter().copied().filter(|replica| *replica != broker).collect();
        (stuck.contains(&it.partition) && !others.is_empty()).then(|| assignment(&it.partition, &others))
    };
    Err(NowhereToGo {
        broker,
        count: stuck.len(),
        first: TopicPartition::clone(first),
        removals: load.partitions.iter().filter_map(removal).take(HINTED_MOVES).collect(),
    })
}

/// The closing message. It tells if the broker is not in service, because its id may be a typing error.
fn emptied(broker: BrokerId, is_cordoned: bool) -> String {
    if is_cordoned {
        format!("broker {broker} has no replicas any more and gets no new ones")
    } else {
        format!("no replicas are on broker {broker}, which is not in service")
    }
}

/// Cordons the broker. Returns `false` for a broker that is not in service: it cannot report the cordon, and needs
/// none.
async fn cordon(admin: &Admin, broker: BrokerId) -> Result<bool, CommandError> {
    let metadata = admin.client().refresh(Some(&[]), false).await;
    let metadata = metadata.map_err(|error| CommandError::client("get the brokers", error))?;
    if !metadata.brokers.contains_key(&broker) {
        output::remark(&format!("broker {broker} is not in service: its replicas are moved, and it is not cordoned"));
        return Ok(false);
    }
    let change = [(CORDONED.to_owned(), ConfigChange::Set(ALL_DIRECTORIES.to_owned()))];
    let done = admin.alter_configs(&ConfigResource::Broker(broker), &change, false).await;
    done.map_err(|error| CommandError::client(format!("stop placing replicas on broker {broker}"), error))?;
    Ok(true)
}

pub(super) async fn undrain(admin: &Admin, arguments: &UndrainArguments, format: Format) -> Result<(), CommandError> {
    let broker = BrokerId(arguments.broker);
    let change = [(CORDONED.to_owned(), ConfigChange::Delete)];
    let done = admin.alter_configs(&ConfigResource::Broker(broker), &change, false).await;
    done.map_err(|error| CommandError::client(format!("let broker {broker} accept replicas again"), error))?;
    let sentence = format!("broker {broker} accepts replicas again; `weir cluster balance` gives it its share");
    output::done(format, &sentence)
}

#[cfg(test)]
mod tests {
    use weir_controller::balance::Stuck;
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    #[test]
    fn a_broker_is_not_empty_while_a_partition_moves_to_it_or_away() {
        let waits = |moves, replicas: &[i32], removing: &[i32]| {
            let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
            let partition = PartitionLoad {
                partition: TopicPartition::new("orders", PartitionIndex(0)),
                replicas: ids(replicas),
                size_bytes: 0,
                write_bytes_per_s: 0,
                read_bytes_per_s: 0,
                is_moving: moves,
                removing: ids(removing),
            };
            is_moving(BrokerId(2), &ClusterLoad { partitions: vec![partition], ..ClusterLoad::default() })
        };
        assert_eq!([waits(true, &[1, 2], &[3]), waits(true, &[1, 3], &[2])], [true, true]);
        assert_eq!([waits(true, &[1, 3], &[4]), waits(false, &[1, 2], &[])], [false, false]);
    }

    #[test]
    fn replicas_that_no_other_broker_can_take_come_with_the_command_that_does_without_them() {
        let hint = |partitions: &[&[i32]]| {
            let (mut load, mut plan) = (ClusterLoad::default(), Plan::default());
            for (replicas, index) in partitions.iter().zip(0..) {
                let partition = TopicPartition::new("orders", index);
                let replicas: Vec<_> = replicas.iter().copied().map(BrokerId).collect();
                load.partitions.push(PartitionLoad::new(partition.clone(), &replicas, None));
                plan.stuck.push(Stuck { partition, broker: BrokerId(2), is_moving: false });
            }
            check_empty(BrokerId(2), &load, &plan).err().and_then(|stuck| stuck.hint())
        };
        assert_eq!(hint(&[]), None);
        assert_eq!(hint(&[&[2]]).expect("a hint"), "add a broker, and run this again");
        let several = hint(&[&[3, 2, 1], &[2], &[2, 1]]).expect("a hint");
        assert!(several.contains("`weir partition move orders-0=3,1 orders-2=1`"), "{several}");
        crate::tests::check_commands(&several);
    }

    #[test]
    fn a_broker_that_is_not_in_service_is_not_said_to_get_no_replicas() {
        assert_eq!(emptied(BrokerId(4), true), "broker 4 has no replicas any more and gets no new ones");
        assert_eq!(emptied(BrokerId(9), false), "no replicas are on broker 9, which is not in service");
    }
}
