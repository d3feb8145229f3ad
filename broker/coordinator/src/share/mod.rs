//! A share partition (KIP-932): the records of one partition as one share group works them off.
//!
//! [`SharePartition`] is a pure core with one owner, the partition's leader. Its state is stored with the group, in
//! `__consumer_offsets` ([`crate::group`]).
//!
//! ```text
//!            ┌─► Blocked ──┐ the earlier record with its key is finished
//!  log ──────┼─► Delayed ◄─┼───────────────┐ released, or the lock has ended
//!            │      ▼      ▼               │
//!            └─► Available ─────────────► Held ──► accepted ──────────────────► finished
//!                                          └─────► rejected, or at the limit ─► Dying ─► dead letter written
//! ```
//!
//! | file | owns |
//! |---|---|
//! | `partition` | the core: members, deadlines, writes, dead letters |
//! | `acquire`, `acknowledge` | which records a fetch gets; what a member's verdicts do |
//! | `settle`, `revived` | purges, marks on single records, and redrives; the letters that were redriven |
//! | `turn` | the times at which this leader hands out last deliveries |
//! | `ledger`, `blocker` | the unfinished records, in pages; the first of them, for reports |
//! | `page`, `stored` | the stored form of a page; the requests between leader and coordinator |
//! | `copied` | the states that a link copies to a standby |
//!
//! Invariants:
//! - Below the end, a record is finished unless the ledger has it. From the end on, no record was looked at.
//! - Nothing is taken back. A change holds in memory at once, and its write is repeated until it succeeds. If another
//!   owner has taken over, the core is dropped.
//! - An acknowledgement is confirmed only by a write. A lock is never stored: the next owner delivers the record again.
//! - A member gets records only after a write that followed its arrival, so never from a state that was reset.
//! - A record gets its dead letter only once it is stored as given up.
//! - Of the records with one key, only the first is delivered, and the next only once the first's end is stored. A redriven
//!   record waits for the first unfinished one.
//! - Only a redrive makes a finished record unfinished, once for each dead letter.

mod acknowledge;
mod acquire;
mod blocker;
mod copied;
mod ledger;
mod page;
mod partition;
mod revived;
mod settle;
mod stored;
#[cfg(test)]
mod tests;
mod turn;

pub use acknowledge::{Acknowledgement, Refusal};
pub use acquire::{Acquired, Batch, Content, Demand, Facts};
pub use blocker::{Blocker, Wait};
pub use copied::CopiedStates;
pub use ledger::{Cause, KeyHash, MemberNumber};
pub use partition::{DyingRecord, Rules, SharePartition};
pub use stored::{Progress, Sequence, State, StateRequest};
pub use turn::Turn;
