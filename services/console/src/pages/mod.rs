//! The handlers of the routes: one module for each section. `history` has the charts that several sections show.

pub(super) mod access;
pub(super) mod clients;
pub(super) mod cluster;
pub(super) mod deliveries;
pub(super) mod groups;
mod history;
pub(super) mod links;
mod partition_lines;
pub(super) mod queries;
pub(super) mod queues;
pub(super) mod records;
pub(super) mod schemas;
pub(super) mod search;
pub(super) mod topics;
pub(super) mod transactions;
pub(super) mod undo;
