//! One partition's log and a disk full of them: synchronous, no async runtime, no Kafka API.
//!
//! # Invariants
//!
//! - `log start <= high watermark <= log end`. Except in the truncation after an unclean election, the high watermark
//!   never goes back and an offset never changes its meaning.
//! - A recovery never removes flushed records. Beyond them, a log that is never compacted ends at the first bad or
//!   missing batch.
//! - A failed write or fsync is never repeated. It takes the directory offline until the next start, and the process
//!   goes on. Only a write that met a shortage, such as a full disk, is undone and repeated.
//! - No key and position cover two contents. In an encrypted directory a process appends only to segments whose salt it
//!   has drawn, and a truncation or a failed write begins a new segment.
//! - Compaction never changes an offset, and never removes the last record of a log. It removes a tombstone or a
//!   transaction marker only after every replica was compacted beyond it, because a lagging replica may still need it.
//! - A start reads every directory before it writes to any. It rejects a directory that another program or a newer
//!   release wrote, or that its master keys do not open.

mod absent;
pub mod access;
pub mod checkpoint;
mod cleaner;
pub mod config;
pub mod context;
pub mod data_file;
pub mod encryption;
mod faults;
pub mod file_cache;
pub mod hold_point;
pub mod identity;
mod index_file;
pub mod inspect;
pub mod leader_epoch_cache;
pub mod log;
pub mod manager;
pub mod offset_index;
pub mod producer_state;
pub mod properties;
pub mod retention_hold;
pub mod segment;
pub mod shortage;
mod stall;
pub mod stop_checkpoint;
pub mod time_index;
pub mod transaction_index;
