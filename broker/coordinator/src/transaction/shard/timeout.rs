//! Aborts each transaction at its timeout, and forgets transactional ids that are idle.

use super::{Effects, Now, TransactionShard, end, store};
use crate::transaction::{TransactionRecord, TransactionState};

/// Time after which an abort is tried again that the log has refused.
const RETRY_MS: i64 = 500;

impl TransactionShard {
    /// Gives each open transaction the rest of its time: at most its timeout, whatever the last coordinator's clock said.
    pub(super) fn start_timers(&mut self, now: Now) {
        let open = self.transactions().filter(|(_, transaction)| transaction.state == TransactionState::Ongoing);
        let deadlines = open.map(|(id, transaction)| {
            let elapsed_ms = now.wall_ms.saturating_sub(transaction.started_ms).max(0);
            (id.clone(), now.monotonic_ms + i64::from(transaction.timeout_ms).saturating_sub(elapsed_ms).max(0))
        });
        for (id, deadline_ms) in deadlines.collect::<Vec<_>>() {
            self.set_deadline(&id, Some(deadline_ms));
        }
        self.next_expiration_ms = Some(now.monotonic_ms + self.config.expiration_interval_ms);
    }

    /// Aborts one transaction, so that a record that the log refuses holds back no other.
    pub(super) fn abort_overdue(&mut self, now: Now, effects: &mut Effects) {
        if let Some((_, id)) = self.deadlines.first().filter(|(due_ms, _)| *due_ms <= now.monotonic_ms).cloned() {
            let open = self.get(&id).filter(|transaction| transaction.state == TransactionState::Ongoing);
            if let Some(open) = open {
                let (client, timeout_ms) = (open.client.as_deref(), open.timeout_ms);
                tracing::info!(id = id.as_str(), client, timeout_ms, "a transaction is aborted at its timeout");
                store(&id, open, end::fenced(now, open, true), effects);
            }
            // The replay of the abort removes this deadline.
            self.set_deadline(&id, open.map(|_| now.monotonic_ms + RETRY_MS));
        }
    }

    /// Forgets the ids that have been idle for `transactional.id.expiration.ms`.
    ///
    /// An id with an open or decided transaction stays, so no partition is left without its marker. A producer whose
    /// id is forgotten can write no more under its producer id: its requests match no entry, and InitProducerId gives it
    /// an unused one.
    pub(super) fn expire_idle_ids(&mut self, now: Now, effects: &mut Effects) {
        if self.next_expiration_ms.is_none_or(|due_ms| due_ms > now.monotonic_ms) {
            return;
        }
        self.next_expiration_ms = Some(now.monotonic_ms + self.config.expiration_interval_ms);
        let idle = self.transactions().filter(|(_, transaction)| {
            !transaction.state.is_unfinished()
                && now.wall_ms.saturating_sub(transaction.updated_ms) >= self.config.id_expiration_ms
        });
        effects.records.extend(idle.map(|(id, _)| TransactionRecord::State(id.clone(), None)));
    }
}
