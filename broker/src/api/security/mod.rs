//! The APIs by which a connection gets its principal.

pub(super) mod act_for;
pub(super) mod sasl;
