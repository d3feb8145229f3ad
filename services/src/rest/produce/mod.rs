//! Writes records.
//!
//! ```text
//! body ── v2, or split and v3 ──► drafts ── encode, by schemas ──► records ── write ──► an outcome for each
//! ```
//!
//! No tree of the JSON is built. A key or a value stays a slice of the body wherever its format allows that.

mod encode;
mod schemas;
mod split;
pub(super) mod v2;
pub(super) mod v3;
pub(super) mod write;

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::pool::Identity;

/// The most records that are written in one go.
const MAX_RECORDS: usize = 10_000;

/// Keeps the writes in order that were answered in advance: a caller has one in progress for each topic.
#[derive(Default)]
pub(super) struct Lanes(parking_lot::Mutex<HashMap<(Identity, String), Lane>>);

type Lane = Arc<Mutex<()>>;

impl Lanes {
    fn enter(&self, caller: Identity, topic: &str) -> impl Future<Output = OwnedMutexGuard<()>> {
        let mut lanes = self.0.lock();
        lanes.retain(|_, lane| Arc::strong_count(lane) > 1);
        lanes.entry((caller, topic.to_owned())).or_default().clone().lock_owned()
    }
}
