//! The end of a command by Ctrl-C or SIGTERM. A command that waits for [`interrupted`] tidies up and ends by itself, or
//! by [`end_by`]; any other ends at once.
//!
//! The kernel ends a process at once, unless that has ever handled the signal or is the first process of a container. A
//! thread ends those, even while the command is blocked.

use std::pin::pin;
use std::process;
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use tokio::runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::process::orphans::FIRST_PROCESS;

/// A process that a signal ends exits with this number plus that of the signal, as in shells.
const ENDED_BY_SIGNAL: i32 = 128;

/// Wakes the futures that wait for a signal. Both signals are handled from the first use on.
static SIGNALS: LazyLock<watch::Sender<SignalKind>> = LazyLock::new(|| {
    // Without a runtime, signals are left to the kernel.
    if let Ok(runtime) = runtime::Builder::new_current_thread().enable_io().build() {
        let entered = runtime.enter();
        let signals = [SignalKind::interrupt(), SignalKind::terminate()].map(signal);
        drop(entered);
        thread::spawn(move || {
            if let [Ok(interrupts), Ok(terminations)] = signals {
                runtime.block_on(pass_on(interrupts, terminations));
            }
        });
    }
    // The first value is a placeholder: receivers see only later changes.
    watch::Sender::new(SignalKind::interrupt())
});

/// Lets signals end this process, also if it is the first one of a container.
pub fn obey_signals() {
    if process::id() == FIRST_PROCESS {
        LazyLock::force(&SIGNALS);
    }
}

/// Resolves at Ctrl-C or SIGTERM.
pub async fn interrupted() {
    signalled().await;
}

/// Resolves at Ctrl-C or SIGTERM, and tells which it was.
pub async fn signalled() -> SignalKind {
    let mut signals = SIGNALS.subscribe();
    // The sender lasts as long as the process.
    let _ = signals.changed().await;
    *signals.borrow()
}

/// Runs `work`. Ctrl-C or SIGTERM ends the process after it, or after `grace`. A second signal ends it at once.
pub async fn deferred<T>(grace: Duration, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    let mut signals = SIGNALS.subscribe();
    let outcome = tokio::select! {
        outcome = &mut work => Some(outcome),
        _ = signals.changed() => None,
    };
    match outcome {
        Some(_) if signals.has_changed().unwrap_or(false) => end_by(*signals.borrow()),
        Some(outcome) => outcome,
        None => {
            let signal = *signals.borrow();
            drop(signals);
            // The process ends however the work does.
            let _ = tokio::time::timeout(grace, work).await;
            end_by(signal)
        }
    }
}

/// Ends the process as this signal does where it is not handled. A shell then stops its loop too, which no exit status
/// makes it do.
pub fn end_by(signal: SignalKind) -> ! {
    let number = signal.as_raw_value();
    // Returns only with an error, or where the kernel spares the first process of a container.
    let _ = signal_hook::low_level::emulate_default_handler(number);
    process::exit(ENDED_BY_SIGNAL + number)
}

async fn pass_on(mut interrupts: Signal, mut terminations: Signal) {
    loop {
        let kind = tokio::select! {
            _ = interrupts.recv() => SignalKind::interrupt(),
            _ = terminations.recv() => SignalKind::terminate(),
        };
        // An error means that nothing waits.
        if SIGNALS.send(kind).is_err() {
            process::exit(ENDED_BY_SIGNAL + kind.as_raw_value());
        }
    }
}
