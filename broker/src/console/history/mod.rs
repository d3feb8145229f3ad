//! The last hours of this broker, for the console: in memory, bounded, and lost at a stop.
//!
//! It reads the counters and the survey that metrics have, so it adds nothing to the path of a record.
//!
//! | file | owns |
//! |---|---|
//! | `series` | steps of time at three resolutions, and figures over them |
//! | `meter` | rates from counters |
//! | `partitions` | series for the largest partitions of a topic or a group |
//! | `subjects` | topics, groups or deliveries: the present figures of all, and series for the largest |
//! | `ledger` | the core: from readings to samples |
//! | `pace` | the number of readings that one survey of lag serves |
//! | `sampler` | the shell: takes a reading at each multiple of the interval |

mod ledger;
mod meter;
mod pace;
mod partitions;
mod sampler;
mod series;
mod subjects;
#[cfg(test)]
mod tests;

pub use ledger::Ledger;
pub use sampler::Sampler;
