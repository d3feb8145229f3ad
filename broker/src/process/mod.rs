//! The process that a node runs in: its threads, its log, its standing troubles, its trusted time, and what ends a start early.
//!
//! # The threads of a node
//!
//! A feature's threads start when it is switched on or first used (`lazy_thread.rs`). Those of background work give way to
//! requests ([`weir_os::budget`]).
//!
//! | thread | work |
//! |---|---|
//! | `weir-net-N` | accept, receive, dispatch, append, send; a connection stays on one thread |
//! | `weir-inner-0` | the same for the clients inside the node, from their first connection on |
//! | blocking threads beside those | read data that is not in memory; match regular expressions of groups; hash passwords |
//! | `controller`, `metadata-flush` | the quorum, decisions and publishers; fsyncs of the metadata log |
//! | `weir-peers-0` | requests on controller listeners |
//! | `weir-life` | registration and heartbeats, unless the node is a cluster by itself |
//! | `weir-replicas` | roles, in the order of the metadata; the check for followers that lag |
//! | `weir-fetch-N`, `weir-catchup-N` | fetch from leaders and append; the latter for replicas that are behind |
//! | `weir-commit-N` | for one log directory: the fsyncs that acknowledgements wait for |
//! | `weir-flush-N` | for one log directory: other fsyncs, checkpoints, free space |
//! | `weir-clean-N` | compaction |
//! | `weir-housekeep` | retention, delayed deletion, `flush.ms`, expiry of producers |
//! | `weir-encrypt`, `weir-key`, `weir-list` | encrypt plain segments; wait for the key command, and wrap the bucket's keys; count the plain objects in the bucket |
//! | `weir-scrub` | reads the logs to find damage, and mends it; only while it has work |
//! | `weir-search` | the steps of searches for records |
//! | `weir-move` | copies replicas to one log directory |
//! | `weir-files` | recovery at the start; then opens and deletes partitions, and loads coordinators |
//! | `weir-side` | tasks that wait for replicas; leaders' requests to the active controller; samples for the history |
//! | `weir-bucket` | uploads, reads and sweeps of the bucket; backups |
//! | `weir-queues` | the state, deadlines and dead letters of queues |
//! | `weir-holds` | asks coordinators which records retention must keep for delayed queues and deliveries |
//! | `weir-links`, `weir-link-fetch` | drive links and take their steps; fetch from one broker of a source, and append |
//! | `weir-timers` | deadlines of coordinators |
//! | `weir-markers`, `weir-mark-disk` | markers of decided transactions; their appends to one of several log directories |
//! | `weir-hanging` | aborts transactions that no coordinator knows |
//! | `weir-tls`, `weir-token-keys` | reload stores and revocation lists; read a token provider's keys at the start |
//! | `weir-audit-file`, `weir-audit` | write audit events to the file and to the topic |
//! | `weir-sense`, `weir-scale`, `weir-usage` | in serverless mode: measure the load; scale; write the usage |
//! | `weir-http`, `weir-survey` | metrics and health; the lag of groups, and how far other replicas were compacted |
//! | `weir-telemetry` | decodes the metrics that clients push |
//! | `weir-web` | the services: connections of the web listener, the schema registry |
//! | `weir-delivery`, `weir-compute` | the jobs of deliveries; their computing |
//! | the main thread | waits for signals, and stops the node; returns free memory to the kernel |
//! | short-lived, with their parent's name | start the node and the runtimes of deliveries; load and close logs in parallel |
//! | one with the main thread's name | waits for the end of input or for a lock, if `weir serve` is to stop then |

pub mod expiry_clock;
#[cfg(test)]
pub(crate) mod kernel_thread;
pub mod lazy_thread;
pub mod logging;
pub mod runtime_thread;
mod start_error;
mod start_interrupt;
pub mod troubles;

pub use start_error::StartError;
pub use start_interrupt::StartInterrupt;
