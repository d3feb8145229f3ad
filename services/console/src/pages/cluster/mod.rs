//! The cluster as a whole.
//!
//! | file | owns |
//! |---|---|
//! | `roster`, `brokers`, `broker` | the facts about each broker; their list; one of them |
//! | `findings`, `zones` | the checks of `weir health`; the picture of zones and brokers |
//! | `rankings`, `scaling` | the busiest topics and the most lagging groups; the size of a serverless cluster |
//! | `overview` | the first page, which is made of the four above |
//! | `moves`, `cancel_move`, `balancer` | replicas on their way; the way back; the balancer's decisions |
//! | `cost` | the monthly cost of traffic between zones and of the bucket's requests |

mod balancer;
pub(crate) mod broker;
pub(crate) mod brokers;
pub(crate) mod cancel_move;
pub(crate) mod cost;
mod findings;
pub(crate) mod moves;
pub(crate) mod overview;
mod rankings;
pub(super) mod roster;
mod scaling;
mod zones;
