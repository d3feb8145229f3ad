//! The words for ACLs on the command line, for the commands that take them and the hints that suggest them.

use weir_protocol::acl::{Acl, Operation, PatternType, ResourceType, WILDCARD};

/// The value of `--operation`: `describe-configs` for `DescribeConfigs`.
pub fn operation_word(operation: Operation) -> String {
    let mut word = String::new();
    for letter in operation.name().chars() {
        word.extend((letter.is_ascii_uppercase() && !word.is_empty()).then_some('-'));
        word.push(letter.to_ascii_lowercase());
    }
    word
}

/// The option that names a resource of this type, without its dashes.
pub fn resource_option(resource_type: ResourceType) -> &'static str {
    match resource_type {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        ResourceType::Cluster => "cluster",
        ResourceType::TransactionalId => "transactional-id",
        ResourceType::DelegationToken => "token",
        ResourceType::User => "token-owner",
    }
}

/// The resources of an ACL in words: `topic orders`, `topic orders (prefix)`, `cluster`.
pub fn resources(acl: &Acl) -> String {
    let kind = resource_option(acl.resource_type);
    match (acl.resource_type, acl.pattern_type) {
        (ResourceType::Cluster, PatternType::Literal) => kind.to_owned(),
        (_, PatternType::Literal) => format!("{kind} {}", acl.name),
        (_, PatternType::Prefixed) => format!("{kind} {} (prefix)", acl.name),
    }
}

/// An ACL in words: `allow User:alice read on topic orders from 192.0.2.7`.
pub fn sentence(acl: &Acl) -> String {
    let permission = acl.permission.name().to_ascii_lowercase();
    let from = if *acl.host == *WILDCARD { String::new() } else { format!(" from {}", acl.host) };
    format!("{permission} {} {} on {}{from}", acl.principal, operation_word(acl.operation), resources(acl))
}
