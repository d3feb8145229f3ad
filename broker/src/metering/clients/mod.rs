//! Keeps the facts behind the list of clients. `node/api/cluster/clients.rs` gathers them, and only when it is asked.
//!
//! | file | owns |
//! |---|---|
//! | `activity` | the requests and records of one connection, counted by its own thread |
//! | `departed` | the last clients that moved records and have disconnected |

mod activity;
mod departed;

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::mpsc;

pub(crate) use activity::{Activity, Direction, THROTTLE_SHOWN};
use departed::Departed;

/// Work for a network thread.
pub(crate) type Errand = Box<dyn FnOnce() + Send>;

/// The part that the threads of a broker share.
#[derive(Default)]
pub struct Clients {
    /// The way to each thread that has served a request, by its name. A thread that replaces a held one has the same.
    pub(crate) threads: Mutex<BTreeMap<String, mpsc::Sender<Errand>>>,
    pub departed: Mutex<Departed>,
}
