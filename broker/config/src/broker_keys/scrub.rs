//! The scrub: `scrub.*`. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::Long;
use super::super::definition::Update::ClusterWide;
use super::row::{MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("scrub.bucket.bytes.per.second", Long(0, MAX_LONG), Some("1048576"), ClusterWide,
        "Rate at which a broker reads the bucket to find damaged and missing objects, in bytes per second; 0 turns that off."),
    key("scrub.disk.bytes.per.second", Long(0, MAX_LONG), Some("4194304"), ClusterWide,
        "Rate at which a broker reads its logs to find corruption, in bytes per second; with 0 it repairs only the corruption that readers encounter."),
    key("scrub.interval.ms", Long(1, MAX_LONG), Some("604800000"), ClusterWide,
        "Minimum time between the starts of two rounds of the scrub, in milliseconds."),
];
