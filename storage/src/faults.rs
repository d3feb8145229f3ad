//! Makes operations on files fail on demand, in this crate's unit tests only: in every other build [`meet`] does nothing.
//!
//! Each thread has its own faults, so tests that run in parallel do not disturb each other.

use std::io;

/// An operation that can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    /// A file is opened or created.
    Open,
    /// Bytes are written to a file.
    Write,
    /// A file or a folder is made durable.
    Sync,
    /// Records are read to learn how old they are, or to compact them.
    Read,
    /// A folder was made durable: met right afterwards, and never fails.
    FolderSynced,
    /// A file of a segment gets another name, or is removed by a start.
    Rename,
    /// Retention has renamed the files of a segment: met right afterwards, and never fails.
    SegmentDeleted,
}

/// Called right before each operation; returns the error that a test has requested.
#[cfg(not(test))]
#[inline(always)]
pub(crate) fn meet(_: Operation) -> io::Result<()> {
    Ok(())
}

#[cfg(test)]
pub(crate) use demand::*;

#[cfg(test)]
mod demand {
    use std::cell::RefCell;

    use parking_lot::Mutex;

    use super::*;

    /// A fault: all operations of one kind fail.
    #[derive(Clone, Copy, Debug)]
    pub(crate) struct Trouble {
        pub(crate) operation: Operation,
        /// The error of the operating system.
        pub(crate) os_error: i32,
        /// Number of operations that still succeed.
        pub(crate) after: u32,
    }

    /// Called before each operation.
    type Watcher = Box<dyn FnMut(Operation)>;

    thread_local! {
        static TROUBLE: RefCell<Vec<Trouble>> = const { RefCell::new(Vec::new()) };
        static WATCHER: RefCell<Option<Watcher>> = const { RefCell::new(None) };
    }

    /// Runs `act` with these faults.
    pub(crate) fn during<T>(trouble: &[Trouble], act: impl FnOnce() -> T) -> T {
        struct Over;
        impl Drop for Over {
            fn drop(&mut self) {
                TROUBLE.with_borrow_mut(Vec::clear);
            }
        }
        from_now_on(trouble);
        let _over = Over;
        act()
    }

    /// Sets the faults of this thread until it ends, for a thread that the tested code has started.
    pub(crate) fn from_now_on(trouble: &[Trouble]) {
        TROUBLE.with_borrow_mut(|current| *current = trouble.to_vec());
    }

    /// The number of operations of this kind that `act` performs on this thread.
    pub(crate) fn count(operation: Operation, act: impl FnOnce()) -> u32 {
        during(&[Trouble { operation, os_error: 0, after: u32::MAX }], || {
            act();
            TROUBLE.with_borrow(|current| u32::MAX - current[0].after)
        })
    }

    /// Runs `act`, and `interrupt` right before each operation of this kind in it. Operations of `interrupt` itself are
    /// not interrupted.
    pub(crate) fn amid<T>(operation: Operation, mut interrupt: impl FnMut() + 'static, act: impl FnOnce() -> T) -> T {
        let interrupt = move |met| {
            if met == operation {
                interrupt();
            }
        };
        watch(interrupt, act)
    }

    /// Runs `act`, and `watcher` right before each operation in it. Operations of `watcher` itself are not watched.
    pub(crate) fn watch<T>(watcher: impl FnMut(Operation) + 'static, act: impl FnOnce() -> T) -> T {
        WATCHER.set(Some(Box::new(watcher)));
        let outcome = act();
        WATCHER.take();
        outcome
    }

    pub(crate) fn meet(operation: Operation) -> io::Result<()> {
        if let Some(mut watcher) = WATCHER.take() {
            watcher(operation);
            WATCHER.set(Some(watcher));
        }
        TROUBLE.with_borrow_mut(|current| {
            for trouble in current.iter_mut().filter(|trouble| trouble.operation == operation) {
                match trouble.after.checked_sub(1) {
                    Some(left) => trouble.after = left,
                    None => return Err(io::Error::from_raw_os_error(trouble.os_error)),
                }
            }
            Ok(())
        })
    }

    /// The next write to a log that fails.
    #[derive(Debug, Default)]
    pub(crate) struct Faults {
        next_write: Mutex<Option<(usize, i32)>>,
    }

    impl Faults {
        /// The next append writes `bytes` bytes and then fails with this error of the operating system.
        pub(crate) fn fail_next_write(&self, bytes: usize, os_error: i32) {
            *self.next_write.lock() = Some((bytes, os_error));
        }

        pub(crate) fn take_write(&self) -> Option<(usize, io::Error)> {
            self.next_write.lock().take().map(|(bytes, error)| (bytes, io::Error::from_raw_os_error(error)))
        }
    }
}
