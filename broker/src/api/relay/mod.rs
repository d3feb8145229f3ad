//! Clients of relayed topics that name their zone. [`crate::relay`] tells the flow.
//!
//! | file | owns |
//! |---|---|
//! | `routes` | the leaders that such a client is given |
//! | `forwarding` | a stand-in's channels for one client connection |
//! | `queries` | the requests other than Produce that a stand-in forwards |
//! | `range` | the leader's word on an offset that a stand-in lacks |
//! | `receiving` | the leader's side |

pub(super) mod forwarding;
pub(super) mod queries;
mod range;
pub(super) mod receiving;
pub(super) mod routes;
