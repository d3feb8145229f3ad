//! Tests that run the binary, in one executable, because each executable is compiled and linked anew.

mod broker;
mod commands;
mod serve;
