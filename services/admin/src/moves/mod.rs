//! Moves of replicas.
//!
//! | file | owns |
//! |---|---|
//! | `assignment`, `copies` | a move as a word of a command; the replicas that moves are adding |
//! | `directories`, `cancel` | moves within a broker; the way back from any move |
//! | `throttle`, `set_throttles` | the limits of their speed; those that are set, and an operator's lasting ones |
//! | `departure` | brokers that leave meanwhile |
//! | `survey`, `execution` | the load from which moves are planned; the steps that carry them out |
//! | `replication` | the moves that change a topic's replication factor |

mod assignment;
mod cancel;
mod copies;
mod departure;
mod directories;
pub mod execution;
pub mod replication;
mod set_throttles;
pub mod survey;
pub mod throttle;

pub use assignment::assignment;
pub use cancel::cancel;
pub use copies::Copies;
pub use departure::in_service;
pub use directories::{DirectoryMove, directory_moves, origin};
