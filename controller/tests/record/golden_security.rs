//! Bytes of the records of security: Kafka's as its `MetadataRecordSerde` of 4.3.1 writes them, and Weir's own.

use weir_controller::record::{
    AccessControlEntryRecord, AccessKeyRecord, DelegationTokenRecord, FirstCredentialsRecord,
    RemoveAccessControlEntryRecord, RemoveAccessKeyRecord, RemoveDelegationTokenRecord,
    RemoveUserScramCredentialRecord, UserScramCredentialRecord,
};
use weir_protocol::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use weir_protocol::sasl::{ScramCredential, ScramMechanism, Secret};

use crate::record::golden::{id, is};

#[test]
fn acls() {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        name: "or".into(),
        principal: "User:a".into(),
        host: "*".into(),
        operation: Operation::Describe,
        permission: Permission::Allow,
    };
    is(
        "0112000102030405060708000000000000000102036f720407557365723a61022a080300",
        AccessControlEntryRecord { id: id(1), acl }.into(),
    );
    is("0113000102030405060708000000000000000100", RemoveAccessControlEntryRecord { id: id(1) }.into());
}

#[test]
fn credentials() {
    let credential =
        ScramCredential { salt: vec![1], stored_key: Secret::new([2]), server_key: Secret::new([3]), iterations: 4096 };
    is(
        "010b000261020201020202030000100000",
        UserScramCredentialRecord { name: "a".into(), mechanism: ScramMechanism::Sha512, credential }.into(),
    );
    is(
        "01160002610100",
        RemoveUserScramCredentialRecord { name: "a".into(), mechanism: ScramMechanism::Sha256 }.into(),
    );
    is("01a19c010000", FirstCredentialsRecord.into());
}

#[test]
fn delegation_tokens() {
    let (owner, requester, renewers) = ("User:a".into(), "User:b".into(), vec!["User:c".into()]);
    let token =
        DelegationTokenRecord { owner, requester, renewers, issue_ms: 1, max_ms: 3, expiry_ms: 2, id: "t".into() };
    is(
        "010a0007557365723a6107557365723a620207557365723a63000000000000000100000000000000030000000000000002027400",
        token.into(),
    );
    is("011a00027400", RemoveDelegationTokenRecord { id: "t".into() }.into());
}

#[test]
fn access_keys() {
    let key = AccessKeyRecord { id: "K".into(), user: "a".into(), sealed_secret: vec![9], created_ms: 5 };
    is("01a29c0100024b02610209000000000000000500", key.into());
    is("01a39c0100024b00", RemoveAccessKeyRecord { id: "K".into() }.into());
}
