//! The decisions of serverless mode: a literal cluster and a load, then the target, the fleet, the moves and the calls.

mod ceiling;
#[allow(dead_code, unused_imports, unused_macros, reason = "shared with the tests of decisions")]
#[path = "../decide/cluster.rs"]
mod cluster;
mod disks;
mod hot_topics;
mod provisioning;
mod rig;
mod spreading;
mod staffing;
mod surplus;
mod target;
