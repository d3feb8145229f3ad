//! Transactions and idempotent producers.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, Int, Short};
use super::super::definition::Update::{ClusterWide, ReadOnly};
use super::row::{MAX_INT, MAX_SHORT, key};

const ALWAYS_VERIFIED: &str = "the coordinator is always consulted";
const LOAD_BUFFER: &str = "the log is loaded 5 MiB at a time";
const MARKER_WAIT: &str = "the coordinator waits for the last transaction's markers instead of rejecting the request";
const OWN_TIMER: &str = "each transaction is aborted at its timeout";
const TWO_PHASES: &str = "two-phase commit is not built";

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("add.partitions.to.txn.retry.backoff.max.ms", Int(0, MAX_INT), Some("100"), ReadOnly,
        "Maximum time for which a partition's addition to a transaction is retried, in milliseconds.").without_effect(MARKER_WAIT),
    key("add.partitions.to.txn.retry.backoff.ms", Int(1, MAX_INT), Some("20"), ReadOnly,
        "Delay between two such attempts, in milliseconds.").without_effect(MARKER_WAIT),
    key("producer.id.expiration.ms", Int(1, MAX_INT), Some("86400000"), ClusterWide,
        "Time after its last batch for which a producer is remembered, in milliseconds."),
    key("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int(1, MAX_INT), Some("10000"), ReadOnly,
        "Interval between checks for transactions past their timeout, in milliseconds.").without_effect(OWN_TIMER),
    key("transaction.max.timeout.ms", Int(1, MAX_INT), Some("900000"), ReadOnly,
        "Maximum timeout that a transaction can set, in milliseconds."),
    key("transaction.partition.verification.enable", Boolean, Some("true"), ClusterWide,
        "Whether the coordinator must confirm the transaction of a batch.").without_effect(ALWAYS_VERIFIED),
    key("transaction.remove.expired.transaction.cleanup.interval.ms", Int(1, MAX_INT), Some("3600000"), ReadOnly,
        "Interval between checks for expired transactional ids, in milliseconds."),
    key("transaction.state.log.load.buffer.size", Int(1, MAX_INT), Some("5242880"), ReadOnly,
        "Size of the parts in which the transaction log is loaded, in bytes.").without_effect(LOAD_BUFFER),
    key("transaction.state.log.min.isr", Int(1, MAX_INT), Some("2"), ReadOnly,
        "Number of replicas of the transaction log that must be in sync."),
    key("transaction.state.log.num.partitions", Int(1, MAX_INT), Some("50"), ReadOnly,
        "Number of partitions of the transaction log when it is created."),
    key("transaction.state.log.replication.factor", Short(1, MAX_SHORT), Some("3"), ReadOnly,
        "Number of replicas of the transaction log."),
    key("transaction.state.log.segment.bytes", Int(1, MAX_INT), Some("104857600"), ReadOnly,
        "Size of the transaction log's segments, in bytes. A value below 1 MiB counts as 1 MiB."),
    key("transaction.two.phase.commit.enable", Boolean, Some("false"), ReadOnly,
        "Whether transactions can take part in a two-phase commit.").without_effect(TWO_PHASES),
    key("transactional.id.expiration.ms", Int(1, MAX_INT), Some("604800000"), ReadOnly,
        "Time for which an idle transactional id is remembered, in milliseconds."),
];
