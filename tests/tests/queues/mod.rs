//! Share groups in real nodes, driven by single requests: waits, sessions, dead letters, and what outlives a failure.
//!
//! A fetch that must be woken asks for a longer wait than its connection's patience, so a lost wake-up fails the test.

mod dead_letters;
mod failures;
mod member;
mod quotas;
mod sessions;
mod site;
mod sources;
mod waiting;

use weir_protocol::messages::StrBytes;

/// The name of the topic, and of the group that reads it.
const JOBS: &str = "jobs";

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
