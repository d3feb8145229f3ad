//! Serverless mode: decides how many brokers a cluster has, and which replicas they carry.

mod instance;
mod load;

pub use instance::Instance;
pub use load::{BrokerLoad, Claims, PartitionTraffic};
