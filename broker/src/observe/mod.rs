//! What a node tells its operators: metrics and probes over HTTP, the audit topic, and logs that are gone.

pub(crate) mod audit_topic;
pub mod http;
pub(crate) mod lost_logs;
pub mod metrics;
