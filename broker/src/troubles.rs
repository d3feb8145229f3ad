//! The problems of this node that last until their cause is removed, and that no API of Kafka's would show.
//!
//! The part that finds one raises it under a key of its own, and clears it later. The log gets each once, and `weir health`
//! asks for the list ([`weir_protocol::troubles`]). Keys come from the code and the configuration, never from a client, so
//! the list is bounded.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use weir_protocol::troubles::{Severity, Trouble};

/// A handle of the node's list.
#[derive(Clone, Debug, Default)]
pub struct Troubles(Arc<Mutex<BTreeMap<String, Trouble>>>);

impl Troubles {
    /// Puts a trouble on the list, in the place of an earlier one with this key. Logs it unless it was there already.
    pub fn raise(&self, key: &str, trouble: Trouble) {
        if self.0.lock().insert(key.to_owned(), trouble.clone()).as_ref() == Some(&trouble) {
            return;
        }
        let Trouble { severity, what, effect, next } = trouble;
        match severity {
            Severity::Problem => tracing::error!("{what}. {effect} Next: {next}"),
            Severity::Note => tracing::warn!("{what}. {effect} Next: {next}"),
        }
    }

    /// Takes the trouble with this key off the list, if there is one.
    pub fn clear(&self, key: &str) {
        self.0.lock().remove(key);
    }

    /// All troubles, in the order of their keys.
    pub fn all(&self) -> Vec<Trouble> {
        self.0.lock().values().cloned().collect()
    }
}
