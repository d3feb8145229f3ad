//! Whether all is well with a cluster, and what to do if not.
//!
//! ```text
//! questions ──► survey ──► checks ──► findings
//! ```
//!
//! Only `questions` and `readers` talk to the cluster, all brokers at once and for a bounded time. The checks are pure.

pub mod checks;
mod questions;
pub mod readers;
mod survey;

pub use questions::{Limit, NoTopics, Replicas, Rights, ask};
pub use survey::{Answer, Contact, NoAnswer, Reader, Survey};
