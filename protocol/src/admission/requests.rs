//! The shapes of requests, made from `apis/` by the build script.

use super::MAX_ELEMENT_BYTES;
use super::shape::{Field, Kind, Shape};
use crate::api::ApiKey;

/// The shape of the body of a request.
pub fn shape_of(key: ApiKey) -> &'static Shape {
    include!(concat!(env!("OUT_DIR"), "/request_shapes.rs"))
}

/// The size of a decoded array element. A request with larger elements than the limit does not compile.
const fn element_bytes<T>() -> usize {
    assert!(size_of::<T>() <= MAX_ELEMENT_BYTES, "an element of a request is larger than MAX_ELEMENT_BYTES");
    size_of::<T>()
}
