//! The decisions of serverless mode: a literal cluster and a load, then the target, the fleet, the moves and the calls.

mod ceiling;
mod disks;
mod hot_topics;
mod provisioning;
mod replay;
mod restarts;
mod rig;
mod spreading;
mod staffing;
mod surplus;
mod target;
