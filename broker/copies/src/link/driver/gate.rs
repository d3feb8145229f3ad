//! Keeps a round from acting on settings that have changed since it began, as after `weir link pause`.
//!
//! A round acts only while it holds the gate, and enters it only if the link's settings are still its own. The command
//! that changes them then waits until the gate is free.

use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::{Mutex, MutexGuard};
use weir_controller::record::Link;

use crate::link::{LinkName, Links};

#[derive(Default)]
pub(super) struct Gate {
    acting: Mutex<()>,
    has_stopped_round: AtomicBool,
}

impl Gate {
    /// Admits a round that began with `link`, unless its settings have changed.
    pub(super) async fn enter(&self, links: &Links, name: &LinkName, link: &Link) -> Option<MutexGuard<'_, ()>> {
        let acting = self.acting.lock().await;
        let is_admitted = is_unchanged(links, name, link);
        self.has_stopped_round.fetch_or(!is_admitted, Ordering::Relaxed);
        is_admitted.then_some(acting)
    }

    /// Whether the round that has just ended did all its work, by the present settings.
    pub(super) fn end_round(&self, links: &Links, name: &LinkName, link: &Link) -> bool {
        !self.has_stopped_round.swap(false, Ordering::Relaxed) && is_unchanged(links, name, link)
    }

    /// Waits until no round acts on earlier settings.
    pub(super) async fn until_free(&self) {
        drop(self.acting.lock().await);
    }
}

fn is_unchanged(links: &Links, name: &LinkName, link: &Link) -> bool {
    name.find(&links.image()).is_some_and(|now| now.settings == link.settings)
}
