//! Tests of the broker's public interface, in one executable, because each executable is compiled and linked anew.

mod net;
mod net_support;
mod net_tls;
mod principal_rules;
