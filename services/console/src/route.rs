//! A row of the table of routes, and the one place that checks its rule.
//!
//! The brokers authorise each request of a handler again. The rule keeps a user from a form that must fail, names the
//! missing right, and tells the audit log.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use hyper::StatusCode;
use weir_admin::text::acl_words::operation_word;
use weir_client::host::{Caller, Resource};
use weir_protocol::acl::Operation;
use weir_services::registry;

use super::link::Link;
use super::problem::Problem;
use super::ui::{Command, Reply};
use super::visit::{Place, Visit};

/// The topic of the saved queries. Its ACLs are the rights on them.
pub(super) const QUERIES_TOPIC: &str = weir_protocol::own_topics::QUERIES_TOPIC;

pub(super) struct Route {
    pub(super) kind: Kind,
    /// Segments below `/console`; `{name}` stands for any.
    pub(super) path: &'static str,
    pub(super) rule: Rule,
    pub(super) handler: fn(&Visit) -> BoxFuture<'_, Result<Reply, Problem>>,
}

#[derive(Clone, Copy)]
pub(super) enum Kind {
    /// Answers GET, and changes nothing.
    View,
    /// Shows a form at GET, and carries it out at POST. A read-only console refuses both.
    Action,
}

/// The right that a route needs.
#[derive(Clone, Copy)]
pub(super) enum Rule {
    /// Open to every user. The page has only what the brokers show to this user.
    Filtered,
    /// Open to every user. The form names the resource, and the broker authorises it.
    Named,
    Cluster(Operation),
    /// On the path's `{topic}`.
    Topic(Operation),
    /// On the path's `{group}`.
    Group(Operation),
    /// On the path's `{transaction}`.
    Transaction(Operation),
    /// On the path's `{subject}`, by the rules of the registry.
    Subject(Operation),
    /// On [`QUERIES_TOPIC`].
    Queries(Operation),
}

impl Rule {
    pub(super) fn check(self, caller: &dyn Caller, Place { names, .. }: &Place) -> Result<(), Problem> {
        let (operation, resource) = match self {
            Self::Filtered | Self::Named => return Ok(()),
            Self::Subject(operation) => return Ok(registry::Rights(caller).check(operation, &names["subject"])?),
            Self::Cluster(operation) => (operation, Resource::Cluster),
            Self::Queries(operation) => (operation, Resource::Topic(QUERIES_TOPIC)),
            Self::Topic(operation) => (operation, Resource::Topic(&names["topic"])),
            Self::Group(operation) => (operation, Resource::Group(&names["group"])),
            Self::Transaction(operation) => (operation, Resource::TransactionalId(&names["transaction"])),
        };
        if caller.authorise(operation, resource) { Ok(()) } else { Err(denial(caller.name(), operation, resource)) }
    }
}

/// Names the missing right, and the command that gives it.
pub(super) fn denial(user: &str, operation: Operation, resource: Resource<'_>) -> Problem {
    let allow =
        Command::new("acl allow").word(format_args!("User:{user}")).option("operation", operation_word(operation));
    let (subject, command) = match resource {
        Resource::Cluster => ("the cluster".to_owned(), allow.flag("cluster")),
        Resource::Topic(name) => (format!("the topic {name}"), allow.option("topic", name)),
        Resource::Group(id) => (format!("the group {id}"), allow.option("group", id)),
        Resource::TransactionalId(id) => (format!("the transactional id {id}"), allow.option("transactional-id", id)),
    };
    let message = format!("User:{user} lacks the right {operation} on {subject}. An administrator can give it.");
    Problem { status: StatusCode::FORBIDDEN, message, command: Some(command.to_string()) }
}

/// The paths that need a right on the cluster or on saved queries which `caller` lacks. No refusal is recorded.
pub(super) fn closed_paths(routes: &[Route], caller: &dyn Caller) -> Vec<&'static str> {
    let is_closed = |rule: Rule| match rule {
        Rule::Cluster(operation) => !caller.may(operation, Resource::Cluster),
        Rule::Queries(operation) => !caller.may(operation, Resource::Topic(QUERIES_TOPIC)),
        _ => false,
    };
    routes.iter().filter(|route| is_closed(route.rule)).map(|route| route.path).collect()
}

pub(super) fn find<'a>(routes: &'a [Route], home: &Link, path: &[String]) -> Result<(&'a Route, Place), Problem> {
    let found = routes.iter().find_map(|route| Some((route, route.names_in(path)?)));
    let (route, names) = found.ok_or_else(|| Problem::not_found("The console has no page at this address."))?;
    Ok((route, Place { link: path.iter().fold(home.clone(), Link::join), names }))
}

impl Route {
    fn names_in(&self, path: &[String]) -> Option<BTreeMap<&'static str, String>> {
        let (mut names, mut path) = (BTreeMap::new(), path.iter());
        for expected in self.path.split_terminator('/') {
            let segment = path.next()?;
            if expected.starts_with('{') {
                names.insert(expected.trim_matches(['{', '}']), segment.clone());
            } else if expected != segment {
                return None;
            }
        }
        path.next().is_none().then_some(names)
    }
}
