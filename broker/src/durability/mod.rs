//! Keeps records safe beyond their replicas: copies them to the bucket, and checks that every copy stays readable.
//!
//! | module | owns |
//! |---|---|
//! | [`tiering`] | uploads, reads from the bucket, retention of tiered logs, the sweep and the rewriting of objects |
//! | `backup` | backups, the check that the bucket is this cluster's, restores |
//! | `scrub` | finds corruption in logs and objects, and repairs it from other copies |
//!
//! `backup` and `scrub` import `tiering`, and not each other. Without a bucket, only the scrub of the disks runs.

pub(crate) mod backup;
pub(crate) mod scrub;
pub mod tiering;
