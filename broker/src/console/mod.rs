//! The broker's part of the console, and of the commands that share its features. The pages are in `weir_console`.
//!
//! | module | owns |
//! |---|---|
//! | `history` | the last hours of traffic, lag and disk usage, in memory |
//! | `search` | bounded steps of record searches, on a thread of low priority |
//! | `sign_in` | the console's cookies, the links of `weir console`, OAuth code exchange |
//!
//! None of them imports another.

pub(crate) mod history;
pub(crate) mod search;
pub(crate) mod sign_in;

use parking_lot::RwLock;

/// A broker's state of these modules.
pub(crate) struct Console {
    pub(crate) history: RwLock<history::Ledger>,
    pub(crate) sign_in_links: sign_in::links::Links,
    pub(crate) searches: search::Searches,
}
