//! Objects: the store, its credentials, the cipher, manifests. Knows no partition and no API.
//!
//! | module | owns |
//! |---|---|
//! | `bucket` | [`Bucket`]: puts, reads, lists and deletes objects |
//! | `folder` | [`Folder`]: plain objects for other programs, such as tables |
//! | `blocks` | the stored form of an object: blocks that verify by themselves, in the clear or encrypted |
//! | `buffers` | memory for large objects, which is used again |
//! | `pieces` | the content of an object while it is built |
//! | `ring` | the keys under `keys/`, from which the key of each object is derived |
//! | `store` | bytes under names, in S3, Azure, Google Cloud or a directory; retries; the sources of credentials |
//! | `transfers` | the wait of background work for its share of the bytes in flight |
//! | `check` | the trial of a store behind `weir bucket check` |
//! | [`layout`] | the names of objects that hold logs, and the formats of their content |
//! | `config`, `error` | where the bucket is; what can go wrong, with the remedy |
//!
//! No request is conditional, so any store with S3's API will do.
//!
//! # Invariants
//!
//! - No byte is returned before its block has been verified. A truncated response is never taken for a corrupt object,
//!   nor a proxy's 404 for a missing one.
//! - `object_store` gets its connections and credentials from this crate, so it dials nothing by itself.
//! - A ring key is stored before it is used, and its latest copy is never removed.
//! - A writer begins with a ring key that only its current master key has wrapped, so a former master key opens no
//!   later object.

mod blocks;
mod bucket;
mod buffers;
mod check;
mod config;
mod error;
mod folder;
pub mod layout;
mod pieces;
mod ring;
mod store;
#[cfg(test)]
mod tests;
mod transfers;

pub use bucket::{Bucket, Listed};
pub use buffers::Buffers;
pub use check::{Step, TRIAL_BYTES, Trial};
pub use config::{
    Authorization, AzureKey, AzureSource, BucketConfig, CloudBucket, CloudConfig, CloudSource, CredentialSource,
    Federation, GoogleFile, GoogleKey, GoogleSource, KeyLookup, Keys, MalformedUrl, PayloadCheck, Provider, S3Config,
    ServerEncryption,
};
pub use error::{BucketError, Fault};
pub use folder::{FILES_FOLDER, Folder, Stored, TABLES_FOLDER};
pub use pieces::Pieces;
pub use ring::{KeyWrap, RingKeys};
pub use store::{Retries, Signer};
