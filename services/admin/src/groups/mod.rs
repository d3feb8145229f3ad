//! The positions of groups of every kind, and their change.
//!
//! | file | owns |
//! |---|---|
//! | `lookup` | a group by its name |
//! | `positions`, `markers` | offsets; offsets behind which there are only transaction markers |
//! | `lag` | the lag in each partition, by Kafka's APIs |
//! | `omitted` | the partitions that a lag leaves out |
//! | `tracked`, `verdict` | the progress that coordinators have observed; whether a group is stuck, slow or healthy |
//! | `target`, `reset` | the place at which a group is to continue; the plan and the commit of a reset |

pub mod lag;
pub mod lookup;
mod markers;
pub mod omitted;
pub mod positions;
pub mod reset;
pub mod target;
pub mod tracked;
pub mod verdict;
