//! Tests of the protocol's public interface, in one executable, because each executable is compiled and linked anew.

mod admission_bound;
mod admission_round_trip;
mod counting_allocator;
mod decompression_bound;
mod fetch_response;
mod random_message;
mod records;
mod records_by_java;

// The build script's parser, since a build script cannot have tests of its own.
#[allow(dead_code)]
#[path = "../build/description.rs"]
mod description;
#[path = "../build/parse.rs"]
mod parse;
