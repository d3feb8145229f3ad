//! A cluster as files: the code behind `weir apply`, `weir export` and `weir serve --apply`.
//!
//! ```text
//! files  ── Declaration ──┐
//! survey ── Cluster ──────┼──► plan ──► losses ──► steps ──► execute
//! ledger ── Claims ───────┘
//! ```
//!
//! | module | owns | I/O |
//! |---|---|---|
//! | `item` | the things that files declare and a cluster has | |
//! | `claim` | the record that a set of files has created or adopted an item | |
//! | `plan` | the changes, and what may be pruned | |
//! | `steps` | the order of the changes, and their batches | |
//! | `export` | a cluster as YAML | |
//! | `files` | YAML in Weir's form and in Strimzi's | files |
//! | `secret` | the sources of passwords and tokens | files |
//! | `survey`, `losses` | the cluster's items; the records that a plan would delete | reads |
//! | `subjects` | the items in a schema registry | reads, writes |
//! | `links` | the items that copy other clusters | reads |
//! | `ledger` | the topic of the claims | reads, writes |
//! | `execute` | the requests of a step | writes |
//! | `run` | one application, from survey to result | |
//! | `at_start` | the attempts of a starting broker | |
//!
//! # Invariants
//!
//! - An item is deleted only with a confirmed claim of its creation, and a topic only by the id in that claim.
//! - A claim is stored before its item is created, and removed after its item is deleted.
//! - A secret is read only to be set. No plan, claim, error or export holds it, or a hash of it.
//! - Only deliveries, links and schemas need an API that Kafka lacks.

pub(crate) mod at_start;
mod claim;
mod execute;
pub(crate) mod export;
pub(crate) mod files;
mod item;
mod ledger;
pub(crate) mod links;
mod losses;
pub(crate) mod plan;
pub(crate) mod run;
mod secret;
mod steps;
pub(crate) mod subjects;
pub(crate) mod survey;

pub(crate) use losses::broker_keeps_less;
