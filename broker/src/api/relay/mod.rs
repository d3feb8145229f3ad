//! Clients of relayed topics that name their zone. [`crate::relay`] tells the flow.
//!
//! | file | owns |
//! |---|---|
//! | `routes` | the leaders that such a client is given |
//! | `produce`, `fetch` | the handlers that the table of APIs calls instead of the plain ones while the relay runs |
//! | `forwarding` | a stand-in's channels for one client connection |
//! | `queries` | the requests other than Produce that a stand-in forwards |
//! | `range` | the leader's word on an offset that a stand-in lacks |
//! | `inlets` | the partitions that a connection writes, and its wait on a new route |
//! | `draining` | the old route's side of that wait |
//! | `receiving` | the requests of other brokers |

mod draining;
pub(super) mod fetch;
pub(super) mod forwarding;
pub(super) mod inlets;
pub(super) mod produce;
pub(super) mod queries;
mod range;
pub(super) mod receiving;
pub(super) mod routes;
