//! The links of `weir console`, and the end of all sessions.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// A request about the console's sessions. It has no `Debug`, because a ticket is a secret.
#[derive(Serialize, Deserialize)]
pub enum SignIn {
    /// Asks for a link that signs the caller in.
    Link,
    /// Uses up a ticket. The broker that the browser has reached sends this to the one that made the link.
    Redeem(String),
    /// Ends every session of the cluster.
    EndSessions,
}

impl Question for SignIn {
    const API: PrivateApi = PrivateApi::SignIn;
    type Answer = Answer;
}

/// The answer to each request.
#[derive(Serialize, Deserialize)]
pub enum Answer {
    /// The way to the console.
    Link {
        /// The address for a browser.
        url: String,
        /// The user that it signs in. An anonymous caller gets the plain address.
        user: Option<String>,
    },
    /// `None` if the ticket is unknown, used or too old.
    Redeemed(Option<Grant>),
    /// The sessions have ended.
    Ended,
}

/// The login for which a ticket stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The name of the principal, without `User:`.
    pub user: String,
    /// The time at which that login expires, in milliseconds since 1970.
    pub expires_ms: Option<i64>,
}
