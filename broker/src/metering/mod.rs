//! Counts what clients use, and holds them to their shares.
//!
//! - `quota`: the accounts of clients' quotas. `limits`, `usage`: in serverless mode, each tenant's limits and its bill.
//! - `request_metrics`: the number and the duration of requests. `telemetry`: the metrics that clients push.
//! - `clients`: the traffic of each connection, for the list of clients. `zones`: the traffic between zones.
//!
//! `api/throttling.rs` and `api/limiting.rs` charge them. Nothing here knows an API or a log.

pub(crate) mod clients;
pub mod limits;
pub mod quota;
pub mod request_metrics;
pub mod telemetry;
pub mod usage;
pub mod zones;
