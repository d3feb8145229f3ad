//! Serverless mode: decides how many brokers a cluster has, and which replicas they carry.
//!
//! Pure: the [`Autoscaler`] gets the time, the metadata and the brokers' reports, and returns what is to be done. Its
//! shell runs beside the active controller. Kafka has no counterpart.
//!
//! | file | owns |
//! |---|---|
//! | `load`, `demand` | a broker's report; the sum of the reports, in brokers |
//! | `policy`, `schedule` | the operator's settings |
//! | [`Fleet`], [`StartingZones`], in the image | the added brokers, their stages, and their zones until they register: the durable state |
//! | `census` | what the metadata say about brokers and replicas |
//! | `target`, `surplus` | the number of brokers, and its reason; the time at which spare brokers go |
//! | `staffing` | the next stage of each added broker, and its zone |
//! | `provisioning`, `instance` | the next call of the provisioner |
//! | `kept_disks` | the disks that are not released although the metadata call them empty |
//! | `spreading`, `traffic` | moves of replicas and leaderships; the load of each partition |
//! | `disks`, `hot_topics` | brokers and retention for data that grows; partitions for topics that are hot |
//! | `autoscaler`, `status`, `words` | the order of all this; its explanation |
//! | `replay` | a recorded load, played against `target` |
//!
//! Invariants:
//!
//! - A disk is released only after the metadata have retired its broker. They do that only for a broker without
//!   replicas, and never give a replica to a retired one. Each removal needs a permit of the active controller.
//! - No disk is released while deletions are on hold, or while its broker reports stray logs.
//! - A broker that an operator started is never drained or removed. Only the provisioner's list tells it from one that was
//!   started too late, so an id from `first_id` on is safe only as long as the list does not name it.
//! - A broker counts against the ceiling until its id is free again, so instances that never start do not pile up.
//! - The provisioner's word changes no replica of a broker that the cluster asked for.
//! - A broker in service is restarted only while all others serve and every replica is in sync.
//! - No partition loses a replica or a zone because a broker in service leaves.
//! - All other state is soft. A new active controller adds brokers within seconds, and removes none before it has watched
//!   the load for as long as any controller must.

mod autoscaler;
mod census;
mod demand;
mod disks;
mod hot_topics;
mod instance;
mod kept_disks;
mod load;
mod policy;
mod provisioning;
mod replay;
mod schedule;
mod spreading;
mod staffing;
mod status;
mod surplus;
mod target;
mod traffic;
mod words;

pub use autoscaler::{Autoscaler, Now, Reports, SAMPLE_INTERVAL_MS, Steps};
pub(crate) use census::Replicas;
pub use demand::Measure;
pub use disks::{FORECAST_MS, short_of_disk};
pub use hot_topics::MAX_PARTITIONS;
pub use instance::Instance;
pub use load::{BrokerLoad, DiskLoad, PartitionTraffic};
pub use policy::{Capacity, Policy};
pub use provisioning::{Outcome, ProvisionerCall};
pub use replay::{Cluster as ReplayedCluster, Limited, MAX_TRACE_SECONDS, Replay, TracePoint, replay};
pub use schedule::{Schedule, ScheduleError};
pub use status::{BrokerStatus, Status, Use};
pub(crate) use traffic::MAX_SIZE_BYTES;
pub use weir_private::balancer::Decision;
pub(crate) use words::span;

pub use crate::image::{FLEET, Fleet, SHORT_OF_DISK, STARTING_ZONES, Stage, StartingZones};
pub use crate::quota::Claims;
