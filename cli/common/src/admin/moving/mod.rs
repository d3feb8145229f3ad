//! Carries out moves of replicas as `weir_controller::moves` decides, and watches them to their end.
//!
//! Everything goes through Kafka's own requests, so any tool can show the moves under way and call them off.

mod mover;
mod options;

pub use mover::{CalledOff, Mover};
pub use options::MoveOptions;
