//! The ACLs or filters that resources, operations and hosts stand for. Talks to no cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use weir_protocol::acl::{
    Acl, AclFilter, AddressRange, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD,
};

use crate::text::acl_words::{operation_word, resource_option};

/// The options of `weir acl` that name ACLs. Its errors speak of those options.
#[derive(Debug, Default)]
pub struct Selection {
    /// The resources, by type and name.
    pub resources: Vec<(ResourceType, String)>,
    /// Whether the names are prefixes.
    pub prefix: bool,
    /// The operations.
    pub operations: Vec<Operation>,
    /// Adds the operation of a producer.
    pub producer: bool,
    /// Adds the operation of a consumer.
    pub consumer: bool,
    /// Addresses and ranges, as they were typed. None stands for all.
    pub hosts: Vec<String>,
}

/// `User:alice` for `alice`. A name with a type stays as it is.
pub fn principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        None | Some((_, "")) if text.is_empty() || text.ends_with(':') => Err("it names no user".to_owned()),
        Some((kind, name)) if kind.eq_ignore_ascii_case("user") => Ok(format!("User:{name}")),
        Some((kind, _)) if !kind.is_empty() && kind.chars().all(|it| it.is_ascii_alphabetic()) => Ok(text.to_owned()),
        _ => Ok(format!("User:{text}")),
    }
}

/// Takes Kafka's spellings too: `DescribeConfigs`, `DESCRIBE_CONFIGS`.
pub fn operation(text: &str) -> Result<Operation, String> {
    let letters = text.trim().replace(['-', '_'], "");
    let found = Operation::VALUES.iter().find(|it| it.name().eq_ignore_ascii_case(&letters));
    found.copied().ok_or_else(|| format!("the operations are {}", words(Operation::VALUES)))
}

fn words(operations: &[Operation]) -> String {
    operations.iter().map(|it| operation_word(*it)).collect::<Vec<_>>().join(", ")
}

/// An address as Java prints it, because Kafka compares the texts. A range stays as it is written.
fn host(text: &str) -> Result<String, String> {
    if AddressRange::is_meant_by(text) {
        let range = text.parse::<AddressRange>();
        return range.map(|_| text.to_owned()).map_err(|reason| format!("--host {text} is no range: {reason}"));
    }
    match text.parse::<IpAddr>().map(|address| address.to_canonical()) {
        Ok(IpAddr::V4(address)) => Ok(address.to_string()),
        Ok(IpAddr::V6(address)) => Ok(address.segments().map(|it| format!("{it:x}")).join(":")),
        Err(_) if text == WILDCARD => Ok(text.to_owned()),
        Err(_) => Err(format!("--host {text} is no IP address or range: ACLs match no host names")),
    }
}

impl Selection {
    /// The selection of one ACL, but for its principal and its permission.
    pub fn of(acl: &Acl) -> Self {
        Self {
            resources: vec![(acl.resource_type, acl.name.to_string())],
            prefix: acl.pattern_type == PatternType::Prefixed,
            operations: vec![acl.operation],
            hosts: vec![acl.host.to_string()],
            ..Self::default()
        }
    }

    fn pattern_type(&self, kind: ResourceType) -> PatternType {
        if self.prefix && kind != ResourceType::Cluster { PatternType::Prefixed } else { PatternType::Literal }
    }

    /// The operations that the options name. Read and write include describe.
    fn operations(&self) -> BTreeSet<Operation> {
        let short = [self.producer.then_some(Operation::Write), self.consumer.then_some(Operation::Read)];
        self.operations.iter().copied().chain(short.into_iter().flatten()).collect()
    }

    /// The ACLs to create: each operation on each resource that has it.
    pub fn acls(&self, principals: &[String], permission: Permission) -> Result<Vec<Acl>, String> {
        let (resources, operations) = (&self.resources, self.operations());
        let has = |kind: ResourceType, it: &Operation| *it == Operation::All || kind.operations().contains(it);
        if resources.is_empty() {
            return Err("name a resource: --topic, --group, --transactional-id or --cluster".to_owned());
        }
        if operations.is_empty() {
            return Err("name a right: --producer, --consumer or --operation".to_owned());
        }
        let hosts = self.hosts.iter().map(|it| host(it)).collect::<Result<Vec<_>, _>>()?;
        let hosts = if hosts.is_empty() { vec![WILDCARD.to_owned()] } else { hosts };
        let mut acls = BTreeSet::new();
        for &(kind, ref name) in resources {
            self.check_name(kind, name)?;
            if !operations.iter().any(|it| has(kind, it)) {
                return Err(format!("the operations of --{} are {}", resource_option(kind), words(kind.operations())));
            }
            for &operation in operations.iter().filter(|it| has(kind, it)) {
                let clients = principals.iter().flat_map(|principal| hosts.iter().map(move |host| (principal, host)));
                acls.extend(clients.map(|(principal, host)| Acl {
                    resource_type: kind,
                    pattern_type: self.pattern_type(kind),
                    name: name.as_str().into(),
                    principal: principal.as_str().into(),
                    host: host.as_str().into(),
                    operation,
                    permission,
                }));
            }
        }
        match operations.iter().find(|it| !resources.iter().any(|(kind, _)| has(*kind, it))) {
            Some(unused) => Err(format!("none of these resources has the operation {}", operation_word(*unused))),
            None => Ok(acls.into_iter().collect()),
        }
    }

    /// Refuses a name that would not match what its writer means.
    fn check_name(&self, kind: ResourceType, name: &str) -> Result<(), String> {
        let option = resource_option(kind);
        let is_topic_letter = |it: char| it.is_ascii_alphanumeric() || "._-".contains(it);
        match name {
            "" => Err(format!("--{option} needs a name; '*' stands for all")),
            WILDCARD if self.prefix => Err(format!("--{option} '*' stands for all only without --prefix")),
            WILDCARD => Ok(()),
            _ if name.ends_with('*') => {
                Err(format!("a star matches only alone: say --{option} {} --prefix", name.trim_end_matches('*')))
            }
            _ if kind == ResourceType::Topic && !name.chars().all(is_topic_letter) => {
                Err(format!("no topic can be called {name}: give --topic once for each topic"))
            }
            _ => Ok(()),
        }
    }

    /// Whether `acl` is among those that the options name. An option that is left out selects all. With `is_wide`, a name
    /// also selects the prefixes and the wildcard that cover it, and an address the ranges that have it.
    pub fn selects(&self, acl: &Acl, is_wide: bool) -> bool {
        let (resources, operations) = (&self.resources, self.operations());
        let is_on = |&(kind, ref name): &(ResourceType, String)| {
            let pattern = if is_wide && !self.prefix {
                PatternFilter::Match
            } else {
                PatternFilter::Only(self.pattern_type(kind))
            };
            AclFilter { resource_type: Some(kind), pattern, name: Some(Arc::from(&**name)), ..AclFilter::default() }
                .matches(acl)
        };
        let is_host = |typed: &String| {
            **typed == *acl.host
                || host(typed).is_ok_and(|it| Ok(it) == host(&acl.host))
                || acl.range().is_some_and(|range| typed.parse::<AddressRange>() == Ok(range))
                || (is_wide && typed.parse().is_ok_and(|address| acl.covers_host(address)))
        };
        let is_resource = if resources.is_empty() {
            !self.prefix || acl.pattern_type == PatternType::Prefixed
        } else {
            resources.iter().any(is_on)
        };
        is_resource
            && (operations.is_empty()
                || operations.contains(&acl.operation)
                || (is_wide && acl.operation == Operation::All))
            && (self.hosts.is_empty() || self.hosts.iter().any(is_host) || (is_wide && *acl.host == *WILDCARD))
    }
}
