//! Records over HTTP, against real nodes.

mod origins;
mod produce;
mod queues;
mod read;
mod rights;
mod schemas;
mod site;
mod three_nodes;
