//! Metadata records: their bytes against Kafka's, and hostile bytes.

mod golden;
pub(crate) mod golden_bucket;
mod golden_link;
mod golden_security;
mod golden_undo;
mod hostile;
