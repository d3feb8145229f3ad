//! The sessions of the console. No node keeps one: each is a signed cookie.
//!
//! | file | owns |
//! |---|---|
//! | `cookie` | the format of a session, and its times |
//! | `key` | the key that signs a user's sessions |
//! | `links` | the links of `weir console` |
//! | `provider` | the exchange of an OAuth code for a token |
//!
//! # From a link to a session
//!
//! 1. `weir console` logs in at a broker and asks for a link (`api/security/sign_in.rs`). That broker alone keeps the
//!    ticket.
//! 2. The browser posts the ticket to any broker, which has the first one use it up (`server/host/sessions.rs`).
//! 3. The second broker signs a cookie. Each later request is checked against the credentials that the user has by then.

pub(crate) mod cookie;
pub(crate) mod key;
pub(crate) mod links;
pub(crate) mod provider;
