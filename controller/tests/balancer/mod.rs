//! The balancer of a fixed cluster, over the controller's real decisions.

mod levelling;
mod operators;
mod repairs;
mod rig;
