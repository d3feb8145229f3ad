//! The calls that only Linux has, and their fallbacks for macOS. No other crate depends on the kind of Unix.
//!
//! | module | owns |
//! |---|---|
//! | `linux` | the calls, and the contract of each |
//! | `portable` | the same names on POSIX calls; the feature `portable` selects them on Linux too |
//! | `budget` | the slices and shares of background work |
//! | `lock` | file locks, whose rules are the kernel's whatever the feature |
//! | `heap` | the return of free memory to the kernel |
//!
//! Invariant: a fallback may be slower or know less, but it never pretends that data is durable or that a process is
//! confined. Such a call fails, and a constant tells the caller beforehand.
//!
//! Files are synced through the standard library, which uses `F_FULLFSYNC` on macOS. A plain `fsync` there leaves the
//! data in the disk's cache.

pub mod budget;
pub mod heap;
#[cfg(target_os = "linux")]
pub mod linux;
mod lock;
pub mod portable;
#[cfg(test)]
mod tests;

#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub use linux::*;
pub use lock::lock_file;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub use portable::*;

/// A text of the Linux kernel, for [`kernel_table`].
#[derive(Clone, Copy, Debug)]
pub enum KernelTable {
    /// `/proc/locks`.
    Locks,
    /// `/proc/self/mountinfo`.
    Mounts,
    /// `/proc/net/route`.
    Ipv4Routes,
    /// `/proc/net/ipv6_route`.
    Ipv6Routes,
    /// `/proc/self/stat`.
    ProcessUsage,
}
