//! The options of `kafka-acls` that name resources and rules, and what they stand for. Pure.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, ValueEnum};
use weir_protocol::acl::{
    Acl, AclFilter, CLUSTER_NAME, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD,
};
use weir_protocol::ordered::Ordered;

use super::super::ToolError;
use super::text::constant;

/// The options that `--list` does not take.
pub(super) const OF_RULES: [&str; 6] =
    ["producer", "consumer", "allow_principal", "allow_host", "deny_principal", "deny_host"];
/// The options that a role takes the place of.
const NOT_WITH_ROLES: [&str; 3] = ["operation", "deny_principal", "deny_host"];

/// Resources, and rules about them.
#[derive(Debug, Args)]
pub(super) struct Selection {
    /// A topic; '*' for all. This and the following options may be given many times.
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// A group; '*' for all.
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
    /// A transactional id; '*' for all.
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// A delegation token; '*' for all.
    #[arg(long, value_name = "ID")]
    delegation_token: Vec<String>,
    /// A user, as the owner of delegation tokens.
    #[arg(long, value_name = "PRINCIPAL")]
    user_principal: Vec<String>,
    /// A principal that is allowed, such as User:alice.
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    allow_principal: Vec<String>,
    /// An address or a range of addresses from which it is allowed; all by default.
    #[arg(long, value_name = "HOST")]
    allow_host: Vec<String>,
    /// A principal that is denied.
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    deny_principal: Vec<String>,
    /// An address or a range of addresses from which it is denied; all by default.
    #[arg(long, value_name = "HOST")]
    deny_host: Vec<String>,
    /// An operation, such as Read or DescribeConfigs.
    #[arg(long, value_name = "NAME", default_value = "All", value_parser = operation)]
    operation: Vec<Operation>,
    /// The cluster.
    #[arg(long)]
    cluster: bool,
    /// How the names of resources are compared.
    #[arg(long, value_enum, value_name = "TYPE", ignore_case = true, default_value = "literal")]
    resource_pattern_type: Comparison,
    /// Write, Describe and Create on the topics; Write and Describe on the transactional ids.
    #[arg(long, requires = "topic", conflicts_with_all = NOT_WITH_ROLES)]
    producer: bool,
    /// With --producer: IdempotentWrite on the cluster.
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// Read and Describe on the topics; Read on the groups.
    #[arg(long, requires = "topic", requires = "group", conflicts_with_all = NOT_WITH_ROLES)]
    consumer: bool,
}

/// Kafka's `PatternType`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Comparison {
    /// The whole name.
    Literal,
    /// The start of names.
    Prefixed,
    /// Not with --add: ACLs of either type with this name.
    Any,
    /// Not with --add: all ACLs that apply to the resource.
    Match,
}

/// Kafka's `ResourcePatternFilter`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Resources {
    pub(super) resource_type: ResourceType,
    pub(super) name: String,
    pub(super) comparison: Comparison,
}

/// Kafka's `AccessControlEntry`: an ACL without its resources.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rule {
    pub(super) principal: String,
    pub(super) host: String,
    pub(super) operation: Operation,
    pub(super) permission: Permission,
}

/// Rules by the resources that they are about.
pub(super) type Rules = BTreeMap<Resources, BTreeSet<Rule>>;

/// Checks the form of a principal.
pub(super) fn principal(text: &str) -> Result<String, &'static str> {
    let form = "expected a string in format principalType:principalName, such as User:alice";
    if text.contains(':') { Ok(text.trim().to_owned()) } else { Err(form) }
}

fn operation(text: &str) -> Result<Operation, String> {
    let name = text.trim().replace(['_', '-'], "");
    Operation::VALUES.iter().copied().find(|it| it.name().eq_ignore_ascii_case(&name)).ok_or_else(|| {
        let names: Vec<_> = Operation::VALUES.iter().map(|it| it.name()).collect();
        format!("each --operation takes one of {}", names.join(", "))
    })
}

impl Selection {
    /// Whether `--cluster` has no effect: Kafka's tool takes it only with literal names.
    pub(super) fn passes_over_cluster(&self) -> bool {
        self.cluster && self.resource_pattern_type != Comparison::Literal
    }

    /// The resources that are named.
    pub(super) fn resources(&self) -> BTreeSet<Resources> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named = named.into_iter().flat_map(|(resource_type, names)| {
            names.iter().map(move |name| {
                let name = if resource_type == ResourceType::TransactionalId { name } else { name.trim() };
                Resources { resource_type, name: name.to_owned(), comparison: self.resource_pattern_type }
            })
        });
        named.chain((self.cluster && !self.passes_over_cluster()).then(Resources::cluster)).into_set()
    }

    /// The rules to add or to remove. Without a principal, the resources have none.
    pub(super) fn rules(&self) -> Result<Rules, ToolError> {
        if self.consumer && !self.producer && (self.cluster || !self.transactional_id.is_empty()) {
            let wrong = "With --consumer you must specify a --topic and a --group and no --cluster or \
                         --transactional-id option should be specified.";
            return Err(ToolError(wrong.to_owned()));
        }
        let named = self.resources();
        if named.is_empty() {
            let missing = "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or \
                           --delegation-token <Delegation Token ID>";
            return Err(ToolError(missing.to_owned()));
        }
        let mut rules = Rules::new();
        for resources in named.into_iter().chain(self.idempotent.then(Resources::cluster)) {
            let operations = self.operations(resources.resource_type);
            let supported = [resources.resource_type.operations(), &[Operation::All]].concat();
            if !operations.iter().all(|operation| supported.contains(operation)) {
                let supported: Vec<_> = supported.into_iter().map(constant).collect();
                let (kind, supported) = (constant(resources.resource_type), supported.join(", "));
                return Err(ToolError(format!("ResourceType {kind} only supports operations [{supported}]")));
            }
            if !operations.is_empty() {
                rules.insert(resources, operations.into_iter().flat_map(|it| self.rules_for(it)).into_set());
            }
        }
        Ok(rules)
    }

    /// The operations that are meant on resources of a type; none if the roles have no use for the type.
    fn operations(&self, resource_type: ResourceType) -> Vec<Operation> {
        use Operation::{Create, Describe, IdempotentWrite, Read, Write};
        if !self.producer && !self.consumer {
            return self.operation.clone();
        }
        let of_roles: [(bool, ResourceType, &[Operation]); 5] = [
            (self.producer, ResourceType::Topic, &[Write, Describe, Create]),
            (self.producer, ResourceType::TransactionalId, &[Write, Describe]),
            (self.idempotent, ResourceType::Cluster, &[IdempotentWrite]),
            (self.consumer, ResourceType::Topic, &[Read, Describe]),
            (self.consumer, ResourceType::Group, &[Read]),
        ];
        let meant = of_roles.into_iter().filter(|(is_asked, of_type, _)| *is_asked && *of_type == resource_type);
        meant.flat_map(|(.., operations)| operations).copied().collect()
    }

    /// A rule for each principal at each of its hosts.
    fn rules_for(&self, operation: Operation) -> Vec<Rule> {
        let mut rules = Vec::new();
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            for host in hosts.iter().map(|host| host.trim()).chain(hosts.is_empty().then_some(WILDCARD)) {
                let rule = |principal: &String| Rule {
                    principal: principal.clone(),
                    host: host.to_owned(),
                    operation,
                    permission,
                };
                rules.extend(principals.iter().map(rule));
            }
        }
        rules
    }
}

impl Resources {
    fn cluster() -> Self {
        Self { resource_type: ResourceType::Cluster, name: CLUSTER_NAME.to_owned(), comparison: Comparison::Literal }
    }

    /// The resources of an ACL.
    pub(super) fn of(acl: &Acl) -> Self {
        let comparison = match acl.pattern_type {
            PatternType::Literal => Comparison::Literal,
            PatternType::Prefixed => Comparison::Prefixed,
        };
        Self { resource_type: acl.resource_type, name: acl.name.to_string(), comparison }
    }

    /// Selects every ACL of these resources.
    pub(super) fn filter(&self) -> AclFilter {
        let pattern = match self.comparison {
            Comparison::Literal => PatternFilter::Only(PatternType::Literal),
            Comparison::Prefixed => PatternFilter::Only(PatternType::Prefixed),
            Comparison::Any => PatternFilter::Any,
            Comparison::Match => PatternFilter::Match,
        };
        let (resource_type, name) = (Some(self.resource_type), Some(self.name.as_str().into()));
        AclFilter { resource_type, name, pattern, ..AclFilter::default() }
    }

    /// The ACL with this rule; `None` for a comparison that only selects.
    pub(super) fn with(&self, rule: &Rule) -> Option<Acl> {
        let PatternFilter::Only(pattern_type) = self.filter().pattern else { return None };
        Some(Acl {
            resource_type: self.resource_type,
            pattern_type,
            name: self.name.as_str().into(),
            principal: rule.principal.as_str().into(),
            host: rule.host.as_str().into(),
            operation: rule.operation,
            permission: rule.permission,
        })
    }
}

impl Rule {
    /// The rule of an ACL.
    pub(super) fn of(acl: &Acl) -> Self {
        let (principal, host) = (acl.principal.to_string(), acl.host.to_string());
        Self { principal, host, operation: acl.operation, permission: acl.permission }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::super::Arguments;

    fn acls(line: &str) -> Result<Vec<String>, String> {
        let line = format!("kafka-acls --bootstrap-server b:1 --add {line}");
        let arguments = Arguments::try_parse_from(line.split(' ')).map_err(|error| error.to_string())?;
        let rules = arguments.selection.rules().map_err(|error| error.to_string())?;
        let acls = rules.iter().flat_map(|(resources, rules)| rules.iter().filter_map(|rule| resources.with(rule)));
        Ok(acls.map(|acl| acl.to_string().replace("Allow User:a from * to ", "")).collect())
    }

    #[test]
    fn a_role_stands_for_the_operations_that_kafka_gives_it() {
        let allowed = |line: &str| acls(&format!("--allow-principal User:a {line}")).unwrap();
        let written = ["Write Topic:Literal:t", "Create Topic:Literal:t", "Describe Topic:Literal:t"];
        assert_eq!(allowed("--producer --topic t --group g --cluster"), written);
        let read = ["Read Topic:Literal:t", "Describe Topic:Literal:t", "Read Group:Literal:g"];
        assert_eq!(allowed("--consumer --topic t --group g"), read);
        assert_eq!(
            allowed(
                "--producer --consumer --idempotent --topic t --group g --transactional-id x --resource-pattern-type PREFIXED"
            ),
            [
                "Read Topic:Prefixed:t",
                "Write Topic:Prefixed:t",
                "Create Topic:Prefixed:t",
                "Describe Topic:Prefixed:t",
                "Read Group:Prefixed:g",
                "IdempotentWrite Cluster:Literal:kafka-cluster",
                "Write TransactionalId:Prefixed:x",
                "Describe TransactionalId:Prefixed:x",
            ]
        );
        assert_eq!(allowed("--cluster"), ["All Cluster:Literal:kafka-cluster"]);
        assert_eq!(allowed("--cluster --group g --resource-pattern-type prefixed"), ["All Group:Prefixed:g"]);
    }

    #[test]
    fn hosts_belong_to_the_principals_of_their_permission() {
        let line = "--allow-principal User:a --deny-principal User:b --deny-host 192.0.2.0/24 --deny-host ::1 \
                    --operation describe_configs --topic t";
        let expected = [
            "DescribeConfigs Topic:Literal:t",
            "Deny User:b from 192.0.2.0/24 to DescribeConfigs Topic:Literal:t",
            "Deny User:b from ::1 to DescribeConfigs Topic:Literal:t",
        ];
        assert_eq!(acls(line).unwrap(), expected);
    }

    #[test]
    fn what_kafka_refuses_is_refused() {
        for (line, said) in [
            ("--allow-principal alice --topic t", "principalType:principalName"),
            ("--allow-principal User:a", "at least one resource"),
            (
                "--allow-principal User:a --group g --operation Write",
                "ResourceType GROUP only supports operations [READ",
            ),
            ("--allow-principal User:a --topic t --operation Read,Write", "each --operation takes one"),
            ("--allow-principal User:a --producer --topic t --operation Read", "--operation"),
            ("--deny-principal User:a --producer --topic t", "--deny-principal"),
            ("--allow-principal User:a --producer --cluster", "--topic"),
            ("--allow-principal User:a --consumer --topic t", "--group"),
            ("--allow-principal User:a --consumer --group g", "--topic"),
            ("--allow-principal User:a --consumer --topic t --group g --cluster", "no --cluster"),
            ("--allow-principal User:a --topic t --idempotent", "--producer"),
            ("--principal User:a --topic t", "--principal"),
        ] {
            assert!(acls(line).is_err_and(|error| error.contains(said)), "{line}: {:?}", acls(line));
        }
    }
}
