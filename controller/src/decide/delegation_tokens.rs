//! Creates, renews and expires delegation tokens (Kafka's `DelegationTokenControlManager`).
//!
//! The node that the client asked supplies the time and the lifetimes, and keeps the key that signs tokens. No timer
//! removes expired tokens: the creation of a token does.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::ScramMechanism;

use super::register_broker::after;
use super::security_version::{check_lengths, check_security_version};
use super::{ApiError, Context, Decision};
use crate::image::MetadataImage;
use crate::record::{DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord};

/// The most tokens of a cluster. Every user that has logged in may create tokens.
pub const MAX_DELEGATION_TOKENS: usize = 10_000;

/// The most tokens that one principal has asked for, so that no user can take them all.
const MAX_TOKENS_PER_REQUESTER: usize = 1000;

/// The most bytes in the names of a token's renewers.
const MAX_RENEWERS_BYTES: usize = 2 * 1024;

/// A change of one token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DelegationTokenRequest {
    /// Stores a new token.
    Create {
        /// The token.
        token: DelegationTokenRecord,
        /// Tokens that expired before this time are removed.
        sweep_before_ms: i64,
    },
    /// Moves the expiry of a token.
    Extend {
        /// The token's id.
        id: Arc<str>,
        /// The principal that asks.
        principal: Arc<str>,
        /// The present time.
        now_ms: i64,
        /// The token's remaining life, as far as its maximum allows; a negative one removes the token.
        period_ms: i64,
        /// Whether the client renews the token, rather than expires it. Kafka checks the two in different orders.
        is_renewal: bool,
    },
}

/// The token's time of expiry.
pub type DelegationTokenResponse = Result<i64, ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &DelegationTokenRequest,
    _context: &mut Context<'_>,
) -> Decision<DelegationTokenResponse> {
    let decided = check_security_version(image).and_then(|()| match request {
        DelegationTokenRequest::Create { token, sweep_before_ms } => create(image, token, *sweep_before_ms),
        DelegationTokenRequest::Extend { id, principal, now_ms, period_ms, is_renewal } => {
            let token = image.accounts().token(id).ok_or(ErrorCode::DelegationTokenNotFound)?;
            let (is_expired, may) =
                (token.is_expired(*now_ms), token.owner == *principal || token.renewers.contains(principal));
            match (may, is_expired) {
                (_, true) if *is_renewal => Err(ErrorCode::DelegationTokenExpired.into()),
                (false, _) => Err(ErrorCode::DelegationTokenOwnerMismatch.into()),
                _ if *period_ms < 0 => Ok((vec![removal(token)], *now_ms)),
                (_, true) => Err(ErrorCode::DelegationTokenExpired.into()),
                _ => {
                    let expiry_ms = token.max_ms.min(now_ms.saturating_add(*period_ms));
                    Ok((vec![DelegationTokenRecord { expiry_ms, ..(**token).clone() }.into()], expiry_ms))
                }
            }
        }
    });
    match decided {
        Ok((records, expiry_ms)) => Decision { records, response: Ok(expiry_ms) },
        Err(error) => Decision::unchanged(Err(error)),
    }
}

fn create(
    image: &MetadataImage,
    token: &DelegationTokenRecord,
    sweep_before_ms: i64,
) -> Result<(Vec<MetadataRecord>, i64), ApiError> {
    check_lengths([&*token.owner, &*token.requester, &*token.id])?;
    if token.renewers.iter().map(|renewer| renewer.len()).sum::<usize>() > MAX_RENEWERS_BYTES {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "The names of the renewers are too long."));
    }
    let swept = image.accounts().tokens().filter(|token| token.is_expired(sweep_before_ms));
    let mut records: Vec<_> = swept.map(|token| removal(token)).collect();
    if image.accounts().tokens().len() - records.len() >= MAX_DELEGATION_TOKENS {
        let message = format!("The cluster has {MAX_DELEGATION_TOKENS} delegation tokens. Expire some first.");
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    let of_requester =
        image.accounts().tokens().filter(|it| it.requester == token.requester && !it.is_expired(sweep_before_ms));
    if of_requester.count() >= MAX_TOKENS_PER_REQUESTER {
        let message =
            format!("{} has {MAX_TOKENS_PER_REQUESTER} delegation tokens. Expire some first.", token.requester);
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    records.push(token.clone().into());
    Ok((records, token.expiry_ms))
}

/// Adds the removal of the tokens of each user whose last password or access key `records` delete. A token logs in as its owner.
pub(super) fn with_tokens_of_deleted_users(
    image: &MetadataImage,
    mut records: Vec<MetadataRecord>,
) -> Vec<MetadataRecord> {
    let losers = records.iter().filter_map(|record| match record {
        MetadataRecord::RemoveUserScramCredential(removed) => Some(&*removed.name),
        MetadataRecord::RemoveAccessKey(removed) => image.accounts().access_key(&removed.id).map(|key| &*key.user),
        _ => None,
    });
    let mut deleted: BTreeSet<&str> = losers.collect();
    if deleted.is_empty() {
        return records;
    }
    after(image, &records, |working| {
        let left = working.accounts();
        deleted
            .retain(|user| ScramMechanism::ALL.into_iter().all(|mechanism| left.credential(user, mechanism).is_none()));
        for key in left.access_keys() {
            deleted.remove(&*key.user);
        }
    });
    let is_deleted = |owner: &str| owner.split_once(':').is_some_and(|(_, user)| deleted.contains(user));
    let orphans = image.accounts().tokens().filter(|token| is_deleted(&token.owner));
    let removals = Vec::from_iter(orphans.map(|token| removal(token)));
    records.extend(removals);
    records
}

fn removal(token: &DelegationTokenRecord) -> MetadataRecord {
    RemoveDelegationTokenRecord { id: token.id.clone() }.into()
}
