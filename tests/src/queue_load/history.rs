//! What the members of a queue saw and did, and what its two topics hold in the end.
//!
//! All times are of one clock, and count from the beginning of the load.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use weir_protocol::share::AcknowledgeType;

use crate::ledger::Place;

/// The input of the rules.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The records of the queue's topic.
    pub(super) records: BTreeMap<Place, Job>,
    pub(super) deliveries: Vec<Delivery>,
    /// The records of the dead-letter topic, which has one partition.
    pub(super) letters: Vec<Letter>,
    /// The letters below this offset were there at the start of a redrive that has succeeded.
    pub(super) redriven_end: i64,
    /// Whether a redrive or a retry may have run.
    pub(super) may_be_redriven: bool,
}

/// The content of a record. No value is written twice.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Job {
    pub(super) key: Bytes,
    pub(super) value: Bytes,
}

/// One record in one answer to a fetch.
#[derive(Debug)]
pub(super) struct Delivery {
    pub(super) place: Place,
    pub(super) job: Job,
    pub(super) member: usize,
    /// The broker acquired the record after this time.
    pub(super) asked: Duration,
    /// The broker acquired the record before this time.
    pub(super) received: Duration,
    /// Renewals, and then one other acknowledgement at most.
    pub(super) acknowledgements: Vec<Acknowledgement>,
}

/// A member's verdict on a delivery.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acknowledgement {
    pub(super) kind: AcknowledgeType,
    pub(super) sent: Duration,
    pub(super) answer: Answer,
}

/// The outcome of an acknowledgement.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Answer {
    /// The confirmation had arrived by this time.
    Confirmed(Duration),
    /// It has changed nothing.
    Refused,
    /// It may take effect at any time after it was sent, or never.
    Unknown,
}

/// A dead letter.
#[derive(Debug)]
pub(super) struct Letter {
    pub(super) offset: i64,
    /// The place of its record.
    pub(super) origin: Place,
    pub(super) job: Job,
    /// Whether a member rejected the record. Otherwise it had used up its deliveries.
    pub(super) is_rejected: bool,
}
