//! DescribeAcls, CreateAcls and DeleteAcls (KIP-140).

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use uuid::Uuid;
use weir_private::numbers::ACL_ID_TAG;
use weir_protocol::acl::{ANY, Acl, AclFilter, Operation, PatternType, Permission, ResourceType};
use weir_protocol::messages::create_acls_request::AclCreation;
use weir_protocol::messages::delete_acls_request::DeleteAclsFilter;
use weir_protocol::messages::{
    ApiKey, CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
};

use crate::admin::{retry_code, text};
use crate::{Admin, ClientError};

/// Most ACLs in one request that changes them.
const ACLS_PER_REQUEST: usize = 500;
const SUBJECT: &str = "the ACLs";

/// The tagged fields of a request or a response.
pub(super) type Tags = BTreeMap<i32, Bytes>;

/// ACLs with their ids. Kafka tells none.
type WithIds = Vec<(Acl, Option<Uuid>)>;

impl Admin {
    /// The ACLs that `filter` selects, in order. Those with a value of a newer protocol are left out.
    pub fn describe_acls<'a>(&'a self, filter: &'a AclFilter) -> BoxFuture<'a, Result<Vec<Acl>, ClientError>> {
        Box::pin(async move { Ok(self.describe_acls_tagged(filter, Tags::new()).await?.0) })
    }

    /// [`Self::describe_acls`] with tagged fields. Also returns those of the response.
    pub fn describe_acls_tagged<'a>(
        &'a self,
        filter: &'a AclFilter,
        tags: Tags,
    ) -> BoxFuture<'a, Result<(Vec<Acl>, Tags), ClientError>> {
        Box::pin(async move {
            let (acls, tags) = self.query_acls(filter, tags).await?;
            Ok((acls.into_iter().map(|(acl, _)| acl).collect(), tags))
        })
    }

    /// [`Self::describe_acls`] with the id of each ACL, if the cluster tells it.
    pub fn describe_acls_with_ids<'a>(&'a self, filter: &'a AclFilter) -> BoxFuture<'a, Result<WithIds, ClientError>> {
        Box::pin(async move { Ok(self.query_acls(filter, Tags::from([(ACL_ID_TAG, Bytes::new())])).await?.0) })
    }

    fn query_acls<'a>(
        &'a self,
        filter: &'a AclFilter,
        tags: Tags,
    ) -> BoxFuture<'a, Result<(WithIds, Tags), ClientError>> {
        Box::pin(async move {
            let request = DescribeAclsRequest::default()
                .with_unknown_tagged_fields(tags)
                .with_resource_type_filter(filter.resource_type.map_or(ANY, ResourceType::code))
                .with_resource_name_filter(filter.name.as_deref().map(text))
                .with_pattern_type_filter(filter.pattern.code())
                .with_principal_filter(filter.principal.as_deref().map(text))
                .with_host_filter(filter.host.as_deref().map(text))
                .with_operation(filter.operation.map_or(ANY, Operation::code))
                .with_permission_type(filter.permission.map_or(ANY, Permission::code));
            let response = self.client().retry(|_| self.client().ask_any(&request)).await?;
            self.check_code(ApiKey::DescribeAcls, SUBJECT, response.error_code, response.error_message.as_ref())?;
            let entries =
                response.resources.iter().flat_map(|resource| resource.acls.iter().map(move |it| (resource, it)));
            let known = entries.enumerate().filter_map(|(index, (resource, entry))| {
                let acl = Acl {
                    resource_type: ResourceType::from_code(resource.resource_type)?,
                    pattern_type: PatternType::from_code(resource.pattern_type)?,
                    name: resource.resource_name.as_str().into(),
                    principal: entry.principal.as_str().into(),
                    host: entry.host.as_str().into(),
                    operation: Operation::from_code(entry.operation)?,
                    permission: Permission::from_code(entry.permission_type)?,
                };
                Some((acl, id_at(&response.unknown_tagged_fields, index)))
            });
            let mut acls: WithIds = known.collect();
            acls.sort_unstable();
            Ok((acls, response.unknown_tagged_fields))
        })
    }

    /// Creates ACLs; one that exists is no error. After an error, some of them may have been created.
    pub fn create_acls<'a>(&'a self, acls: &'a [Acl]) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move { self.create_acls_with_ids(acls).await.map(drop) })
    }

    /// [`Self::create_acls`], which returns the id of each ACL if the cluster tells it.
    pub fn create_acls_with_ids<'a>(&'a self, acls: &'a [Acl]) -> BoxFuture<'a, Result<WithIds, ClientError>> {
        Box::pin(async move {
            let mut created = Vec::new();
            let creation = |acl: &Acl| {
                AclCreation::default()
                    .with_resource_type(acl.resource_type.code())
                    .with_resource_name(text(&acl.name))
                    .with_resource_pattern_type(acl.pattern_type.code())
                    .with_principal(text(&acl.principal))
                    .with_host(text(&acl.host))
                    .with_operation(acl.operation.code())
                    .with_permission_type(acl.permission.code())
            };
            for part in acls.chunks(ACLS_PER_REQUEST) {
                let request = CreateAclsRequest::default()
                    .with_creations(part.iter().map(creation).collect())
                    .with_unknown_tagged_field(ACL_ID_TAG, Bytes::new());
                let code = |response: &CreateAclsResponse| retry_code(response.results.iter().map(|it| it.error_code));
                let CreateAclsResponse { results, unknown_tagged_fields: tags, .. } =
                    self.client().ask_controller(&request, code).await?;
                for result in &results {
                    self.check_code(ApiKey::CreateAcls, SUBJECT, result.error_code, result.error_message.as_ref())?;
                }
                if results.len() < part.len() {
                    return Err(self.missing(ApiKey::CreateAcls, "an ACL"));
                }
                created.extend(part.iter().enumerate().map(|(index, acl)| (acl.clone(), id_at(&tags, index))));
            }
            Ok(created)
        })
    }

    /// Deletes exactly these ACLs; one that is gone is no error. After an error, some of them may have been deleted.
    pub fn delete_acls<'a>(&'a self, acls: &'a [Acl]) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let filter = |acl: &Acl| {
                DeleteAclsFilter::default()
                    .with_resource_type_filter(acl.resource_type.code())
                    .with_resource_name_filter(Some(text(&acl.name)))
                    .with_pattern_type_filter(acl.pattern_type.code())
                    .with_principal_filter(Some(text(&acl.principal)))
                    .with_host_filter(Some(text(&acl.host)))
                    .with_operation(acl.operation.code())
                    .with_permission_type(acl.permission.code())
            };
            for part in acls.chunks(ACLS_PER_REQUEST) {
                let request = DeleteAclsRequest::default().with_filters(part.iter().map(filter).collect());
                let code =
                    |response: &DeleteAclsResponse| retry_code(response.filter_results.iter().map(|it| it.error_code));
                let results = self.client().ask_controller(&request, code).await?.filter_results;
                for result in &results {
                    self.check_code(ApiKey::DeleteAcls, SUBJECT, result.error_code, result.error_message.as_ref())?;
                    for acl in &result.matching_acls {
                        self.check_code(ApiKey::DeleteAcls, SUBJECT, acl.error_code, acl.error_message.as_ref())?;
                    }
                }
                if results.len() < part.len() {
                    return Err(self.missing(ApiKey::DeleteAcls, "an ACL"));
                }
            }
            Ok(())
        })
    }
}

/// The id of the entry `index` of a response with these `tags`.
fn id_at(tags: &Tags, index: usize) -> Option<Uuid> {
    let bytes = tags.get(&ACL_ID_TAG)?.chunks(size_of::<Uuid>()).nth(index)?;
    Uuid::from_slice(bytes).ok().filter(|id| !id.is_nil())
}
