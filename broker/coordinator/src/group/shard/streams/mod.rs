//! The operations on streams groups (KIP-1071), over those of `epochs`.
//!
//! | file | owns |
//! |---|---|
//! | `heartbeat`, `request` | StreamsGroupHeartbeat; what a request tells about its member |
//! | `application` | the state of a group outside the log, and the statuses that follow from it |
//! | `target` | when the group's epoch grows; new targets |
//! | `endpoints` | the partitions behind each endpoint for interactive queries |
//! | `describe` | StreamsGroupDescribe, and the description of the topology (KIP-1331) |

mod application;
mod describe;
mod endpoints;
mod heartbeat;
mod request;
mod target;

pub(super) use application::Application;
pub use heartbeat::StreamsAnswer;

use crate::group::streams::Streams;

type Draft = super::epochs::Draft<Streams>;
