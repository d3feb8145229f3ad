//! The provisioners that ask a server, each against a model of it: their rules, and servers that misbehave. And the
//! folders of added processes, at a real node.

mod bad_servers;
mod claims;
mod docker;
mod kubernetes;
mod process;
mod setup;
mod strangers;
mod webhook;
