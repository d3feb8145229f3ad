//! The options that name ACLs.

use clap::Args;
use weir_admin::access::acls::{Selection, operation, principal};
use weir_protocol::acl::{CLUSTER_NAME, Operation, ResourceType};

use crate::connection::candidates;

/// Resources, operations and hosts. Each option may be given several times.
#[derive(Debug, Default, Args)]
pub(super) struct Options {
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
    /// The operations of a producer: write, on the topics and transactional ids.
    #[arg(long)]
    producer: bool,
    /// The operations of a consumer: read, on the topics and groups.
    #[arg(long)]
    consumer: bool,
    /// The client's IP address, or a range such as 10.0.0.0/8; without it, every address.
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,
}

impl Options {
    pub(super) fn selection(&self) -> Selection {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.token),
            (ResourceType::User, &self.token_owner),
        ];
        let named = named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.clone())));
        Selection {
            resources: named
                .chain(self.whole_cluster.then(|| (ResourceType::Cluster, CLUSTER_NAME.to_owned())))
                .collect(),
            prefix: self.prefix,
            operations: self.operation.clone(),
            producer: self.producer,
            consumer: self.consumer,
            hosts: self.host.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use weir_admin::text::acl_words::sentence;
    use weir_protocol::acl::{Acl, Permission};

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn selection(line: &str) -> Selection {
        Line::parse_from(["acl"].into_iter().chain(line.split_whitespace())).options.selection()
    }

    fn allowed(line: &str) -> Result<Vec<Acl>, String> {
        selection(line).acls(&["User:a".to_owned()], Permission::Allow).map_err(|fault| fault.to_string())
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
            ("--producer --topic t --host example.com", "not an IP address"),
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
