//! Changes the replication factor of a topic.
//!
//! Nothing is stored. A change that is planned again takes over the moves and the throttle that an interrupted one has left.
//! A change also replaces the balancer's moves of the topic.

use std::time::Duration;

use weir_client::{Admin, ClientError, ConfigChange, ConfigResource, Reassignment};
use weir_controller::balance::{ClusterLoad, Leadership, Obstacle, PartitionLoad, PlannedMove, plan_replication};
use weir_controller::moves::{MoveRun, REPLICAS_CONFIGS, Throttle, ThrottledResource};
use weir_private::balancer::{DescribeBalancer, State};
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::execution::{Observer, carry_out};
use super::set_throttles::SetThrottles;
use super::survey::survey;
use super::throttle;
use crate::brokers;
use crate::failure::Failed;
use crate::finding::counted;
use crate::setting::{ConfigSource, Setting, settings};

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
/// Most surveys for one plan. A move of the balancer that ends during a survey looks like an operator's.
const MAX_SURVEYS: usize = 3;

/// A planned change.
#[derive(Debug)]
pub struct ReplicationChange {
    /// The moves, first those that are already under way. Empty if the topic has the factor.
    pub moves: Vec<PlannedMove>,
    /// The throttle that an interrupted change has left on the topic; usually empty.
    pub left_throttle: Throttle,
}

/// The reason for which there is no plan.
#[derive(Debug, thiserror::Error)]
pub enum ReplicationError {
    /// A request has failed.
    #[error(transparent)]
    Failed(#[from] Failed),
    /// The change is impossible or unsafe.
    #[error(transparent)]
    Rejected(Rejected),
}

/// A replication factor that the topic cannot get now.
#[derive(Debug, thiserror::Error)]
#[error("cannot give topic {topic} {}: {}", counted(*.factor, "replica"), self.cause())]
pub struct Rejected {
    topic: String,
    factor: usize,
    cause: Cause,
}

#[derive(Debug)]
enum Cause {
    Partition(TopicPartition, Obstacle),
    BelowMinInsync(usize),
    Internal,
}

impl ReplicationChange {
    /// Plans the change. `configs` are the changes of the topic's settings that the caller makes before it.
    pub async fn plan(
        admin: &Admin,
        topic: &str,
        factor: usize,
        configs: &[(String, ConfigChange)],
    ) -> Result<Self, ReplicationError> {
        let rejected = |cause| ReplicationError::Rejected(Rejected { topic: topic.to_owned(), factor, cause });
        let settings = settings(admin, &ConfigResource::Topic(topic.to_owned())).await?;
        let load = survey_before_balancing(admin, topic).await?;
        let metadata = admin.client().metadata();
        let unknown = || ClientError::UnknownTopicOrPartition { subject: topic.to_owned() };
        let found = metadata.topics.get(topic).ok_or_else(|| Failed::new(format!("find topic {topic}"), unknown()))?;
        let leadership = |it: &TopicPartition| {
            let partition = found.partitions.get(&it.partition)?;
            let leader = partition.leader.filter(|leader| !partition.offline_replicas.contains(leader))?;
            Some(Leadership { leader, isr: partition.isr.clone() })
        };
        let plan = plan_replication(&load, topic, factor, &leadership);
        let planned = plan.map_err(|(partition, obstacle)| rejected(Cause::Partition(partition, obstacle)))?.moves();
        if found.is_internal && planned.iter().any(|it| it.from.len() > factor) {
            return Err(rejected(Cause::Internal));
        }
        if let Some(least) = min_insync_replicas(&settings, configs).filter(|it| factor < *it && !planned.is_empty()) {
            return Err(rejected(Cause::BelowMinInsync(least)));
        }
        let is_ours = |it: &PlannedMove| it.to.len() == factor && it.from.len() != factor;
        let (mut moves, others): (Vec<_>, Vec<_>) =
            under_way(admin, topic, &load).await?.into_iter().partition(is_ours);
        let begun = moves.iter().map(|it| it.partition.clone()).into_set();
        moves.extend(planned.into_iter().filter(|it| !begun.contains(&it.partition)));
        let is_left = others.is_empty() && settings.iter().any(lists_throttled_replicas);
        Ok(Self { moves, left_throttle: is_left.then(|| ThrottledResource::Topic(topic.into())).into_iter().collect() })
    }

    /// Bytes that the moves copy.
    pub fn copied_bytes(&self) -> u64 {
        self.moves.iter().map(PlannedMove::copied_bytes).sum()
    }

    /// Carries out the moves as [`carry_out`] does. The rate, or its absence, replaces that of an interrupted change.
    pub async fn carry_out(
        &self,
        admin: &Admin,
        max_under_way: usize,
        throttle_bytes_per_s: Option<u64>,
        observe: Observer<'_>,
    ) -> Vec<Failed> {
        let run = MoveRun::new(self.moves.clone(), max_under_way, throttle_bytes_per_s);
        if run.throttle().is_empty() && !self.left_throttle.is_empty() {
            let lasting = SetThrottles::find_lasting(admin).await;
            let failures = throttle::release(admin, &self.left_throttle, &lasting).await;
            if !failures.is_empty() {
                return failures;
            }
        }
        carry_out(admin, run, observe).await
    }
}

impl Rejected {
    fn cause(&self) -> String {
        match &self.cause {
            Cause::Partition(it, Obstacle::Moving) => format!("{it} is being reassigned"),
            Cause::Partition(it, Obstacle::Offline) => format!("{it} has no leader"),
            Cause::Partition(it, Obstacle::FewInSync(count)) => format!("{it} has only {count} in sync"),
            Cause::Partition(it, Obstacle::FewBrokers(count)) => {
                format!("only {} can hold {it}", counted(*count, "broker"))
            }
            Cause::Partition(it, Obstacle::NoRoom) => format!("too few brokers have the disk space for {it}"),
            Cause::BelowMinInsync(least) => format!("its {MIN_INSYNC_REPLICAS} is {least}"),
            Cause::Internal => "it is internal, and the cluster would add the replicas again".to_owned(),
        }
    }

    /// The next step.
    pub fn remedy(&self) -> String {
        let Self { topic, factor, cause } = self;
        match cause {
            Cause::Partition(it, Obstacle::Moving) => {
                format!("wait for that move, or cancel it with `weir partition cancel {it}`")
            }
            Cause::Partition(_, Obstacle::Offline | Obstacle::FewInSync(_)) => {
                "start the brokers that `weir health` names, and let them catch up".to_owned()
            }
            Cause::Partition(_, Obstacle::FewBrokers(count)) => {
                format!("choose {count} at most, or add, start or undrain a broker")
            }
            Cause::Partition(_, Obstacle::NoRoom) => {
                "add a disk or a broker; `weir cluster dirs` shows the free space".to_owned()
            }
            Cause::BelowMinInsync(least) => format!(
                "choose {least} at least, or first accept fewer copies of each write with \
                 `weir topic alter {topic} --set {MIN_INSYNC_REPLICAS}={factor}`"
            ),
            Cause::Internal => "lower the brokers' setting for it, such as offsets.topic.replication.factor, and then \
                                use `weir partition move`"
                .to_owned(),
        }
    }
}

/// The load of the cluster, as if the balancer had not begun its moves of the topic.
async fn survey_before_balancing(admin: &Admin, topic: &str) -> Result<ClusterLoad, Failed> {
    let is_moving = |it: &PartitionLoad| it.is_moving && *it.partition.topic == *topic;
    let mut surveys = 0;
    loop {
        let mut load = survey(admin, Duration::ZERO).await?;
        surveys += 1;
        if !load.partitions.iter().any(is_moving) || !brokers::is_weir(admin.client()).await.unwrap_or(false) {
            return Ok(load);
        }
        // Without an answer, the balancer counts as off.
        let status = brokers::ask_any(admin.client(), &DescribeBalancer {}).await.unwrap_or_default();
        let mut former = status.moving.into_iter().map(|it| (it.partition, it.from)).into_map();
        for it in load.partitions.iter_mut().filter(|it| is_moving(it)) {
            if let Some(replicas) = former.remove(&it.partition) {
                it.replicas = replicas;
                it.is_moving = false;
                it.removing.clear();
            }
        }
        if status.state == State::Off || surveys == MAX_SURVEYS || !load.partitions.iter().any(is_moving) {
            return Ok(load);
        }
    }
}

/// The moves of the topic that have begun, except the balancer's.
async fn under_way(admin: &Admin, topic: &str, load: &ClusterLoad) -> Result<Vec<PlannedMove>, Failed> {
    let moves = admin.list_reassignments().await.map_err(|error| Failed::new("list the moves", error))?;
    let sizes = load.partitions.iter().filter(|it| it.is_moving).map(|it| (&it.partition, it.size_bytes)).into_map();
    let planned = |Reassignment { partition, replicas, adding, removing }| {
        let without = |others: &[BrokerId]| replicas.iter().copied().filter(|id| !others.contains(id)).collect();
        let replica_bytes = *sizes.get(&partition)?;
        Some(PlannedMove { partition, from: without(&adding), to: without(&removing), replica_bytes })
    };
    Ok(moves.into_iter().filter(|it| *it.partition.topic == *topic).filter_map(planned).collect())
}

/// The topic's `min.insync.replicas` after these changes.
fn min_insync_replicas(settings: &[Setting], changes: &[(String, ConfigChange)]) -> Option<usize> {
    let setting = settings.iter().find(|it| it.name == MIN_INSYNC_REPLICAS)?;
    let value = match changes.iter().find(|(name, _)| name == MIN_INSYNC_REPLICAS) {
        Some((_, ConfigChange::Set(value))) => value,
        Some((_, ConfigChange::Delete)) => {
            setting.synonyms.iter().find(|it| it.source != ConfigSource::Topic)?.value.as_ref()?
        }
        _ => setting.value.as_ref()?,
    };
    value.trim().parse().ok()
}

/// Whether this is the throttle of a move, which lists `partition:broker`. An operator's lasting throttle is `*`.
fn lists_throttled_replicas(setting: &Setting) -> bool {
    REPLICAS_CONFIGS.contains(&&*setting.name) && setting.value.as_ref().is_some_and(|it| it.contains(':'))
}
