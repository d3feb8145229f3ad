//! The TLS settings of one listener as a node uses them, for accepting or for dialling, and their replacement.

use std::sync::Arc;

use weir_protocol::client::TlsConfig;

use super::error::Fault;
use super::expiry::Expiries;
use super::source::Source;
use crate::config::effective::Layers;
use crate::net::TlsServerConfig;

/// Time after which settings that could not be loaded are tried again although nothing has changed. The file may have
/// been unreadable for a moment, or its certificate not valid yet.
const RETRY_SECONDS: u64 = 5;

/// The settings that new connections get.
#[derive(Clone)]
pub(super) enum Target {
    Accepting(Arc<TlsServerConfig>),
    Dialling(TlsConfig),
}

/// Settings in use, and the source that was last tried for them.
pub(super) struct InUse {
    pub(super) listener: String,
    pub(super) target: Target,
    pub(super) expiries: Expiries,
    source: Source,
    failure: Option<Failure>,
}

/// The last source could not be loaded, so older settings are in use.
struct Failure {
    reason: String,
    at_seconds: i64,
}

/// The news of a reload, for the log.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Replaced,
    Failed(String),
}

/// The step that puts loaded settings into effect.
type Apply<'a> = Box<dyn FnOnce() + 'a>;

impl Target {
    /// Loads `source` for the same use.
    pub(super) fn load(&self, source: &Source, now_seconds: i64) -> Result<(Apply<'_>, Expiries), Fault> {
        match self {
            Self::Accepting(current) => {
                let (new, expiries) = source.accepting(now_seconds)?;
                Ok((Box::new(move || current.replace(&new)), expiries))
            }
            Self::Dialling(current) => {
                let (new, expiries) = source.dialling(now_seconds)?;
                Ok((Box::new(move || current.replace(&new)), expiries))
            }
        }
    }
}

impl InUse {
    pub(super) fn new(listener: &str, target: Target, source: Source, expiries: Expiries) -> Self {
        Self { listener: listener.to_owned(), target, expiries, source, failure: None }
    }

    /// The source of these settings, as it is now.
    pub(super) fn present_source(&self, layers: Layers<'_>) -> Source {
        self.source.renewed(layers, &self.listener)
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    pub(super) fn is_due(&self, source: &Source, now_seconds: i64) -> bool {
        let is_old = |failure: &Failure| now_seconds.abs_diff(failure.at_seconds) >= RETRY_SECONDS;
        *source != self.source || self.failure.as_ref().is_some_and(is_old)
    }

    /// Checks that `source` could replace the settings.
    pub(super) fn check(&self, source: &Source, now_seconds: i64) -> Result<(), Fault> {
        self.load(source, now_seconds).map(drop)
    }

    /// Replaces the settings with those of `source`, or keeps them if that fails. `None` if there is nothing new to
    /// say: the same failure again, or files that changed while they were read.
    pub(super) fn reload(&mut self, source: Source, now_seconds: i64) -> Option<Outcome> {
        let loaded = self.load(&source, now_seconds);
        if !source.has_same_files() {
            return None;
        }
        let applied = loaded.map(|(apply, expiries)| {
            apply();
            expiries
        });
        let is_same_source = std::mem::replace(&mut self.source, source) == self.source;
        let earlier = self.failure.take().filter(|_| is_same_source);
        match applied {
            Ok(expiries) => {
                self.expiries = expiries;
                Some(Outcome::Replaced)
            }
            Err(fault) => {
                let reason = fault.to_string();
                self.failure = Some(Failure { reason: reason.clone(), at_seconds: now_seconds });
                earlier.is_none_or(|earlier| earlier.reason != reason).then_some(Outcome::Failed(reason))
            }
        }
    }

    /// A certificate that peers would refuse does not replace one that they accept.
    fn load(&self, source: &Source, now_seconds: i64) -> Result<(Apply<'_>, Expiries), Fault> {
        let (apply, expiries) = self.target.load(source, now_seconds)?;
        match (&self.expiries.own, &expiries.own) {
            (Some(old), Some(new)) if old.is_valid_at(now_seconds) && !new.is_valid_at(now_seconds) => {
                Err(Fault::NotValid(new.subject.clone()))
            }
            _ => Ok((apply, expiries)),
        }
    }
}
