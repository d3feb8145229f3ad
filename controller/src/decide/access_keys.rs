//! Stores and deletes access keys (Weir's own). The node that the client asked has made and encrypted the secret.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

use super::delegation_tokens::with_tokens_of_deleted_users;
use super::security_version::{check_lengths, check_security_version};
use super::{ApiError, Context, Decision};
use crate::image::MetadataImage;
use crate::record::{AccessKeyRecord, MetadataRecord, RemoveAccessKeyRecord};

/// A change of one access key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessKeyRequest {
    /// Stores a new key.
    Create(AccessKeyRecord),
    /// Deletes the key with this id.
    Delete(Arc<str>),
}

/// Whether the change was made.
pub type AccessKeyResponse = Result<(), ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &AccessKeyRequest,
    _context: &mut Context<'_>,
) -> Decision<AccessKeyResponse> {
    match record(image, request) {
        Ok(record) => Decision { records: with_tokens_of_deleted_users(image, vec![record]), response: Ok(()) },
        Err(error) => Decision::unchanged(Err(error)),
    }
}

fn record(image: &MetadataImage, request: &AccessKeyRequest) -> Result<MetadataRecord, ApiError> {
    check_security_version(image)?;
    match request {
        AccessKeyRequest::Create(key) if key.user.is_empty() => {
            Err(ApiError::new(ErrorCode::UnacceptableCredential, "Username must not be empty"))
        }
        AccessKeyRequest::Create(key) => check_lengths([&*key.id, &*key.user]).map(|()| key.clone().into()),
        AccessKeyRequest::Delete(id) => match image.accounts().access_key(id) {
            Some(_) => Ok(RemoveAccessKeyRecord { id: id.clone() }.into()),
            None => Err(ApiError::new(ErrorCode::ResourceNotFound, "No access key has this id.")),
        },
    }
}
