//! The TLS settings of one listener as a node uses them, for accepting and for dialling, and their replacement.

use std::sync::Arc;

use weir_client::TlsConfig;
use weir_config::effective::Layers;

use super::error::Fault;
use super::flaws::Trial;
use super::nodes::Nodes;
use super::peers;
use super::source::{Loaded, TlsInputs, Uses};
use crate::net::TlsServerConfig;

/// Time after which settings that were not taken are tried again although nothing has changed. The file may have been
/// unreadable for a moment, its certificate not valid yet, or the other nodes not ready for it.
const RETRY_SECONDS: u64 = 5;

/// Settings in use, and the newer ones that were not taken.
pub(super) struct InUse {
    pub(super) listener: String,
    /// The settings that new connections get. They follow `loaded`.
    pub(super) accepting: Option<Arc<TlsServerConfig>>,
    pub(super) dialling: Option<TlsConfig>,
    pub(super) loaded: Loaded,
    /// The reason why nodes would refuse the settings in use. A start has no older ones to keep.
    pub(super) flaw: Option<String>,
    failure: Option<Failure>,
}

/// The present source was not taken, so older settings are in use.
struct Failure {
    source: TlsInputs,
    reason: String,
    at_seconds: i64,
}

/// The news of a reload, for the log.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Replaced,
    Failed(String),
}

impl InUse {
    pub(super) fn new(listener: &str, loaded: Loaded, nodes: &Nodes) -> Self {
        let (listener, accepting, dialling) = (listener.to_owned(), None, None);
        let mut used = Self { listener, accepting, dialling, loaded, flaw: None, failure: None };
        used.apply(nodes);
        used
    }

    pub(super) fn uses(&self) -> Uses {
        Uses { accepts: self.accepting.is_some(), dials: self.dialling.is_some() }
    }

    /// The source of these settings, as it is now.
    pub(super) fn present_source(&self, layers: Layers<'_>) -> TlsInputs {
        TlsInputs::of(layers, &self.listener, self.loaded.source.has_login())
    }

    /// The reason why the present source is not in use.
    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.as_ref().map(|failure| &*failure.reason)
    }

    pub(super) fn is_due(&self, source: &TlsInputs, now_seconds: i64) -> bool {
        match &self.failure {
            Some(failure) => *source != failure.source || now_seconds.abs_diff(failure.at_seconds) >= RETRY_SECONDS,
            None => *source != self.loaded.source,
        }
    }

    /// Loads `source`, unless this node alone can tell that it is worse than the settings in use.
    pub(super) fn load(&self, source: &TlsInputs, nodes: &Nodes, now_seconds: i64) -> Result<Loaded, Fault> {
        let new = source.load(self.uses(), now_seconds)?;
        if let (Some(old), Some(new)) = (&self.loaded.expiries.own, &new.expiries.own)
            && old.is_valid_at(now_seconds)
            && !new.is_valid_at(now_seconds)
        {
            return Err(Fault::NotValid(new.subject.clone()));
        }
        let trial = Trial { listener: &self.listener, loaded: &new, nodes };
        let flaw = self.dialling.as_ref().and_then(|_| trial.flaw_beyond(&self.loaded));
        flaw.map_or(Ok(new), |flaw| Err(Fault::Refused(flaw)))
    }

    /// Checks `new` against the other nodes.
    pub(super) fn ask_peers(&self, new: &Loaded, nodes: &Nodes) -> Result<(), Fault> {
        let peers = self.dialling.as_ref().map(|_| nodes.peers(&self.listener)).unwrap_or_default();
        peers::objection(&peers, &self.loaded, new).map_or(Ok(()), |objection| Err(Fault::Objection(objection)))
    }

    /// Lets other nodes see the certificate with which this one waits for them.
    pub(super) fn announce(&self, next: Option<&Loaded>) {
        if let (Some(accepting), Some(_)) = (&self.accepting, &self.dialling) {
            accepting.announce(next.and_then(|next| next.identity.clone()));
        }
    }

    /// Gives new connections these settings.
    pub(super) fn take(&mut self, loaded: Loaded, nodes: &Nodes) {
        (self.loaded, self.failure) = (loaded, None);
        self.apply(nodes);
    }

    fn apply(&mut self, nodes: &Nodes) {
        if let Some(new) = &self.loaded.accepting {
            self.accepting.get_or_insert_with(|| Arc::clone(new)).replace(new);
        }
        if let Some(new) = &self.loaded.dialling {
            self.dialling.get_or_insert_with(|| new.clone()).replace(new);
        }
        self.look_for_flaw(nodes);
    }

    /// Keeps the settings in use. `None` if there is nothing new to say.
    pub(super) fn keep(&mut self, source: TlsInputs, fault: &Fault, now_seconds: i64) -> Option<Outcome> {
        let reason = fault.to_string();
        let is_known = self.failure.as_ref().is_some_and(|it| it.source == source && it.reason == reason);
        self.failure = Some(Failure { source, reason: reason.clone(), at_seconds: now_seconds });
        (!is_known).then_some(Outcome::Failed(reason))
    }

    /// Whether time alone may have brought a flaw or removed it.
    pub(super) fn is_in_doubt(&self, now_seconds: i64) -> bool {
        self.flaw.is_some() || self.loaded.expiries.own.as_ref().is_some_and(|own| !own.is_valid_at(now_seconds))
    }

    pub(super) fn look_for_flaw(&mut self, nodes: &Nodes) {
        let trial = Trial { listener: &self.listener, loaded: &self.loaded, nodes };
        self.flaw = (self.dialling.is_some() && nodes.depend_on(&self.listener)).then(|| trial.flaw()).flatten();
    }
}
