//! CreateAcls and DeleteAcls (Kafka's `AclControlManager`).

use std::collections::{BTreeSet, HashSet};

use serde::{Deserialize, Serialize};
use weir_protocol::acl::{Acl, AclFilter, AddressRange};
use weir_protocol::error_code::ErrorCode;

use super::security_version::{MAX_RECORDS_PER_REQUEST, check_lengths, check_record_count, check_security_version};
use super::{ApiError, Context, Decision};
use crate::image::MetadataImage;
use crate::record::{AccessControlEntryRecord, RemoveAccessControlEntryRecord};

/// The most comparisons of a filter with an ACL in one request. The controller decides nothing else meanwhile.
const MAX_COMPARISONS: usize = 10_000_000;

/// Creates ACLs. One that exists counts as created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateAclsRequest {
    /// The ACLs.
    pub acls: Vec<Acl>,
}

/// The result for each ACL in the order of the request, or the refusal of all.
pub type CreateAclsResponse = Result<Vec<Result<(), ApiError>>, ApiError>;

/// Deletes the ACLs that filters match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteAclsRequest {
    /// The filters.
    pub filters: Vec<AclFilter>,
}

/// The ACLs that each filter matched, or the refusal of all filters.
pub type DeleteAclsResponse = Result<Vec<Vec<Acl>>, ApiError>;

pub(super) fn create(
    image: &MetadataImage,
    request: &CreateAclsRequest,
    context: &mut Context<'_>,
) -> Decision<CreateAclsResponse> {
    let results: Vec<_> = request.acls.iter().map(check).collect();
    let valid = request.acls.iter().zip(&results).filter(|(_, result)| result.is_ok()).map(|(acl, _)| acl);
    let mut seen = HashSet::new();
    let new: Vec<_> = valid.filter(|acl| !image.acls().contains(acl) && seen.insert(*acl)).collect();
    if let Err(error) = check_security_version(image).and(check_record_count(new.len())) {
        return Decision::unchanged(Err(error));
    }
    let record = |acl: &Acl| AccessControlEntryRecord { id: (context.fresh_topic_id)(), acl: acl.clone() }.into();
    Decision { records: new.into_iter().map(record).collect(), response: Ok(results) }
}

pub(super) fn check(acl: &Acl) -> Result<(), ApiError> {
    check_lengths([&*acl.name, &*acl.principal, &*acl.host])?;
    if acl.name.is_empty() {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "Resource name should not be empty"));
    }
    if !acl.principal.contains(':') {
        let message = format!(
            "Could not parse principal from `{}` (no colon is present separating the principal type from the \
             principal name)",
            acl.principal
        );
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    check_host(&acl.host)
}

fn check_host(host: &str) -> Result<(), ApiError> {
    if host.is_empty() {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "Host pattern cannot be null or empty"));
    }
    if AddressRange::is_meant_by(host)
        && let Err(reason) = host.parse::<AddressRange>()
    {
        return Err(ApiError::new(ErrorCode::InvalidRequest, format!("Invalid CIDR notation '{host}': {reason}")));
    }
    Ok(())
}

pub(super) fn delete(
    image: &MetadataImage,
    request: &DeleteAclsRequest,
    _context: &mut Context<'_>,
) -> Decision<DeleteAclsResponse> {
    let refused = |message: String| Decision::unchanged(Err(ApiError::new(ErrorCode::InvalidRequest, message)));
    let max_filters = (MAX_COMPARISONS / image.acls().count().max(1)).max(1);
    if request.filters.len() > max_filters {
        return refused(format!("With as many ACLs as this cluster has, a request may have {max_filters} filters."));
    }
    let (mut ids, mut matched) = (BTreeSet::new(), 0);
    let mut results = vec![Vec::new(); request.filters.len()];
    for stored in image.acls().iter() {
        for (_, result) in request.filters.iter().zip(&mut results).filter(|(it, _)| it.matches(&stored.acl)) {
            ids.insert(stored.id);
            result.push(stored.acl.clone());
            matched += 1;
        }
        if matched > MAX_RECORDS_PER_REQUEST {
            let most = MAX_RECORDS_PER_REQUEST;
            return refused(format!("Cannot remove more than {most} acls in a single delete operation."));
        }
    }
    let records = ids.into_iter().map(|id| RemoveAccessControlEntryRecord { id }.into()).collect();
    Decision { records, response: Ok(results) }
}
