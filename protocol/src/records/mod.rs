//! Record batches, format v2 (KIP-98): read in place, patched in place, built, and walked record by record.
//!
//! A broker's produce path needs [`batch::BatchHeader::parse`], [`batch::verify_crc`] and [`patch`] only: none of them
//! allocates or looks at a record. [`RecordIter`] gives records that share the batch's memory. [`RecordSkim`] gives
//! only their offsets, times and sizes: it copies and keeps nothing, and decompresses through a small window.
//! [`RecordViews`] borrows them, for callers that read the keys of many batches. [`BatchBuilder`] writes batches,
//! [`transcode`] changes their codec, [`RetainedRecords`] leaves out the records that compaction removes. [`Aborts`]
//! tells which batches a reader of committed records skips.
//!
//! Never reads formats v0 and v1: a batch of one of them is refused by name, as a Kafka 4 broker does (KIP-724).
//! No size, count or offset is trusted unless the bytes confirm it.

mod aborts;
pub mod batch;
mod builder;
mod control;
mod iter;
mod packed;
pub mod patch;
mod record;
mod retained;
mod skim;
mod transcode;
mod varint;
mod views;

pub use aborts::Aborts;
pub use batch::{BatchError, BatchHeader, TimestampType, batches};
pub use builder::{BatchBuilder, BuildError};
pub use control::{ControlRecordError, ControlRecordType, EndTransactionMarker};
pub use iter::RecordIter;
pub use record::{Header, Record, RecordError, RecordView};
pub use retained::{RetainedRecords, emptied};
pub use skim::{RecordSkim, Screen, SkimmedRecord};
pub use transcode::{TranscodeLimits, transcode};
pub use views::{RecordBuffer, RecordViews};

/// "No timestamp" in a batch or a record.
pub const NO_TIMESTAMP: i64 = -1;
/// "No producer id" in a batch.
pub const NO_PRODUCER_ID: i64 = -1;
/// "No producer epoch" in a batch.
pub const NO_PRODUCER_EPOCH: i16 = -1;
/// "No sequence" in a batch.
pub const NO_SEQUENCE: i32 = -1;
/// "No partition leader epoch" in a batch.
pub const NO_PARTITION_LEADER_EPOCH: i32 = -1;
