//! ACLs, SCRAM credentials, delegation tokens and access keys.

use std::sync::Arc;

use weir_controller::decide::{
    AccessKeyRequest, AlterScramCredentialsRequest, ApiError, CreateAclsRequest, CredentialChange,
    DelegationTokenRequest, DeleteAclsRequest, MAX_RECORDS_PER_REQUEST, StoreFirstCredentialsRequest,
    first_feature_levels, pending_features,
};
use weir_controller::image::{MetadataImage, SECURITY_VERSION_FEATURE};
use weir_controller::record::{
    AccessKeyRecord, BrokerFeature, DelegationTokenRecord, FeatureLevelRecord, MetadataRecord,
    UserScramCredentialRecord,
};
use weir_protocol::acl::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType};
use weir_protocol::error_code::ErrorCode::{self, *};
use weir_protocol::sasl::ScramMechanism::{Sha256, Sha512};
use weir_protocol::sasl::{ScramCredential, Secret};

use crate::decide::cluster::{Cluster, decided, registration};

fn cluster() -> Cluster {
    let mut cluster = Cluster::of(&[1]);
    cluster.apply(FeatureLevelRecord { name: SECURITY_VERSION_FEATURE.into(), level: 1 });
    cluster
}

fn code<T>(outcome: &Result<T, ApiError>) -> ErrorCode {
    outcome.as_ref().map_or_else(|error| error.code, |_| None)
}

fn acl(name: &str, principal: &str) -> Acl {
    let (resource_type, pattern_type) = (ResourceType::Topic, PatternType::Literal);
    let (operation, permission) = (Operation::Read, Permission::Allow);
    Acl {
        resource_type,
        pattern_type,
        name: name.into(),
        principal: principal.into(),
        host: "*".into(),
        operation,
        permission,
    }
}

fn credential(iterations: i32) -> ScramCredential {
    ScramCredential { salt: vec![1], stored_key: Secret::new([2]), server_key: Secret::new([3]), iterations }
}

fn set(user: &str, iterations: i32) -> CredentialChange {
    CredentialChange { user: user.into(), mechanism: Some(Sha512), credential: Some(credential(iterations)) }
}

fn delete(user: &str) -> CredentialChange {
    CredentialChange { credential: Option::None, ..set(user, 0) }
}

fn alter(cluster: &mut Cluster, changes: Vec<CredentialChange>) -> Vec<ErrorCode> {
    let results = decided!(cluster, AlterScramCredentials(AlterScramCredentialsRequest { changes })).1;
    results.iter().map(|(_, outcome)| code(outcome)).collect()
}

fn store_first(cluster: &mut Cluster) -> Result<bool, ApiError> {
    let first =
        |name: &str| UserScramCredentialRecord { name: name.into(), mechanism: Sha512, credential: credential(4096) };
    let credentials = vec![first("admin"), first("app")];
    decided!(cluster, StoreFirstCredentials(StoreFirstCredentialsRequest { credentials })).1
}

fn create_token(cluster: &mut Cluster, id: &str, sweep_before_ms: i64) -> Result<i64, ApiError> {
    let (owner, requester, renewers) = ("User:owner".into(), "User:requester".into(), vec!["User:renewer".into()]);
    let token =
        DelegationTokenRecord { owner, requester, renewers, issue_ms: 0, max_ms: 1000, expiry_ms: 100, id: id.into() };
    decided!(cluster, DelegationToken(DelegationTokenRequest::Create { token, sweep_before_ms })).1
}

fn access_key() -> AccessKeyRequest {
    AccessKeyRequest::Create(AccessKeyRecord {
        id: "ID".into(),
        user: "app".into(),
        sealed_secret: vec![9],
        created_ms: 5,
    })
}

#[test]
fn nothing_is_written_that_an_earlier_release_cannot_read() {
    let mut cluster = Cluster::of(&[1]);
    let acls = decided!(cluster, CreateAcls(CreateAclsRequest { acls: vec![acl("t", "User:a")] })).1;
    let key = decided!(cluster, AccessKey(access_key())).1;
    let (first, token) = (store_first(&mut cluster), create_token(&mut cluster, "t", 0));
    let codes = [code(&acls), code(&key), code(&first), code(&token), alter(&mut cluster, vec![set("a", 4096)])[0]];
    assert_eq!((codes, cluster.image), ([UnsupportedVersion; 5], Cluster::of(&[1]).image));
}

#[test]
fn an_acl_exists_once_and_a_wrong_one_spoils_no_other() {
    let (mut cluster, long) = (cluster(), "x".repeat(1 << 20));
    let acls = vec![acl("t", "User:a"), acl("t", "a"), acl("t", "User:a"), acl("", "User:a"), acl(&long, "User:a")];
    for expected_records in [1, 0] {
        let (records, results) = decided!(cluster, CreateAcls(CreateAclsRequest { acls: acls.clone() }));
        let codes: Vec<_> = results.unwrap().iter().map(code).collect();
        assert_eq!(
            (records.len(), codes),
            (expected_records, vec![None, InvalidRequest, None, InvalidRequest, InvalidRequest])
        );
    }
}

/// Registers a broker that supports the security feature up to this level.
fn register(cluster: &mut Cluster, id: i32, max_supported_level: i16) {
    let mut broker = registration(id, Option::None, true);
    let name = SECURITY_VERSION_FEATURE.into();
    broker.features.push(BrokerFeature { name, min_supported_level: 0, max_supported_level });
    cluster.apply(broker);
}

fn create_for_hosts(cluster: &mut Cluster, hosts: &[&str]) -> Vec<ErrorCode> {
    let acls = hosts.iter().map(|host| Acl { host: (*host).into(), ..acl("t", "User:a") }).collect();
    decided!(cluster, CreateAcls(CreateAclsRequest { acls })).1.unwrap().iter().map(code).collect()
}

#[test]
fn a_range_is_stored_only_if_it_is_valid() {
    let mut cluster = cluster();
    let hosts = ["10.0.0.1", "10.0.0.0/8", "10.0.0.0/33", "::ffff:10.0.0.0/104", ""];
    assert_eq!(create_for_hosts(&mut cluster, &hosts), [None, None, InvalidRequest, InvalidRequest, InvalidRequest]);
    assert_eq!(cluster.image.acls().count(), 2);
}

#[test]
fn the_cluster_shuts_out_nodes_that_ignore_ranges_only_once_it_has_a_range() {
    let mut cluster = cluster();
    cluster.defaults.supported_features.insert(SECURITY_VERSION_FEATURE.into(), (0, 2));
    cluster.defaults.automatic_features.insert(SECURITY_VERSION_FEATURE.into());
    register(&mut cluster, 1, 2);
    let pending = |cluster: &Cluster| pending_features(&cluster.image, &cluster.defaults).pop().map(|it| it.level);
    assert!(first_feature_levels(&cluster.defaults).contains(&(SECURITY_VERSION_FEATURE.into(), 1)));
    create_for_hosts(&mut cluster, &["10.0.0.1"]);
    assert_eq!(pending(&cluster), Option::None);
    create_for_hosts(&mut cluster, &["10.0.0.0/8"]);
    assert_eq!(pending(&cluster), Some(2));
    let filters = vec![AclFilter { host: Some("10.0.0.0/8".into()), ..AclFilter::default() }];
    decided!(cluster, DeleteAcls(DeleteAclsRequest { filters })).1.unwrap();
    assert_eq!((pending(&cluster), cluster.image.acls().count()), (Option::None, 1));
}

#[test]
fn an_acl_that_two_filters_match_is_told_to_both_and_removed_once() {
    let mut cluster = cluster();
    let acls = vec![acl("t", "User:a"), acl("t", "User:b"), acl("u", "User:b")];
    decided!(cluster, CreateAcls(CreateAclsRequest { acls: acls.clone() })).1.unwrap();
    let by_name = AclFilter { name: Some("t".into()), ..AclFilter::default() };
    let by_principal = AclFilter { principal: Some("User:a".into()), ..AclFilter::default() };
    let (records, results) = decided!(cluster, DeleteAcls(DeleteAclsRequest { filters: vec![by_name, by_principal] }));
    assert_eq!((records.len(), results), (2, Ok(vec![acls[..2].to_vec(), acls[..1].to_vec()])));
    assert!(cluster.image.acls().iter().map(|stored| &stored.acl).eq(&acls[2..]));
}

#[test]
fn a_request_with_too_many_acls_changes_nothing() {
    let acls = (0..=MAX_RECORDS_PER_REQUEST).map(|number| acl(&number.to_string(), "User:a")).collect();
    let (records, outcome) = decided!(cluster(), CreateAcls(CreateAclsRequest { acls }));
    assert_eq!((records, code(&outcome)), (vec![], PolicyViolation));
}

#[test]
fn each_user_of_a_request_gets_kafkas_verdict() {
    let mut cluster = cluster();
    let unknown = CredentialChange { mechanism: Option::None, ..set("e", 4096) };
    let twice = [set("f", 4096), CredentialChange { mechanism: Some(Sha256), ..set("f", 4096) }];
    let changes = [set("", 4096), set("a", 4095), set("b", 16_385), set("c", 16_384), delete("d"), unknown];
    let bad = UnacceptableCredential;
    let expected = [bad, bad, bad, None, ResourceNotFound, UnsupportedSaslMechanism, DuplicateResource];
    assert_eq!(alter(&mut cluster, changes.into_iter().chain(twice).collect()), expected);
    assert!(cluster.image.accounts().credentials(Sha512).map(|(user, _)| &**user).eq(["c"]));
}

#[test]
fn first_credentials_replace_none_and_do_not_return_once_deleted() {
    let mut cluster = cluster();
    alter(&mut cluster, vec![set("app", 8192)]);
    assert_eq!(store_first(&mut cluster), Ok(true));
    assert_eq!(alter(&mut cluster, vec![delete("admin")]), [None]);
    assert_eq!(store_first(&mut cluster), Ok(false));
    let users: Vec<_> =
        cluster.image.accounts().credentials(Sha512).map(|(user, it)| (&**user, it.iterations)).collect();
    assert_eq!(users, [("app", 8192)]);
}

#[test]
fn only_owner_and_renewers_move_the_expiry_of_a_living_token_and_not_beyond_its_maximum() {
    let mut cluster = cluster();
    create_token(&mut cluster, "t", 0).unwrap();
    let mut extend = |who: &str, now_ms, period_ms, is_renewal| {
        let (id, principal) = (Arc::from("t"), Arc::from(format!("User:{who}")));
        let request = DelegationTokenRequest::Extend { id, principal, now_ms, period_ms, is_renewal };
        decided!(cluster, DelegationToken(request)).1.map_err(|error| error.code)
    };
    assert_eq!(extend("requester", 50, 100, true), Err(DelegationTokenOwnerMismatch));
    assert_eq!(extend("renewer", 50, 100, true), Ok(150));
    assert_eq!(extend("owner", 150, i64::MAX, true), Ok(1000));
    assert_eq!([extend("owner", 1001, 1, true), extend("owner", 1001, 1, false)], [Err(DelegationTokenExpired); 2]);
    assert_eq!(
        [extend("owner", 1001, -1, false), extend("owner", 1001, -1, false)],
        [Ok(1001), Err(DelegationTokenNotFound)]
    );
}

#[test]
fn a_new_token_removes_those_that_expired_long_ago() {
    let mut cluster = cluster();
    for (id, sweep_before_ms, expected) in [("a", 0, 1), ("b", 100, 2), ("c", 101, 1)] {
        create_token(&mut cluster, id, sweep_before_ms).unwrap();
        assert_eq!(cluster.image.accounts().tokens().len(), expected);
    }
}

#[test]
fn a_snapshot_keeps_all_of_it() {
    let mut cluster = cluster();
    decided!(cluster, CreateAcls(CreateAclsRequest { acls: vec![acl("t", "User:b"), acl("t", "User:a")] })).1.unwrap();
    decided!(cluster, AccessKey(access_key())).1.unwrap();
    store_first(&mut cluster).unwrap();
    create_token(&mut cluster, "t", 0).unwrap();
    let mut restored = MetadataImage::default();
    for record in cluster.image.to_records() {
        restored.apply(&MetadataRecord::decode(&record.encode().unwrap()).unwrap()).unwrap();
    }
    assert_eq!((restored.acls(), restored.accounts()), (cluster.image.acls(), cluster.image.accounts()));
    let mut delete = || code(&decided!(cluster, AccessKey(AccessKeyRequest::Delete("ID".into()))).1);
    assert_eq!([delete(), delete()], [None, ResourceNotFound]);
}
