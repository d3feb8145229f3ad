//! Buckets as callers see them: in a directory, and against stand-ins on loopback for S3 and the sources of credentials.

mod credentials;
mod directory;
mod folder;
mod keys;
mod retries;
mod s3;
mod stand_in;

use bytes::Bytes;

use crate::{BucketError, Fault};

fn pieces(text: &str) -> Vec<Bytes> {
    vec![Bytes::copy_from_slice(text.as_bytes())]
}

/// Asserts the kind of a store's failure, and words of its message.
#[track_caller]
fn assert_fault<T: std::fmt::Debug>(outcome: Result<T, BucketError>, expected: Fault, words: &str) {
    let error = outcome.unwrap_err();
    assert!(matches!(error, BucketError::Store { fault, .. } if fault == expected), "{error:?}");
    assert!(error.to_string().contains(words) && !format!("{error:?}").contains("hunter2"), "{error}");
}
