//! Writes the usage that `metering` counts to the topic `__weir_usage`.

mod unsent;
mod writer;

pub(crate) use writer::UsageWriter;
#[cfg(test)]
pub(crate) use writer::producer;
