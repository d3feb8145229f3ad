//! The cluster's notes about the console's sessions: those that were signed out, and the public keys that vouch for them.
//!
//! Both are JSON among the configs of the cluster. Their keys carry the version. Both are bounded without a clock,
//! and at its bound each ends old sessions and revives none.

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{ConfigResource, MetadataImage};

pub(crate) const SIGN_OUTS: &str = "console.session.ended.v1";
pub(crate) const SESSION_SIGNERS: &str = "console.session.signers.v1";

/// The most sign-outs that are kept. They fit the value of one config.
const MAX_SIGN_OUTS: usize = 512;
/// The same for one user, whose sign-outs must not end the sessions of others.
const MAX_SIGN_OUTS_PER_USER: usize = 16;

/// Names a session. Older ones sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SessionId {
    /// The time of the sign-in, in milliseconds since 1970.
    pub began_ms: i64,
    /// A digest of the user's name.
    pub user: u64,
}

/// The newest sessions that were signed out. In a full list, the oldest entry also ends every session that began before it. The
/// same holds for the entries and the sessions of one user.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SignOuts(BTreeSet<SessionId>);

impl SignOuts {
    /// Whether the session has ended.
    pub fn contains(&self, session: SessionId) -> bool {
        let is_before = |oldest: Option<SessionId>| oldest.is_some_and(|oldest| session < oldest);
        self.0.contains(&session)
            || is_before(self.oldest_if_full())
            || is_before(self.users_oldest_if_full(session.user))
    }

    /// Ends a session. Returns false if it has ended before.
    pub(crate) fn insert(&mut self, session: SessionId) -> bool {
        if self.contains(session) {
            return false;
        }
        if let Some(oldest) = self.users_oldest_if_full(session.user).or_else(|| self.oldest_if_full()) {
            self.0.remove(&oldest);
        }
        self.0.insert(session)
    }

    fn oldest_if_full(&self) -> Option<SessionId> {
        self.0.first().copied().filter(|_| self.0.len() >= MAX_SIGN_OUTS)
    }

    fn users_oldest_if_full(&self, user: u64) -> Option<SessionId> {
        self.0.iter().rev().filter(|it| it.user == user).nth(MAX_SIGN_OUTS_PER_USER - 1).copied()
    }
}

impl MetadataImage {
    /// The sessions of the console that were signed out.
    pub fn sign_outs(&self) -> SignOuts {
        self.session_note(SIGN_OUTS).unwrap_or_default()
    }

    /// The public keys of the broker processes that have begun sessions, newest first.
    pub fn session_signers(&self) -> Vec<String> {
        self.session_note(SESSION_SIGNERS).unwrap_or_default()
    }

    fn session_note<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        serde_json::from_str(self.configs(&ConfigResource::default_broker())?.get(key)?).ok()
    }
}
