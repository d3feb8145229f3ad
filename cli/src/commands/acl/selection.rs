//! The options that name ACLs, and the ACLs or filters that they mean. Talks to no cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use clap::Args;
use weir_protocol::acl::{
    Acl, AclFilter, AddressRange, CLUSTER_NAME, Operation, PatternFilter, PatternType, Permission, ResourceType,
    WILDCARD,
};

use crate::connection::candidates;
use weir_admin::text::acl_words::{operation_word, resource_option};

/// Resources, operations and hosts. Each option may be given several times.
#[derive(Debug, Default, Args)]
pub(super) struct Selection {
    /// A topic; '*' for all.
    #[arg(long, value_name = "NAME", add = candidates::topics())]
    topic: Vec<String>,
    /// A consumer group; '*' for all.
    #[arg(long, value_name = "NAME", add = candidates::groups())]
    group: Vec<String>,
    /// A transactional id; '*' for all.
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster itself: its settings, users, ACLs and brokers.
    #[arg(long = "cluster")]
    whole_cluster: bool,
    /// A delegation token.
    #[arg(long, value_name = "ID")]
    token: Vec<String>,
    /// The delegation tokens of a user.
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    token_owner: Vec<String>,
    /// The names are prefixes: they stand for every name that begins with them.
    #[arg(long)]
    prefix: bool,
    /// Operations, with commas between: read, write, create, delete, alter, describe, describe-configs, alter-configs,
    /// cluster-action, idempotent-write, two-phase-commit, create-tokens, describe-tokens, all.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = operation)]
    operation: Vec<Operation>,
    /// The right of a producer: write, on the topics and transactional ids.
    #[arg(long)]
    producer: bool,
    /// The right of a consumer: read, on the topics and groups.
    #[arg(long)]
    consumer: bool,
    /// The client's IP address, or a range such as 10.0.0.0/8; without it, every address.
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,
}

/// `User:alice` for `alice`. A name with a type stays as it is.
pub(super) fn principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        None | Some((_, "")) if text.is_empty() || text.ends_with(':') => Err("it names no user".to_owned()),
        Some((kind, name)) if kind.eq_ignore_ascii_case("user") => Ok(format!("User:{name}")),
        Some((kind, _)) if !kind.is_empty() && kind.chars().all(|it| it.is_ascii_alphabetic()) => Ok(text.to_owned()),
        _ => Ok(format!("User:{text}")),
    }
}

/// Takes Kafka's spellings too: `DescribeConfigs`, `DESCRIBE_CONFIGS`.
fn operation(text: &str) -> Result<Operation, String> {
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
    pub(super) fn resources(&self) -> Vec<(ResourceType, &str)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.token),
            (ResourceType::User, &self.token_owner),
        ];
        let named = named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.as_str())));
        named.chain(self.whole_cluster.then_some((ResourceType::Cluster, CLUSTER_NAME))).collect()
    }

    fn pattern_type(&self, kind: ResourceType) -> PatternType {
        if self.prefix && kind != ResourceType::Cluster { PatternType::Prefixed } else { PatternType::Literal }
    }

    /// The operations that the options name. Read and write include describe.
    fn operations(&self) -> BTreeSet<Operation> {
        let short = [self.producer.then_some(Operation::Write), self.consumer.then_some(Operation::Read)];
        self.operation.iter().copied().chain(short.into_iter().flatten()).collect()
    }

    /// The ACLs to create: each operation on each resource that has it.
    pub(super) fn acls(&self, principals: &[String], permission: Permission) -> Result<Vec<Acl>, String> {
        let (resources, operations) = (self.resources(), self.operations());
        let has = |kind: ResourceType, it: &Operation| *it == Operation::All || kind.operations().contains(it);
        if resources.is_empty() {
            return Err("name a resource: --topic, --group, --transactional-id or --cluster".to_owned());
        }
        if operations.is_empty() {
            return Err("name a right: --producer, --consumer or --operation".to_owned());
        }
        let hosts = self.host.iter().map(|it| host(it)).collect::<Result<Vec<_>, _>>()?;
        let hosts = if hosts.is_empty() { vec![WILDCARD.to_owned()] } else { hosts };
        let mut acls = BTreeSet::new();
        for &(kind, name) in &resources {
            self.check_name(kind, name)?;
            if !operations.iter().any(|it| has(kind, it)) {
                return Err(format!("the operations of --{} are {}", resource_option(kind), words(kind.operations())));
            }
            for &operation in operations.iter().filter(|it| has(kind, it)) {
                let clients = principals.iter().flat_map(|principal| hosts.iter().map(move |host| (principal, host)));
                acls.extend(clients.map(|(principal, host)| Acl {
                    resource_type: kind,
                    pattern_type: self.pattern_type(kind),
                    name: name.into(),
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
    pub(super) fn selects(&self, acl: &Acl, is_wide: bool) -> bool {
        let (resources, operations) = (self.resources(), self.operations());
        let is_on = |&(kind, name): &(ResourceType, &str)| {
            let pattern = if is_wide && !self.prefix {
                PatternFilter::Match
            } else {
                PatternFilter::Only(self.pattern_type(kind))
            };
            AclFilter { resource_type: Some(kind), pattern, name: Some(Arc::from(name)), ..AclFilter::default() }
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
            && (self.host.is_empty() || self.host.iter().any(is_host) || (is_wide && *acl.host == *WILDCARD))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use weir_admin::text::acl_words::sentence;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        selection: Selection,
    }

    fn selection(line: &str) -> Selection {
        Line::parse_from(["acl"].into_iter().chain(line.split_whitespace())).selection
    }

    fn allowed(line: &str) -> Result<Vec<Acl>, String> {
        selection(line).acls(&["User:a".to_owned()], Permission::Allow)
    }

    #[test]
    fn each_resource_gets_the_operations_that_it_has() {
        let acls = allowed("--producer --consumer --topic t --group g --transactional-id x --host ::1").unwrap();
        let expected = ["read on topic t", "write on topic t", "read on group g", "write on transactional-id x"];
        let expected = expected.map(|it| format!("allow User:a {it} from 0:0:0:0:0:0:0:1"));
        assert_eq!(acls.iter().map(sentence).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn an_acl_that_could_never_match_is_refused() {
        for (line, words) in [
            ("--producer --topic t*", "--topic t --prefix"),
            ("--producer --topic a,b", "once for each"),
            ("--producer --topic * --prefix", "only without --prefix"),
            ("--producer --group g", "operations of --group"),
            ("--operation read,cluster-action --topic t", "cluster-action"),
            ("--producer --topic t --host example.com", "no IP address"),
            ("--producer --topic t --host 10.0.0.0/33", "from 0 to 32"),
        ] {
            assert!(allowed(line).unwrap_err().contains(words), "{line}");
        }
    }

    #[test]
    fn a_listing_finds_the_prefixes_of_a_name_and_a_deletion_does_not() {
        let acl = &allowed("--consumer --topic ord --prefix").unwrap()[0];
        let selects = |line, is_wide| selection(line).selects(acl, is_wide);
        assert!(selects("--topic orders", true) && selects("--topic ord --prefix", false) && selects("", false));
        assert!(!selects("--topic orders", false) && !selects("--topic ord", false) && !selects("--producer", true));
    }

    #[test]
    fn a_listing_finds_the_ranges_of_an_address_and_a_deletion_does_not() {
        let acl = &allowed("--consumer --topic t --host 2001:db8::/32").unwrap()[0];
        assert_eq!(&*acl.host, "2001:db8::/32");
        let selects = |host, is_wide| selection(&format!("--host {host}")).selects(acl, is_wide);
        assert!(selects("2001:db8::7", true) && selects("2001:0DB8:0::/32", false));
        assert!(!selects("2001:db8::7", false) && !selects("2001:db9::7", true) && !selects("2001:db8::/33", false));
    }

    #[test]
    fn a_name_without_a_type_is_a_users() {
        let read = ["alice", "user:alice", "Group:ops", "CN=a:b", "*"].map(|it| principal(it).unwrap());
        assert_eq!(read, ["User:alice", "User:alice", "Group:ops", "User:CN=a:b", "User:*"]);
        assert!(principal("").is_err() && principal("User:").is_err());
    }
}
