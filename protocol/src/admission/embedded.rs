//! The shapes of structs that travel inside a field of bytes, made from `apis/` by the build script.

use std::mem::size_of as element_bytes;

use super::shape::{Field, Kind, Shape};

include!(concat!(env!("OUT_DIR"), "/embedded_shapes.rs"));
