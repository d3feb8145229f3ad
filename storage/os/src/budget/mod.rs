//! The one budget for background work: it runs in small slices, and requests run between them.
//!
//! | resource | background work calls | file |
//! |---|---|---|
//! | a processor | [`give_way`] | this one |
//! | a disk | [`disk::slice`], [`disk::write_back`] | `disk.rs` |
//! | bytes in flight on the network | [`Flow::begin`] | `flow.rs` |
//!
//! A network thread that wakes on a busy processor now and then waits for the kernel's next tick: milliseconds, for a
//! request that takes microseconds. No niceness, policy or time slice prevents that. A yield does, and only the kernel knows
//! whether a thread waits. So a background thread yields after each slice, which costs one system call if none waits.
//!
//! 1. A thread calls [`join`] once, with its [`Kind`].
//! 2. Its loops call [`give_way`], and copy about [`SLICE_BYTES`] at most between two calls.
//! 3. `shares.rs` decides when that call yields, so that no kind starves. A copy also keeps a [`Backlog`].
//!
//! Threads that serve requests never join, and never wait for the budget. On them [`give_way`] does nothing, so code
//! that both sides run may call it.

mod backlog;
pub mod disk;
mod flow;
mod shares;

use std::cell::Cell;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

pub use backlog::Backlog;
pub use flow::{Flow, InFlight};
use shares::Losses;
pub use shares::{Kind, SLICE_BYTES};

/// Time after which an idle blocking thread ends. They take work in turn, so with a longer one a trickle of work would keep
/// all threads of a burst, and with each the memory that its allocator holds.
pub const THREAD_KEEP_ALIVE: Duration = Duration::from_millis(100);

/// The items of [`in_slices`] between two readings of the clock.
const ITEMS_PER_CHECK: usize = 128;

static LOSSES: LazyLock<Mutex<Losses>> = LazyLock::new(|| Mutex::new(Losses::new(Instant::now())));

thread_local! {
    /// This thread's kind of work and the end of its slice, if it has joined.
    static SLICE: Cell<Option<(Kind, Instant)>> = const { Cell::new(None) };
}

/// Makes the calling thread a background thread, for the rest of its life.
pub fn join(kind: Kind) {
    // A sandbox may forbid this. The thread still gives way.
    let _ = crate::lower_thread_priority(kind.niceness());
    SLICE.set(Some((kind, Instant::now())));
}

/// Whether the calling thread has joined.
pub fn is_background() -> bool {
    kind().is_some()
}

fn kind() -> Option<Kind> {
    SLICE.get().map(|(kind, _)| kind)
}

/// Runs a step for which requests wait, as if the thread had not joined.
pub fn without_giving_way<T>(step: impl FnOnce() -> T) -> T {
    let slice = SLICE.take();
    let outcome = step();
    SLICE.set(slice);
    outcome
}

/// Gives way during a loop whose items take too little time for a call of [`give_way`] each.
pub fn in_slices<T>(items: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    items.into_iter().enumerate().map(|(index, item)| {
        if index.is_multiple_of(ITEMS_PER_CHECK) {
            give_way();
        }
        item
    })
}

/// Lets waiting threads run, if this is a background thread at the end of its slice.
///
/// The caller must hold no lock that a request needs.
#[inline]
pub fn give_way() {
    if let Some((kind, end)) = SLICE.get() {
        let now = Instant::now();
        if now >= end {
            next_slice(kind, now);
        }
    }
}

fn next_slice(kind: Kind, left: Instant) {
    let mut back = left;
    if losses().allow_yield(left) {
        std::thread::yield_now();
        back = Instant::now();
        losses().on_absence(left, back);
    }
    SLICE.set(Some((kind, back + kind.slice_after(back - left))));
}

fn losses() -> MutexGuard<'static, Losses> {
    LOSSES.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_thread_that_has_joined_works_in_slices() {
        let background = std::thread::spawn(|| {
            join(Kind::Scrub);
            let first = SLICE.get();
            without_giving_way(give_way);
            assert_eq!(SLICE.get(), first);
            give_way();
            assert_ne!(SLICE.get(), first);
        });
        background.join().unwrap();
        give_way();
        assert_eq!(SLICE.get(), None);
    }
}
