//! Support for commands that run on a node itself: its configuration, the owner of its data, its ports, and the
//! folder of a temporary node.

pub(crate) mod data_owner;
mod options;
pub(crate) mod taken_port;
pub(crate) mod temporary;

pub(crate) use options::NodeOptions;
