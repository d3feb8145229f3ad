//! Balancing: chooses the replicas and leaderships to move so that no broker carries much more than the others.
//!
//! Pure: turns a picture of the cluster's load into a [`Plan`] of steps, each with its reason. The plan is a proposal;
//! `moves` orders its reassignments and elections. [`plan_replication`] changes the number of a topic's replicas.
//! [`plan_relief`] frees disk space. Rules for every other plan:
//!
//! - No step puts a partition into fewer zones than before, or crowds it more in one, unless a drained broker leaves no
//!   other choice. A partition that could be in more zones is spread first.
//! - No replica goes to a broker that takes none, or whose disks would keep less than a tenth of the space now free on
//!   them.
//! - A load within a tenth of the mean is left alone: copying would cost more than it gains. A second plan, made once
//!   the first has been carried out, is empty.
//! - A topic that carries much of the load is also spread for itself, so that a new broker gets its share of that
//!   topic, too.
//! - Leaderships move to other replicas before data is copied, as that costs nothing.
//!
//! LinkedIn's Cruise Control does the same for Kafka.

mod busy_topics;
mod load;
mod plan;
mod planner;
mod resource;
mod sizes;
mod totals;

pub use load::{BrokerCapacity, ClusterLoad, PartitionLoad};
pub use plan::{BrokerSummary, Plan, PlannedMove, Reason, Step, Stuck};
pub use planner::relief::plan_relief;
pub use planner::replication::{Leadership, Obstacle, plan_replication};
pub use planner::{Goals, MAX_STEPS, plan};
pub use resource::Resource;
pub use sizes::PartitionSizes;
