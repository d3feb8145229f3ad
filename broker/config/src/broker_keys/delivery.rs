//! Deliveries: `delivery.*`. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, List, Long};
use super::super::definition::Update::ReadOnly;
use super::row::{MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("delivery.allow.link.local", Boolean, Some("false"), ReadOnly,
        "Whether deliveries may call link-local addresses, where clouds serve the credentials of a machine."),
    key("delivery.directories", List, Some(""), ReadOnly,
        "Absolute paths of the directories below which deliveries may write tables and files. All brokers must share them."),
    key("delivery.memory.bytes", Long(1_048_576, MAX_LONG), Some("268435456"), ReadOnly,
        "Maximum memory of a node for the records and files of all deliveries, in bytes."),
    key("delivery.retention.hold.ms", Long(0, MAX_LONG), Some("9223372036854775807"), ReadOnly,
        "Maximum time for which undelivered records and dead letters outlive their retention, in milliseconds. A nearly full disk ends it."),
];
