//! A world for undo: the controller's decisions, its image and the rules of retention, beside a model that shares no code with them.
//!
//! An operator creates, writes, trims and deletes topics, changes retentions, policies and the day, and undoes or purges
//! changes, while days pass. These rules must hold after each step:
//!
//! - Clients see the topics, settings and starts that they would see at Kafka.
//! - Each change that deletes is listed until its day is over. A shorter day applies once the former one has passed.
//! - No record is removed or compacted that an undo must bring back.
//! - The newest change of a topic can be undone. That brings back each of its records at its offset, and no other record.
//! - No record stays that no change can bring back, and a change that is undone or purged cannot be undone.
//! - A snapshot and the records after it give the same image.
//!
//! There is one broker, whose disk always has room and whose clock is right: the drills prove the rest.
//!
//! | file | owns |
//! |---|---|
//! | `broker` | the real controller, and logs that follow it as `broker/undo` does |
//! | `model` | the promises of the manual |
//! | `world` | the operator, and the comparison of the two |

mod broker;
mod model;
mod world;

use std::collections::BTreeMap;

use weir_protocol::ids::{PartitionIndex, TopicId};

pub(crate) use world::run;

const PARTITIONS: [PartitionIndex; 2] = [PartitionIndex(0), PartitionIndex(1)];

/// Keys of a topic. The brokers' defaults have `log.` in front.
const AGE: &str = "retention.ms";
const SIZE: &str = "retention.bytes";
const POLICY: &str = "cleanup.policy";
/// A key of the brokers alone.
const DAY: &str = "undo.retention.ms";

type Key = (TopicId, PartitionIndex);
type Settings = BTreeMap<&'static str, &'static str>;

/// The error describes a broken rule.
type Checked = Result<(), String>;

fn require(holds: bool, broken: &str) -> Checked {
    if holds { Ok(()) } else { Err(broken.to_owned()) }
}

/// The end of the records that are beyond an age or a size, of which -1 is none. Each record is a segment of one byte.
fn expired_end(times_ms: &[i64], (age_ms, size_bytes): (i64, i64), now_ms: i64) -> i64 {
    let by_age = if age_ms < 0 { 0 } else { times_ms.partition_point(|time_ms| *time_ms < now_ms - age_ms) as i64 };
    let by_size = if size_bytes < 0 { 0 } else { times_ms.len() as i64 - size_bytes };
    by_age.max(by_size)
}
