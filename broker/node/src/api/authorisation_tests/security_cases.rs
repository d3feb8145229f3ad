//! The requests about ACLs, users and delegation tokens.

use weir_broker::security::Operation::{Alter, ClusterAction, CreateTokens, Describe, DescribeTokens};
use weir_broker::security::ResourceType::{Cluster, DelegationToken, User};
use weir_private::numbers::CREDENTIALS_TAG;
use weir_protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use weir_protocol::messages::create_acls_request::AclCreation;
use weir_protocol::messages::delete_acls_request::DeleteAclsFilter;
use weir_protocol::messages::*;

use super::Answer::{Error, Hides, Shows};
use super::{Answer, Case, case};

const CLUSTER_DENIED: Answer = Error(31);
const TOKEN_DENIED: Answer = Error(65);
/// The owner of the token that exists. No other text in a response contains it.
const OWNER: &str = "treasurer";

fn token_for_another() -> CreateDelegationTokenRequest {
    CreateDelegationTokenRequest::default()
        .with_owner_principal_type(Some("User".into()))
        .with_owner_principal_name(Some(OWNER.into()))
}

/// Creates the token.
pub(super) fn token_creation() -> Case {
    case(3..=3, token_for_another(), &[], Shows(""))
}

pub(super) fn all() -> Vec<Case> {
    let creation = CreateAclsRequest::default().with_creations(vec![AclCreation::default()]);
    let deletion = DeleteAclsRequest::default().with_filters(vec![DeleteAclsFilter::default()]);
    let credentials =
        AlterUserScramCredentialsRequest::default().with_deletions(vec![ScramCredentialDeletion::default()]);
    let of_link =
        DescribeUserScramCredentialsRequest::default().with_unknown_tagged_field(CREDENTIALS_TAG, Default::default());
    let tokens = || DescribeDelegationTokenRequest::default().with_owners(None);
    vec![
        case(1..=3, DescribeAclsRequest::default(), &[(Describe, Cluster)], CLUSTER_DENIED),
        case(1..=3, creation, &[(Alter, Cluster)], CLUSTER_DENIED),
        case(1..=3, deletion, &[(Alter, Cluster)], CLUSTER_DENIED),
        case(0..=0, DescribeUserScramCredentialsRequest::default(), &[(Describe, Cluster)], CLUSTER_DENIED),
        case(0..=0, of_link, &[(ClusterAction, Cluster)], Shows("lacks ClusterAction")),
        case(0..=0, credentials, &[(Alter, Cluster)], CLUSTER_DENIED),
        case(3..=3, token_for_another(), &[(CreateTokens, User)], TOKEN_DENIED),
        case(1..=3, tokens(), &[(Describe, DelegationToken)], Shows(OWNER)),
        case(1..=3, tokens(), &[(DescribeTokens, User)], Shows(OWNER)),
        case(1..=3, tokens(), &[(Describe, DelegationToken), (DescribeTokens, User)], Hides(OWNER)),
    ]
}
