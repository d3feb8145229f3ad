//! Groups of the consumer protocol (KIP-848): one module per transition, and random histories in `model`.

mod added_partitions;
mod client;
mod downgrade;
mod epochs;
mod join;
mod leave;
mod loading;
mod mixed;
mod model;
mod offsets;
mod patterns;
mod reconcile;
mod records;
mod refusals;
mod requests;
mod static_members;
mod steady;
mod topics;
mod upgrade;
