//! The problems of this node that last until their cause is removed, and that no API of Kafka's would show.
//!
//! The part that finds one raises it under a key of its own, and clears it later. The log gets each once, and `weir health`
//! asks for the list ([`weir_private::troubles`]). Keys come from the code and the configuration, never from a client, so
//! the list is bounded.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use weir_private::troubles::{Severity, Trouble};

/// A handle of the node's list.
#[derive(Clone, Default)]
pub struct Troubles(Arc<Mutex<List>>);

#[derive(Default)]
struct List {
    raised: BTreeMap<String, Trouble>,
    checks: Vec<Arc<dyn Fn() -> Vec<Trouble> + Send + Sync>>,
    security_checks: Vec<Arc<dyn Fn() -> Vec<Trouble> + Send + Sync>>,
}

impl std::fmt::Debug for Troubles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Troubles").finish_non_exhaustive()
    }
}

impl Troubles {
    /// Puts a trouble on the list, in the place of an earlier one with this key. Logs it unless it was there already.
    pub fn raise(&self, key: &str, trouble: Trouble) {
        if self.0.lock().raised.insert(key.to_owned(), trouble.clone()).as_ref() == Some(&trouble) {
            return;
        }
        let Trouble { severity, what, effect, next, .. } = trouble;
        match severity {
            Severity::Problem => tracing::error!("{what}. {effect} Next: {next}"),
            Severity::Note => tracing::warn!("{what}. {effect} Next: {next}"),
        }
    }

    /// [`Troubles::raise`] for a caller that has logged the trouble in its own words.
    pub fn raise_unlogged(&self, key: &str, trouble: Trouble) {
        self.0.lock().raised.insert(key.to_owned(), trouble);
    }

    /// Takes the trouble with this key off the list, if there is one.
    pub fn clear(&self, key: &str) {
        self.0.lock().raised.remove(key);
    }

    /// Adds a check that runs whenever the list is asked for, for a trouble that no event announces.
    pub fn watch(&self, check: impl Fn() -> Option<Trouble> + Send + Sync + 'static) {
        self.watch_all(move || Vec::from_iter(check()));
    }

    /// [`Troubles::watch`] for a check that finds several, and bounds their number.
    pub fn watch_all(&self, check: impl Fn() -> Vec<Trouble> + Send + Sync + 'static) {
        self.0.lock().checks.push(Arc::new(check));
    }

    /// Adds a check that runs only for `weir security check`.
    pub fn watch_security(&self, check: impl Fn() -> Vec<Trouble> + Send + Sync + 'static) {
        self.0.lock().security_checks.push(Arc::new(check));
    }

    /// [`Troubles::all`], and what the checks of security find.
    pub fn with_security(&self) -> Vec<Trouble> {
        let checks = self.0.lock().security_checks.clone();
        self.all().into_iter().chain(checks.iter().flat_map(|check| check())).collect()
    }

    /// The raised troubles in the order of their keys, and those that the checks find. A check may wait for a disk.
    pub fn all(&self) -> Vec<Trouble> {
        let list = self.0.lock();
        let (mut all, checks): (Vec<_>, _) = (list.raised.values().cloned().collect(), list.checks.clone());
        drop(list);
        all.extend(checks.iter().flat_map(|check| check()));
        all
    }
}
