//! The administrative APIs, one file each. [`weir_broker::api`] dispatches their requests, and its invariants hold here too.
//!
//! | folder | APIs |
//! |---|---|
//! | `topics` | topics, partitions, reassignments, elections, log directories |
//! | `consumers` | the lag and the rebalances of groups |
//! | `security` | credentials, ACLs |
//! | `settings` | settings, quotas |
//! | `cluster` | nodes, the quorum, features, scaling, usage, cost, clients |
//! | `copies` | the bucket, backups, links, deliveries |
//! | `undo` | the changes that can be undone |

#[cfg(test)]
mod authorisation_tests;
mod cluster;
mod consumers;
mod copies;
mod security;
mod settings;
pub(crate) mod table;
mod topics;
mod undo;
