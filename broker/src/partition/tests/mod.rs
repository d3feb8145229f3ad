//! Replicas of one partition on several brokers, without sockets or a controller: each rule of the shell on its own.

mod alone;
mod cut_off;
mod failover;
mod following;
mod handing_over;
mod leading;
mod moving;
mod rewinding;
mod roles;
mod traffic;
pub(crate) mod world;
