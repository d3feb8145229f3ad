//! The time in which a deletion can be undone: `undo.*`. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Int, Long};
use super::super::definition::Update::{ClusterWide, ReadOnly};
use super::row::{MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("undo.max.disk.percent", Int(0, 100), Some("75"), ReadOnly,
        "Use of a disk, as df shows it, from which deleted records are removed from it before undo.retention.ms is over, in percent."),
    key("undo.retention.ms", Long(0, MAX_LONG), Some("86400000"), ClusterWide,
        "Time for which a deletion can be undone, in milliseconds; 0 makes deletions final. A shorter value applies once the former time has passed."),
];
