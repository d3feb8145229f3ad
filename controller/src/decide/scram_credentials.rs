//! AlterUserScramCredentials (Kafka's `ScramControlManager`), and the first credentials of a cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::{ScramCredential, ScramMechanism};

use super::delegation_tokens::with_tokens_of_deleted_users;
use super::security_version::{check_lengths, check_record_count, check_security_version};
use super::{ApiError, Context, Decision};
use crate::image::MetadataImage;
use crate::record::{
    FirstCredentialsRecord, MetadataRecord, RemoveUserScramCredentialRecord, UserScramCredentialRecord,
};

/// The longest salt. Each login sends it to a client that is not yet known.
const MAX_SALT_BYTES: usize = 1024;

/// Sets and deletes credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterScramCredentialsRequest {
    /// The changes, deletions first; at most one for each user.
    pub changes: Vec<CredentialChange>,
}

/// The change of one credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialChange {
    /// The user.
    pub user: Arc<str>,
    /// The mechanism; `None` if the client named an unknown one.
    pub mechanism: Option<ScramMechanism>,
    /// The new credential; `None` deletes it.
    pub credential: Option<ScramCredential>,
}

/// The result for each user.
pub type AlterScramCredentialsResponse = Vec<(Arc<str>, Result<(), ApiError>)>;

/// Stores the credentials in a node's file, once in the life of a cluster. Existing credentials stay as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreFirstCredentialsRequest {
    /// The credentials.
    pub credentials: Vec<UserScramCredentialRecord>,
}

/// Whether this request stored them.
pub type StoreFirstCredentialsResponse = Result<bool, ApiError>;

pub(super) fn alter(
    image: &MetadataImage,
    request: &AlterScramCredentialsRequest,
    _context: &mut Context<'_>,
) -> Decision<AlterScramCredentialsResponse> {
    let allowed = check_security_version(image).and(check_record_count(request.changes.len()));
    let mut by_user: BTreeMap<&Arc<str>, Result<MetadataRecord, ApiError>> = BTreeMap::new();
    for change in &request.changes {
        let outcome = match by_user.get(&change.user) {
            Some(Err(_)) => continue,
            Some(Ok(_)) => Err(ApiError::new(
                ErrorCode::DuplicateResource,
                "A user credential cannot be altered twice in the same request",
            )),
            None => allowed.clone().and_then(|()| record(image, change)),
        };
        by_user.insert(&change.user, outcome);
    }
    let mut records = Vec::new();
    let results = by_user.into_iter().map(|(user, outcome)| (user.clone(), outcome.map(|it| records.push(it))));
    let response = results.collect();
    Decision { records: with_tokens_of_deleted_users(image, records), response }
}

pub(super) fn record(image: &MetadataImage, change: &CredentialChange) -> Result<MetadataRecord, ApiError> {
    let unacceptable = |message| Err(ApiError::new(ErrorCode::UnacceptableCredential, message));
    let name = change.user.clone();
    if name.is_empty() {
        return unacceptable("Username must not be empty");
    }
    check_lengths([&*name])?;
    let Some(mechanism) = change.mechanism else {
        return Err(ApiError::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism"));
    };
    match &change.credential {
        Some(it) if it.iterations < ScramMechanism::MIN_ITERATIONS => unacceptable("Too few iterations"),
        Some(it) if it.iterations > ScramMechanism::MAX_ITERATIONS => unacceptable("Too many iterations"),
        Some(it) if it.salt.len() > MAX_SALT_BYTES => unacceptable("The salt has more than 1024 bytes"),
        Some(credential) => Ok(UserScramCredentialRecord { name, mechanism, credential: credential.clone() }.into()),
        None if image.accounts().credential(&name, mechanism).is_some() => {
            Ok(RemoveUserScramCredentialRecord { name, mechanism }.into())
        }
        None => {
            Err(ApiError::new(ErrorCode::ResourceNotFound, "Attempt to delete a user credential that does not exist"))
        }
    }
}

pub(super) fn store_first(
    image: &MetadataImage,
    request: &StoreFirstCredentialsRequest,
    _context: &mut Context<'_>,
) -> Decision<StoreFirstCredentialsResponse> {
    if image.accounts().has_first_credentials() {
        return Decision::unchanged(Ok(false));
    }
    let names = request.credentials.iter().map(|it| &*it.name);
    if let Err(error) = check_security_version(image).and(check_lengths(names)) {
        return Decision::unchanged(Err(error));
    }
    let new = request.credentials.iter().filter(|it| image.accounts().credential(&it.name, it.mechanism).is_none());
    let records = new.cloned().map(MetadataRecord::from).chain([FirstCredentialsRecord.into()]).collect();
    Decision { records, response: Ok(true) }
}
