//! DescribeAcls (29), CreateAcls (30) and DeleteAcls (31) (KIP-140; Kafka's `AclApis`).
//!
//! A node without an authoriser refuses all three, as in Kafka. A number that names nothing is INVALID_REQUEST.

use bytes::Bytes;
use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, owned, text};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource, ResourceType};
use weir_controller::decide::{self, ApiError};
use weir_controller::image::MetadataImage;
use weir_private::numbers::ACL_ID_TAG;
use weir_protocol::acl::{ANY, Acl, AclFilter, CLUSTER_NAME, PatternFilter, PatternType, Permission};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::link::Extra;
use weir_protocol::messages::create_acls_request::AclCreation;
use weir_protocol::messages::create_acls_response::AclCreationResult;
use weir_protocol::messages::delete_acls_request::DeleteAclsFilter;
use weir_protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use weir_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use weir_protocol::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
    DescribeAclsResponse,
};

use crate::api::copies::origins;

pub(in crate::api) fn describe(call: Call<Administration>, request: DescribeAclsRequest) -> Dispatch {
    let asked = DeleteAclsFilter::default()
        .with_resource_type_filter(request.resource_type_filter)
        .with_resource_name_filter(request.resource_name_filter)
        .with_pattern_type_filter(request.pattern_type_filter)
        .with_principal_filter(request.principal_filter)
        .with_host_filter(request.host_filter)
        .with_operation(request.operation)
        .with_permission_type(request.permission_type);
    let filter =
        admit(&call, Operation::Describe, "No Authorizer is configured on the broker").and_then(|()| filter(&asked));
    let (code, message) = error_fields(&filter);
    let image = call.image();
    let acls = image.acls().iter().map(|stored| &stored.acl);
    let acls: Vec<&Acl> = filter.map_or_else(|_| Vec::new(), |filter| acls.filter(|acl| filter.matches(acl)).collect());
    let pattern = |acl: &Acl| (acl.resource_type, acl.pattern_type, acl.name.clone());
    let resources = acls.chunk_by(|one, next| pattern(one) == pattern(next)).map(|acls| {
        let entries = acls.iter().map(|acl| {
            AclDescription::default()
                .with_principal(text(&*acl.principal))
                .with_host(text(&*acl.host))
                .with_operation(acl.operation.code())
                .with_permission_type(acl.permission.code())
        });
        DescribeAclsResource::default()
            .with_resource_type(acls[0].resource_type.code())
            .with_resource_name(text(&*acls[0].name))
            .with_pattern_type(acls[0].pattern_type.code())
            .with_acls(entries.collect())
    });
    let mut response = DescribeAclsResponse::default().with_error_code(code).with_error_message(message);
    if code == ErrorCode::None.code() {
        response.unknown_tagged_fields = origins::fields(&image, &request.unknown_tagged_fields, Extra::Acls);
        if request.unknown_tagged_fields.contains_key(&ACL_ID_TAG) {
            response.unknown_tagged_fields.insert(ACL_ID_TAG, ids(&image, acls.iter().copied().map(Some)));
        }
    }
    call.ready(&response.with_resources(resources.collect()))
}

pub(in crate::api) fn create(call: Call<Administration>, request: CreateAclsRequest) -> Dispatch {
    let admitted = admit(&call, Operation::Alter, "No Authorizer is configured.");
    let checked = |creation: &AclCreation| admitted.clone().and_then(|()| acl(creation));
    let asked: Vec<_> = request.creations.iter().map(checked).collect();
    let wants_ids = request.unknown_tagged_fields.contains_key(&ACL_ID_TAG);
    call.later(async move |call| {
        let outcomes = submit_valid(&asked, async |acls| call.node.submit(decide::CreateAclsRequest { acls }).await?);
        let results = asked.iter().zip(outcomes.await).map(|(acl, outcome)| {
            let outcome = outcome.flatten();
            if let (Ok(acl), Ok(())) = (acl, &outcome) {
                call.access().note_change(|| format!("created the ACL: {acl}"));
            }
            let (code, message) = error_fields(&outcome);
            AclCreationResult::default().with_error_code(code).with_error_message(message)
        });
        let mut response = CreateAclsResponse::default().with_results(results.collect());
        if wants_ids {
            response
                .unknown_tagged_fields
                .insert(ACL_ID_TAG, ids(&call.image(), asked.iter().map(|it| it.as_ref().ok())));
        }
        response
    })
}

pub(in crate::api) fn delete(call: Call<Administration>, request: DeleteAclsRequest) -> Dispatch {
    let admitted = admit(&call, Operation::Alter, "No Authorizer is configured.");
    let asked: Vec<_> = request.filters.iter().map(|asked| admitted.clone().and_then(|()| filter(asked))).collect();
    call.later(async move |call| {
        let outcomes = submit_valid(&asked, async |filters| {
            call.node.submit(decide::Undoable(call.stamp(), decide::DeleteAclsRequest { filters })).await?
        });
        let results = outcomes.await.into_iter().map(|outcome| {
            let (code, message) = error_fields(&outcome);
            let deleted = outcome.iter().flatten().map(|acl| {
                call.access().note_change(|| format!("deleted the ACL: {acl}"));
                matching(acl)
            });
            DeleteAclsFilterResult::default()
                .with_error_code(code)
                .with_error_message(message)
                .with_matching_acls(deleted.collect())
        });
        DeleteAclsResponse::default().with_filter_results(results.collect())
    })
}

/// The content of [`ACL_ID_TAG`]. A field in each entry would exceed the client's limit on the growth of a decoded message.
fn ids<'a>(image: &MetadataImage, acls: impl Iterator<Item = Option<&'a Acl>>) -> Bytes {
    acls.flat_map(|acl| acl.and_then(|acl| image.acls().id_of(acl)).unwrap_or_default().into_bytes()).collect()
}

/// Checks the client's right, and that ACLs have an effect here.
fn admit(call: &Call<Administration>, operation: Operation, disabled: &str) -> Result<(), ApiError> {
    call.authorise(operation, Resource::Cluster)?;
    match call.node.security.authoriser {
        Some(_) => Ok(()),
        None => Err(ApiError::new(ErrorCode::SecurityDisabled, disabled)),
    }
}

/// Submits the items that are valid, if there are any. Returns an outcome for each item, valid or not.
async fn submit_valid<T: Clone, R>(
    items: &[Result<T, ApiError>],
    submit: impl AsyncFnOnce(Vec<T>) -> Result<Vec<R>, ApiError>,
) -> Vec<Result<R, ApiError>> {
    let valid: Vec<T> = items.iter().flatten().cloned().collect();
    let mut outcomes = if valid.is_empty() { Ok(Vec::new()) } else { submit(valid).await }.map(Vec::into_iter);
    let outcome = |item: &Result<T, ApiError>| match (item, &mut outcomes) {
        (Err(error), _) => Err(error.clone()),
        (_, Err(error)) => Err(error.clone()),
        (Ok(_), Ok(outcomes)) => outcomes.next().ok_or_else(|| ErrorCode::UnknownServerError.into()),
    };
    items.iter().map(outcome).collect()
}

fn acl(creation: &AclCreation) -> Result<Acl, ApiError> {
    let invalid = |message: String| ApiError::new(ErrorCode::InvalidRequest, message);
    let unknown =
        |field: &str, code| invalid(format!("Invalid {field} {}", if code == ANY { "ANY" } else { "UNKNOWN" }));
    let AclCreation { resource_type, resource_pattern_type: pattern, operation, permission_type: permission, .. } =
        *creation;
    if resource_type == ResourceType::Cluster.code() && &*creation.resource_name != CLUSTER_NAME {
        return Err(invalid(format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}")));
    }
    if creation.resource_name.is_empty() {
        return Err(invalid("Invalid empty resource name".into()));
    }
    Ok(Acl {
        resource_type: ResourceType::from_code(resource_type).ok_or_else(|| unknown("resourceType", resource_type))?,
        pattern_type: PatternType::from_code(pattern).ok_or_else(|| unknown("patternType", pattern))?,
        name: owned(&creation.resource_name),
        principal: owned(&creation.principal),
        host: owned(&creation.host),
        operation: Operation::from_code(operation).ok_or_else(|| unknown("operation", operation))?,
        permission: Permission::from_code(permission).ok_or_else(|| unknown("permissionType", permission))?,
    })
}

fn filter(asked: &DeleteAclsFilter) -> Result<AclFilter, ApiError> {
    fn unless_any<T>(code: i8, from_code: fn(i8) -> Option<T>) -> Option<Option<T>> {
        if code == ANY { Some(None) } else { from_code(code).map(Some) }
    }
    let unknown = |part: &'static str| move || ApiError::new(ErrorCode::InvalidRequest, format!("Unknown {part}."));
    let (pattern, entry) = (unknown("patternFilter"), unknown("entryFilter"));
    Ok(AclFilter {
        resource_type: unless_any(asked.resource_type_filter, ResourceType::from_code).ok_or_else(pattern)?,
        pattern: PatternFilter::from_code(asked.pattern_type_filter).ok_or_else(pattern)?,
        name: asked.resource_name_filter.as_ref().map(owned),
        principal: asked.principal_filter.as_ref().map(owned),
        host: asked.host_filter.as_ref().map(owned),
        operation: unless_any(asked.operation, Operation::from_code).ok_or_else(entry)?,
        permission: unless_any(asked.permission_type, Permission::from_code).ok_or_else(entry)?,
    })
}

fn matching(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type.code())
        .with_resource_name(text(&*acl.name))
        .with_pattern_type(acl.pattern_type.code())
        .with_principal(text(&*acl.principal))
        .with_host(text(&*acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
