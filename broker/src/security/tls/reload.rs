//! One attempt to replace the TLS settings of a node's listeners.
//!
//! A file that one listener refuses for the sake of the nodes is taken by no listener. Otherwise the listener for
//! clients would show the certificate of a foreign authority, and shut out the operator who comes to ask.

use std::collections::{BTreeMap, BTreeSet};

use super::error::Fault;
use super::in_use::{InUse, Outcome};
use super::nodes::Nodes;
use super::source::{Loaded, TlsInputs};

/// The new settings of the listeners whose source has changed.
pub(super) struct Reload(Vec<Attempt>);

struct Attempt {
    /// The listener's place among those in use.
    index: usize,
    source: TlsInputs,
    loaded: Result<Loaded, Fault>,
}

impl Reload {
    /// Loads those of `sources` that are not in use. There is one source for each listener.
    pub(super) fn load(in_use: &[InUse], sources: &[TlsInputs], nodes: &Nodes, now_seconds: i64) -> Self {
        let listeners = in_use.iter().zip(sources).enumerate();
        let changed =
            listeners.filter(|(_, (used, source))| used.failure().is_some() || used.loaded.source != **source);
        let attempt = |(index, (used, source)): (usize, (&InUse, &TlsInputs))| Attempt {
            index,
            source: source.clone(),
            loaded: used.load(source, nodes, now_seconds),
        };
        Self(changed.map(attempt).collect())
    }

    /// Asks the other nodes, and takes the settings that are left. Returns the news, each with its listeners.
    pub(super) fn finish(
        mut self,
        in_use: &mut [InUse],
        nodes: &Nodes,
        now_seconds: i64,
    ) -> BTreeMap<Outcome, BTreeSet<String>> {
        self.share_refusals(in_use);
        // This comes first, so that nodes that ask each other at the same moment see that both wait.
        self.0.iter().for_each(|attempt| in_use[attempt.index].announce(attempt.loaded.as_ref().ok()));
        for Attempt { index, loaded, .. } in &mut self.0 {
            if let Some(Err(objection)) = loaded.as_ref().ok().map(|new| in_use[*index].ask_peers(new, nodes)) {
                *loaded = Err(objection);
            }
        }
        self.share_refusals(in_use);
        let mut news: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for Attempt { index, source, loaded } in self.0 {
            let used = &mut in_use[index];
            let outcome = match loaded {
                Ok(loaded) => {
                    used.take(loaded, nodes);
                    Some(Outcome::Replaced)
                }
                Err(fault) => used.keep(source, &fault, now_seconds),
            };
            if let Some(outcome) = outcome {
                news.entry(outcome).or_default().insert(used.listener.clone());
            }
        }
        news
    }

    fn share_refusals(&mut self, in_use: &[InUse]) {
        let changes = |attempt: &Attempt| attempt.source.changes_since(&in_use[attempt.index].loaded.source);
        let refusal = |attempt: &Attempt| Some((changes(attempt), attempt.loaded.as_ref().err()?.of_nodes()?));
        let refusals: Vec<_> = self.0.iter().filter_map(refusal).collect();
        for attempt in self.0.iter_mut().filter(|attempt| attempt.loaded.is_ok()) {
            let own = changes(attempt);
            let shared = refusals.iter().find(|(refused, _)| refused.iter().any(|part| own.contains(part)));
            if let Some(fault) = shared.and_then(|(_, fault)| fault.of_nodes()) {
                attempt.loaded = Err(fault);
            }
        }
    }
}
