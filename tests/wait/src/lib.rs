//! Waiting for a condition, in the tests of every crate.
//!
//! A test that waits says what must happen, not how soon. So all waits share one deadline, which a busy machine does not
//! reach. A test has a deadline of its own only where the time is the promise, or where the expiry is an expected outcome.

use std::fmt::Debug;
use std::panic::Location;
use std::time::{Duration, Instant};
use std::{io, thread};

/// Deadline of everything that must happen, reads from sockets included. Only a hang reaches it.
pub const PATIENCE: Duration = Duration::from_secs(120);

const MIN_PAUSE: Duration = Duration::from_millis(1);
const MAX_PAUSE: Duration = Duration::from_millis(50);

/// The outcome of one look at a condition. `true`, `Some` and `Ok` end the wait, and so does `Ok(false)`.
pub trait Outcome {
    /// The value that the wait returns.
    type Value;

    /// Returns the value, or an error that describes the present state.
    fn into_result(self) -> io::Result<Self::Value>;
}

impl Outcome for bool {
    type Value = ();

    fn into_result(self) -> io::Result<()> {
        self.then_some(()).ok_or_else(|| io::Error::other("false"))
    }
}

impl<T> Outcome for Option<T> {
    type Value = T;

    fn into_result(self) -> io::Result<T> {
        self.ok_or_else(|| io::Error::other("None"))
    }
}

impl<T> Outcome for io::Result<T> {
    type Value = T;

    fn into_result(self) -> io::Result<T> {
        self
    }
}

/// Returns `state` if it is the awaited one, and otherwise an error that shows it.
pub fn matching<T: Debug>(state: T, is_awaited: impl FnOnce(&T) -> bool) -> io::Result<T> {
    if is_awaited(&state) { Ok(state) } else { Err(io::Error::other(format!("{state:?}"))) }
}

/// Repeats `look` until it succeeds, and returns its value.
///
/// # Panics
/// After [`PATIENCE`], with `what` and the last state.
#[track_caller]
pub fn until<O: Outcome>(what: &str, mut look: impl FnMut() -> O) -> O::Value {
    match try_until(PATIENCE, || look().into_result()) {
        Ok(value) => value,
        Err(state) => panic!("{}", failure(what, &state)),
    }
}

/// The same as [`until`] on a runtime with a timer.
#[track_caller]
pub fn until_async<O: Outcome>(what: &str, mut look: impl AsyncFnMut() -> O) -> impl Future<Output = O::Value> {
    // An `async fn` cannot track its caller.
    let caller = Location::caller();
    async move {
        let began = Instant::now();
        loop {
            match look().await.into_result() {
                Ok(value) => return value,
                Err(state) => assert!(began.elapsed() < PATIENCE, "{caller}: {}", failure(what, &state)),
            }
            tokio::time::sleep(pause(began)).await;
        }
    }
}

/// Repeats `look` until it succeeds. After `patience`, returns its last error, which should say what is awaited.
pub fn try_until<T>(patience: Duration, mut look: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let began = Instant::now();
    loop {
        match look() {
            Err(_) if began.elapsed() < patience => thread::sleep(pause(began)),
            outcome => return outcome,
        }
    }
}

/// The pause grows with the wait, so that a long wait leaves the processors to others. The benchmark measures some
/// waits, so a pause is at most 3 % of the time so far.
fn pause(began: Instant) -> Duration {
    (began.elapsed() / 32).clamp(MIN_PAUSE, MAX_PAUSE)
}

fn failure(what: &str, state: &io::Error) -> String {
    format!("gave up after {PATIENCE:?}\nawaited: {what}\nlast seen: {state}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_returns_the_first_awaited_state() {
        let mut numbers = 1..;
        assert_eq!(until("a third look", || matching(numbers.next(), |it| *it >= Some(3))), Some(3));
    }

    #[tokio::test]
    async fn an_async_wait_goes_on_after_false() {
        let mut answers = [false, false, true].into_iter();
        until_async("a third look", async || answers.next().unwrap()).await;
        assert_eq!(answers.next(), None);
    }

    #[test]
    fn a_wait_without_time_looks_once_and_returns_the_state() {
        let mut numbers = 1..;
        let error = try_until(Duration::ZERO, || matching(numbers.next(), Option::is_none)).unwrap_err();
        assert_eq!(error.to_string(), "Some(1)");
    }
}
