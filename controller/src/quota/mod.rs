//! The core of quotas: how much a client may use, and how long it must wait (Kafka's `ClientQuotaManager`).
//!
//! Pure: time is an argument, as nanoseconds on any monotonic clock. Brokers count bytes, time and connections with it,
//! and the active controller counts mutations.
//!
//! | file | owns |
//! |---|---|
//! | `meter` | the use of one rate, in any unit |
//! | `ledger` | a bounded table of meters, under any key |
//! | `accounts` | the quota that applies to a client, and the meter that it shares with others |
//! | `division` | the parts of a limit of the whole cluster, for each tenant on each broker |
//! | `turns` | the parts of one node's rate, for each user |

mod accounts;
mod division;
mod ledger;
mod meter;
mod turns;

pub use accounts::{Account, AccountKey, Accounts, QuotaWindow, throttle_time_ms};
pub use division::{Claims, Demand, Demands, Division, Others, Share, claim};
pub use ledger::Ledger;
pub use meter::{Limit, Meter};
pub use turns::Turns;
