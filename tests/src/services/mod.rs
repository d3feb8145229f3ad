//! Servers that stand in for the services which provisioners ask. Each is made after its documented API, and listens on
//! loopback or on a socket of the test.

pub mod docker;
pub mod http;
pub mod kubernetes;
pub mod webhook;
