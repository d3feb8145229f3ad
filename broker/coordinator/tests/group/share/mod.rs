//! The members and the offsets of share groups (KIP-932).

mod assignment;
mod client;
mod kinds;
mod membership;
mod offsets;
mod records;
