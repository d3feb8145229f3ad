//! Tests of the storage's public interface, in one executable, because each executable is compiled and linked anew.

mod log_concurrent;
mod manager;
