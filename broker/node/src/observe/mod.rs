//! Reports to operators: metrics and probes over HTTP, the audit topic, and warnings about lost logs.

pub(crate) mod audit_topic;
pub mod http;
pub(crate) mod lost_logs;
pub mod metrics;
pub(crate) mod restarts;
