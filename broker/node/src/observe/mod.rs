//! Reports to operators: metrics and probes over HTTP, and warnings about lost logs.

pub mod http;
pub(crate) mod lost_logs;
pub mod metrics;
pub(crate) mod restarts;
