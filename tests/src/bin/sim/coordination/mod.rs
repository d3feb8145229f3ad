//! The surroundings that every simulated coordinator needs: its machine's clocks, its partition, and the records there.

pub(crate) mod clock;
pub(crate) mod log;
pub(crate) mod records;
