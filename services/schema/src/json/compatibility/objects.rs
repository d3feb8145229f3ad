//! Compares the rules about which properties an object has: `required`, dependencies and `propertyNames`.

use std::collections::BTreeSet;

use serde_json::Value;

use super::budget::Bounded;
use super::faults::Faults;
use super::writer::Writer;
use super::{Comparison, Rigor};
use crate::json::graph::{Id, Node, ObjectRules};
use crate::json::text::{quoted, segment};
use crate::json::types::Types;
use crate::json::validate::Fit;

impl<'a> Comparison<'a> {
    pub(super) fn object(&mut self, reader: &ObjectRules, writer: &Writer<'a>) -> Bounded<Faults> {
        let mut faults = self.required(reader, writer)?;
        faults.append("", self.dependent_required(reader, writer)?);
        faults.append("", self.dependent_schemas(reader, writer)?);
        if let Some(names) = reader.names {
            faults.append("/propertyNames", self.property_names(names, writer)?);
        }
        Ok(faults)
    }

    fn required(&mut self, reader: &ObjectRules, writer: &Writer<'a>) -> Bounded<Faults> {
        let (mut faults, promised) = (Faults::default(), writer.required());
        for name in reader.required.iter().filter(|name| !promised.contains(name)) {
            let property = reader.properties.get(name).map(|id| &self.reader[*id]);
            if let Some(node) = property.filter(|_| self.rigor != Rigor::Exact)
                && (node.has_default
                    || self.budget.reach(self.reader, node, Node::parts)?.iter().any(|it| it.has_default))
            {
                continue;
            }
            let own = self.sent_property(Some(name), writer)?;
            let is_new = property.is_some() && !writer.objects().any(|it| it.properties.contains_key(name));
            let (rule, keyword) = if is_new && !self.is_open(&own)? {
                ("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", "properties")
            } else {
                ("REQUIRED_ATTRIBUTE_ADDED", "required")
            };
            let description = format!(
                "the reader requires {}, which the writer may omit: make it optional, or give it a default",
                quoted(name)
            );
            faults.add(rule, &format!("/{keyword}{}", segment(name)), description);
        }
        Ok(faults)
    }

    fn dependent_required(&mut self, reader: &ObjectRules, writer: &Writer<'a>) -> Bounded<Faults> {
        let (mut faults, promised) = (Faults::default(), writer.required());
        for (name, others) in &reader.dependent_required {
            self.budget.spend(writer.weight)?;
            let lists = writer.objects().flat_map(|it| &it.dependent_required).filter(|it| it.0 == *name);
            let own = BTreeSet::from_iter(lists.flat_map(|it| &it.1));
            let Some(missing) = others.iter().find(|it| !own.contains(it) && !promised.contains(it)) else { continue };
            if self.may_send(name, writer)? {
                let rule = if own.is_empty() {
                    "DEPENDENCY_ARRAY_ADDED"
                } else if own.iter().all(|it| others.contains(*it)) {
                    "DEPENDENCY_ARRAY_EXTENDED"
                } else {
                    "DEPENDENCY_ARRAY_CHANGED"
                };
                let description = format!(
                    "only the reader requires {} beside {}: remove the dependency",
                    quoted(missing),
                    quoted(name)
                );
                faults.add(rule, &format!("/dependencies{}", segment(name)), description);
            }
        }
        Ok(faults)
    }

    fn dependent_schemas(&mut self, reader: &ObjectRules, writer: &Writer<'a>) -> Bounded<Faults> {
        let mut faults = Faults::default();
        for (name, schema) in &reader.dependent_schemas {
            self.budget.spend(writer.weight)?;
            if !self.may_send(name, writer)? {
                continue;
            }
            let own = Vec::from_iter(
                writer.objects().flat_map(|it| &it.dependent_schemas).filter(|it| it.0 == *name).map(|it| it.1),
            );
            let inner = self.check(*schema, &writer.only(Types::OBJECT)?.and(&own)?)?;
            let path = format!("/dependencies{}", segment(name));
            if own.is_empty() && !inner.is_empty() {
                let description =
                    format!("only the reader has rules for an object with {}: remove the dependency", quoted(name));
                faults.add("DEPENDENCY_SCHEMA_ADDED", &path, description);
            } else {
                faults.append(&path, inner);
            }
        }
        Ok(faults)
    }

    fn property_names(&mut self, reader: Id, writer: &Writer<'a>) -> Bounded<Faults> {
        if let Some(closed) = writer.objects().find(|it| it.additional == Some(Id::NEVER) && it.patterns.is_empty()) {
            let fits = |name: &str| Ok(matches!(self.budget.fit(self.reader, reader, &Value::from(name))?, Fit::Yes));
            if closed.properties.keys().try_fold(true, |all, name| Ok(all && fits(name)?))? {
                return Ok(Faults::default());
            }
        }
        let own = Vec::from_iter(writer.objects().filter_map(|it| it.names));
        self.check(reader, &Writer::new(self.writer, self.budget).only(Types::STRING)?.and(&own)?)
    }
}
