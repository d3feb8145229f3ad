//! The broker's part of the console, and of the commands that share its features. The pages are in `weir_console`.
//!
//! | module | owns |
//! |---|---|
//! | `history` | the last hours of traffic, lag and disk usage, in memory |
//! | `search` | bounded steps of record searches, on a thread of low priority |
//! | `sign_in` | the console's cookies, the links of `weir console`, OAuth code exchange |
//!
//! None of them imports another.

pub mod history;
pub(crate) mod search;
pub mod sign_in;

use parking_lot::RwLock;

/// A broker's state of these modules.
pub struct Console {
    pub history: RwLock<history::Ledger>,
    pub sign_in_links: sign_in::links::Links,
    pub searches: search::Searches,
}
