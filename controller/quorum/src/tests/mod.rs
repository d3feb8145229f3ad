//! Tests that need the inside of the quorum. The others are in the crate's `tests` folder.

mod failures;
mod newer_build;
mod recovery;
mod store_suite;
