//! The checks that all changes of ACLs, accounts and quotas share.

use weir_protocol::error_code::ErrorCode;

use super::ApiError;
use crate::image::{MetadataImage, SECURITY_VERSION_FEATURE};
use crate::record::MAX_STRING_BYTES;

/// The most records of one such change (Kafka's `MAX_RECORDS_PER_USER_OP`).
pub const MAX_RECORDS_PER_REQUEST: usize = 10_000;

/// Checks that every node can read the records of ACLs, accounts and quotas.
pub(super) fn check_security_version(image: &MetadataImage) -> Result<(), ApiError> {
    if image.feature_level(SECURITY_VERSION_FEATURE) >= 1 {
        return Ok(());
    }
    let message = format!(
        "The cluster stores users, ACLs and quotas once the feature {SECURITY_VERSION_FEATURE} is finalized. It does \
         that by itself a day after its last node was upgraded, or at once with `kafka-features.sh upgrade --feature \
         {SECURITY_VERSION_FEATURE}=1`."
    );
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}

/// Checks that each text fits a record.
pub(super) fn check_lengths<'a>(texts: impl IntoIterator<Item = &'a str>) -> Result<(), ApiError> {
    if texts.into_iter().all(|text| text.len() <= MAX_STRING_BYTES) {
        Ok(())
    } else {
        Err(ApiError::new(ErrorCode::InvalidRequest, format!("A name has over {MAX_STRING_BYTES} bytes.")))
    }
}

/// Checks the number of records of a change.
pub(super) fn check_record_count(records: usize) -> Result<(), ApiError> {
    if records <= MAX_RECORDS_PER_REQUEST {
        return Ok(());
    }
    let message = format!("One request may make at most {MAX_RECORDS_PER_REQUEST} changes.");
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}
