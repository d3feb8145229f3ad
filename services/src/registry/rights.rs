//! The rights on subjects, which follow the ACLs of topics: `T-key` and `T-value` belong to the topic `T`, in any context, and
//! any other subject counts as the name of a topic. Contexts and the whole registry belong to the cluster.
//!
//! A denial is the same whether or not the subject exists.

use std::borrow::Cow;
use std::sync::Arc;

use ahash::AHashSet;
use weir_protocol::acl::Operation;
use weir_schema::frame::SchemaId;

use super::api::Reference;
use super::decide::Survey;
use super::state::{Entry, Shown, State};
use super::{errors, names};
use crate::host::{Caller, Resource};
use crate::web::Refusal;

/// The rights of one caller.
#[derive(Clone, Copy)]
pub struct Rights<'a>(pub &'a dyn Caller);

impl Rights<'_> {
    /// Whether the caller may do this. Nothing is recorded.
    pub fn may(self, operation: Operation, scope: &str) -> bool {
        self.granted(operation, resource(scope)).is_some()
    }

    /// The same as a result, which the audit log learns of.
    pub fn check(self, operation: Operation, scope: &str) -> Result<(), Refusal> {
        let resource = resource(scope);
        if self.0.authorise(self.granted(operation, resource).unwrap_or(operation), resource) {
            return Ok(());
        }
        Err(match resource {
            Resource::Topic(topic) => errors::denied(format_args!("{operation} on the topic {topic}")),
            _ => errors::denied(format_args!("{operation} on the cluster")),
        })
    }

    /// The operation by which the caller may do `operation`. Serializers read schemas and configs too.
    fn granted(self, operation: Operation, resource: Resource<'_>) -> Option<Operation> {
        let others: &[_] = match (operation, resource) {
            (Operation::Read, Resource::Topic(_)) => &[Operation::Write],
            (Operation::DescribeConfigs, Resource::Topic(_)) => &[Operation::Read, Operation::Write],
            _ => &[],
        };
        [operation].iter().chain(others).copied().find(|operation| self.0.may(*operation, resource))
    }

    /// The subject that `name` stands for. An alias needs the right on both names.
    pub(super) fn subject<'s>(
        self,
        state: &'s State,
        operation: Operation,
        name: &'s str,
    ) -> Result<Cow<'s, str>, Refusal> {
        self.check(operation, name)?;
        let subject = state.unalias(name);
        if subject != name {
            self.check(operation, &subject)?;
        }
        Ok(subject)
    }

    /// A version, if the caller may read it.
    pub(super) fn version(
        self,
        state: &State,
        name: &str,
        version: Option<i32>,
        shown: Shown,
    ) -> Result<Arc<Entry>, Refusal> {
        if !self.may(Operation::Read, name)
            && let Ok(entry) = state.version(name, version, shown)
            && self.reaches(state, entry)
        {
            return Ok(entry.clone());
        }
        state.version(&self.subject(state, Operation::Read, name)?, version, shown).cloned()
    }

    /// A version with `id` that the caller may read.
    pub(super) fn readable<'s>(self, state: &'s State, id: SchemaId, hint: &str) -> Option<&'s Arc<Entry>> {
        let may_read = |entry: &&Arc<Entry>| {
            let resource = resource(&entry.subject);
            self.granted(Operation::Read, resource).is_some_and(|granted| self.0.authorise(granted, resource))
        };
        state.find(id, hint).find(may_read).or_else(|| state.find(id, hint).find(|entry| self.reaches(state, entry)))
    }

    /// The same as a result. A denial names no subject.
    pub(super) fn schema<'s>(self, state: &'s State, id: SchemaId, hint: &str) -> Result<&'s Arc<Entry>, Refusal> {
        if let Some(entry) = self.readable(state, id, hint) {
            return Ok(entry);
        }
        let entry = state.find(id, hint).next().ok_or_else(|| errors::no_id(id))?;
        let checked = self.check(Operation::Read, &entry.subject);
        checked.map(|()| entry).map_err(|_| errors::denied("Read on a topic that has this schema"))
    }

    /// A reference shows its target to all readers of the referring schema, so its author must be able to read the target.
    pub(super) fn check_references(
        self,
        state: &State,
        subject: &str,
        references: &[Reference],
    ) -> Result<(), Refusal> {
        let context = names::context_of(subject);
        references.iter().try_for_each(|reference| match Survey::target(state, context, reference) {
            Some(target) if self.reaches(state, target) => Ok(()),
            _ => self.check(Operation::Read, &names::qualify(context, &reference.subject)),
        })
    }

    /// Whether the caller may read the subject of `entry`, or of a schema that refers to it, also through others.
    pub(super) fn reaches(self, state: &State, entry: &Entry) -> bool {
        let (mut pending, mut seen) = (vec![entry], AHashSet::new());
        while let Some(entry) = pending.pop() {
            if self.may(Operation::Read, &entry.subject) {
                return true;
            }
            pending.extend(state.referrers(entry).filter(|it| seen.insert(Arc::as_ptr(it))).map(Arc::as_ref));
        }
        false
    }
}

/// Whether a user with these rights on topics may read `subject`.
pub(crate) fn may_read(subject: &str, may: impl Fn(Operation, &str) -> bool) -> bool {
    matches!(resource(subject), Resource::Topic(topic) if may(Operation::Read, topic) || may(Operation::Write, topic))
}

fn resource(scope: &str) -> Resource<'_> {
    match names::split(scope).1 {
        "" => Resource::Cluster,
        name => Resource::Topic(name.strip_suffix("-value").or_else(|| name.strip_suffix("-key")).unwrap_or(name)),
    }
}
