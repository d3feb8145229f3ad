//! Moves of replicas.
//!
//! | file | owns |
//! |---|---|
//! | `assignment` | a move as a word of a command |
//! | `directories`, `cancel` | moves within a broker; the way back from any move |
//! | `throttle`, `departure` | the limits of their speed; brokers that leave meanwhile |
//! | `survey`, `execution` | the load from which moves are planned; the steps that carry them out |
//! | `replication` | the moves that change a topic's replication factor |

mod assignment;
mod cancel;
mod departure;
mod directories;
pub mod execution;
pub mod replication;
pub mod survey;
pub mod throttle;

pub use assignment::assignment;
pub use cancel::cancel;
pub use departure::in_service;
pub use directories::{DirectoryMove, directory_moves, origin};
