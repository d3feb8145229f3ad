//! Streams groups (KIP-1071).

mod assignment;
mod client;
mod describe;
mod endpoints;
mod kinds;
mod membership;
mod model;
mod offsets;
mod records;
mod refusals;
mod topology;
