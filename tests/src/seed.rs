//! The seed of a suite's schedule of faults.

use std::env;
use std::num::ParseIntError;

/// The seed that the suite was `given`, else `WEIR_TESTS_SEED`, else a random one.
pub fn choose(given: Option<String>) -> Result<u64, ParseIntError> {
    given
        .or_else(|| env::var("WEIR_TESTS_SEED").ok())
        .map_or_else(|| Ok(rand::random::<u32>().into()), |text| text.parse())
}
