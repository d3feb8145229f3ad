//! The surveys, checks and operations that the commands and the console share. It prints nothing and knows no HTML.
//!
//! A room imports only rooms above it in this table.
//!
//! | room | owns |
//! |---|---|
//! | `text` | values as text, and back |
//! | `records` | records as JSON lines and CSV; payloads by their schemas |
//! | `access`, `clients` | users, ACLs and quotas as people name them; the clients and refusals of all brokers |
//! | `brokers` | puts a question to one broker, or to all |
//! | `cost` | the monthly cost of traffic between zones and of the bucket's requests |
//! | `failure`, `finding` | a failed request in words; the outcome of a check |
//! | `setting` | a setting with its value and its source |
//! | `log_position` | points in a log as people write them, and their offsets |
//! | `search` | finds records, or reads them in pages, with the help of the leaders |
//! | `quorum`, `zone_risk`, `scaling` | the state of the quorum; the effect of a lost zone; the size of a serverless cluster |
//! | `moves` | moves of replicas, their throttles and their cancellation; changes of a replication factor |
//! | `schemas` | the layout of a schema, and the difference between two |
//! | `topics` | compaction in words; the records that a trim or a change of settings deletes |
//! | `undo` | the changes that can be undone |
//! | `transactions` | the offsets that open transactions keep from readers |
//! | `groups`, `queues` | the lag of groups, the verdict on them, and their reset; dead letters and their way back |
//! | `dependents` | the queues that need a topic for their dead letters |
//! | `health` | the survey and the checks of `weir health` |

pub mod access;
pub mod brokers;
pub mod clients;
pub mod cost;
pub mod dependents;
pub mod failure;
pub mod finding;
pub mod groups;
pub mod health;
pub mod links;
pub mod log_position;
pub mod lost;
pub mod moves;
pub mod queues;
pub mod quorum;
pub mod records;
pub mod scaling;
pub mod schemas;
pub mod search;
pub mod setting;
pub mod text;
pub mod topics;
pub mod transactions;
pub mod undo;
pub mod zone_risk;
