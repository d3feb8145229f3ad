//! Puts off the wake-up of a task on another thread until the running connection has sent its answers.
//!
//! A wake-up of a sleeping thread takes as long as a small request, and that thread may then take the processor that the
//! receiver of the answer needs. So work that follows a request, and that its answer does not wait for, begins after the
//! connection's turn.
//!
//! No wake-up is lost. A disk may block a thread in the middle of a turn, so the supervision of the threads also calls
//! [`wake_all`].

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use parking_lot::Mutex;

/// The wake-ups that were put off, of all threads: at most one for each wait in [`woken_after_answers`].
static PUT_OFF: Mutex<Vec<Waker>> = Mutex::new(Vec::new());

thread_local! {
    /// During a connection's turn, whether it has put off a wake-up.
    static HAS_PUT_OFF: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Awaits `future`. If a request wakes it, it goes on when the request's connection has sent the answers that are ready.
pub(crate) async fn woken_after_answers<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|context| {
        let waker = Waker::from(Arc::new(LateWaker(context.waker().clone())));
        future.as_mut().poll(&mut Context::from_waker(&waker))
    })
    .await
}

/// Runs a connection's turn, and then makes the wake-ups that it has put off.
pub(super) fn after<R>(turn: impl FnOnce() -> R) -> R {
    HAS_PUT_OFF.set(Some(false));
    let result = turn();
    if HAS_PUT_OFF.take() == Some(true) {
        wake_all();
    }
    result
}

/// Makes every wake-up that was put off.
pub(super) fn wake_all() {
    let next = || PUT_OFF.lock().pop();
    std::iter::from_fn(next).for_each(Waker::wake);
}

struct LateWaker(Waker);

impl Wake for LateWaker {
    fn wake(self: Arc<Self>) {
        if HAS_PUT_OFF.get().is_none() {
            return self.0.wake_by_ref();
        }
        PUT_OFF.lock().push(self.0.clone());
        HAS_PUT_OFF.set(Some(true));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::sync::oneshot;

    use super::*;

    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    /// Gives `check` a function that wakes a waiting task, and one that tells whether the task was woken.
    fn with_waiting_task(check: impl FnOnce(Box<dyn FnOnce()>, &dyn Fn() -> bool)) {
        let ((sender, receiver), woken) = (oneshot::channel(), Arc::new(Woken(AtomicBool::new(false))));
        let (mut waiting, waker) = (pin!(woken_after_answers(receiver)), Waker::from(Arc::clone(&woken)));
        assert!(waiting.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
        check(Box::new(|| sender.send(()).unwrap()), &|| woken.0.load(Ordering::Relaxed));
        assert!(woken.0.load(Ordering::Relaxed));
    }

    /// One test, because all threads share the list.
    #[test]
    fn a_wake_up_waits_only_for_the_end_of_a_turn_or_for_the_supervision() {
        with_waiting_task(|wake, _| wake());
        with_waiting_task(|wake, is_woken| {
            after(|| {
                wake();
                assert!(!is_woken());
            });
        });
        with_waiting_task(|wake, is_woken| {
            after(|| {
                wake();
                std::thread::spawn(wake_all).join().unwrap();
                assert!(is_woken());
            });
        });
    }
}
