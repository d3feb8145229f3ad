//! The sessions of the console. No node keeps one: each is a signed cookie. The metadata list those that were signed out.
//!
//! | file | owns |
//! |---|---|
//! | `cookie` | the format of a session, and its times |
//! | `key` | the key that signs a user's sessions |
//! | `voucher` | a second signature, where that key follows from the metadata alone |
//! | `notes` | the recording of sign-outs and of the vouchers' keys |
//! | `certificate` | the client certificate behind a link |
//! | `links` | the links of `weir console` |
//! | `provider` | the exchange of an OAuth code for a token |
//!
//! # From a link to a session
//!
//! 1. `weir console` logs in at a broker and asks for a link (`node/api/security/sign_in.rs`). That broker alone keeps the
//!    ticket.
//! 2. The browser posts the ticket to any broker, which has the first one use it up (`node/server/host/sessions.rs`).
//! 3. The second broker signs a cookie. Each later request is checked against the credentials that the user has by then.

pub mod certificate;
pub mod cookie;
pub mod key;
pub mod links;
pub mod notes;
pub mod provider;
pub mod voucher;
