//! The decisions of the relay.
//!
//! Pure: no file, socket, clock or lock. Time is an argument, in milliseconds of one machine's monotonic clock.
//!
//! | core | decides |
//! |---|---|
//! | [`Rounds`] | whether bytes wait for an object, and when that is uploaded |
//! | [`Ledger`] | whether a follower gets extents, gets records, or waits |
//! | [`Breaker`] | whether the store is used, and when it is probed after a failure |
//! | [`Sweep`] | which objects are deleted |
//! | [`stand_in`] | which replica a client is given as the leader |
//! | [`Order`] | whether a forwarded batch could overtake an earlier one |
//! | [`Inlet`] | whether a batch waits for the client's old route |

mod breaker;
mod inlet;
mod ledger;
mod order;
mod rounds;
mod route;
mod sweep;
#[cfg(test)]
mod tests;

pub use breaker::Breaker;
pub use inlet::{Inlet, RouteVersion};
pub use ledger::{Ledger, Location, Plan, Wanted};
pub use order::{Order, Sequence};
pub use rounds::{OBJECT_BYTES, Rounds};
pub use route::stand_in;
pub use sweep::Sweep;

/// The reason why bytes of a relayed topic cross zones directly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direct {
    /// They are too few to pay for an upload.
    Small,
    /// The follower is out of sync, no extent begins at its offset, or a hand-over is under way.
    Behind,
    /// The upload is late, or too many bytes wait for uploads.
    Late,
    /// The store has failed for the writer or for the reader, or is not this cluster's.
    Failed,
    /// They have reached the leader directly from a stand-in, which has counted its own reason.
    Forwarded,
}

impl Direct {
    /// Every reason with its label in metrics.
    pub const ALL: [(Self, &'static str); 5] = [
        (Self::Small, "small"),
        (Self::Behind, "behind"),
        (Self::Late, "late"),
        (Self::Failed, "failed"),
        (Self::Forwarded, "forwarded"),
    ];
}
