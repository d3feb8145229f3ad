//! A schema as a graph of subschemas: references are resolved, annotations dropped, and all drafts spelt in one way.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;
use std::sync::Arc;

use super::assertions::Assertions;
use super::pattern::Pattern;
use super::types::Types;
use super::weight::text_weight;
use crate::shape::Form;

/// The place of a subschema in its graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Id(pub(super) u32);

impl Id {
    /// The schema `true`, in every graph.
    pub(super) const ANY: Self = Self(0);
    /// The schema `false`, in every graph.
    pub(super) const NEVER: Self = Self(1);

    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

/// The subschemas that can be reached from the root. They may form any cycle.
#[derive(Debug)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    pub(super) root: Id,
    /// Whether any node has `unevaluatedProperties` or `unevaluatedItems`.
    pub(super) has_unevaluated: bool,
}

impl Graph {
    /// The target of a subschema that has nothing but a `$ref`; else the subschema itself.
    pub(super) fn unaliased(&self, id: Id) -> Id {
        /// The weight of a node with one link and no other name or value.
        const ALIAS_WEIGHT: usize = 2;
        match &self[id] {
            Node { references, weight: ALIAS_WEIGHT, types: Types::ALL, array: None, .. } => {
                references.first().copied().unwrap_or(id)
            }
            _ => id,
        }
    }
}

impl Index<Id> for Graph {
    type Output = Node;

    fn index(&self, id: Id) -> &Node {
        &self.nodes[id.index()]
    }
}

/// One subschema. The default accepts every value.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) types: Types,
    pub(super) assertions: Assertions,
    pub(super) pattern: Option<Arc<Pattern>>,
    pub(super) object: Option<Box<ObjectRules>>,
    pub(super) array: Option<Box<ArrayRules>>,
    /// The targets of `$ref`, `$dynamicRef` and `$recursiveRef`.
    pub(super) references: Vec<Id>,
    pub(super) all_of: Vec<Id>,
    pub(super) any_of: Vec<Id>,
    pub(super) one_of: Vec<Id>,
    pub(super) not: Option<Id>,
    pub(super) condition: Option<Condition>,
    pub(super) has_default: bool,
    /// The meaning of `format` for a table. Validation ignores it.
    pub(super) format: Option<Form>,
    /// The steps that it takes to read this node once, without its subschemas.
    pub(super) weight: usize,
}

/// `if`, `then` and `else`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Condition {
    pub(super) test: Id,
    pub(super) then: Id,
    pub(super) otherwise: Id,
}

/// The keywords about the properties of an object.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ObjectRules {
    pub(super) properties: BTreeMap<String, Id>,
    pub(super) patterns: Vec<(Arc<Pattern>, Id)>,
    pub(super) additional: Option<Id>,
    pub(super) unevaluated: Option<Id>,
    pub(super) names: Option<Id>,
    pub(super) required: BTreeSet<String>,
    pub(super) dependent_required: Vec<(String, BTreeSet<String>)>,
    pub(super) dependent_schemas: Vec<(String, Id)>,
}

/// The keywords about the items of an array.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ArrayRules {
    /// The first items of a tuple.
    pub(super) prefix: Vec<Id>,
    /// All items after `prefix`.
    pub(super) rest: Option<Id>,
    pub(super) unevaluated: Option<Id>,
    pub(super) contains: Option<Contains>,
    pub(super) unique: bool,
}

/// `contains`, `minContains` and `maxContains`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Contains {
    pub(super) schema: Id,
    pub(super) min: u64,
    pub(super) max: u64,
}

/// An edge of the graph.
pub(super) struct Link<'a> {
    pub(super) keyword: &'static str,
    /// The name or pattern of a property; empty for the other keywords.
    pub(super) key: &'a str,
    pub(super) target: Id,
}

impl Node {
    /// The subschemas that every value of this one fits.
    pub(super) fn parts(&self) -> impl Iterator<Item = Id> {
        self.references.iter().chain(&self.all_of).copied()
    }

    /// The subschemas that may be applied to the value itself, and not to a property or an item.
    pub(super) fn in_place(&self) -> impl Iterator<Item = Id> {
        self.parts()
            .chain(self.any_of.iter().chain(&self.one_of).chain(&self.not).copied())
            .chain(self.condition.iter().flat_map(|it| [it.test, it.then, it.otherwise]))
            .chain(self.object.iter().flat_map(|it| &it.dependent_schemas).map(|it| it.1))
    }

    /// All subschemas, in an order that does not depend on the order of the text's keys.
    pub(super) fn links<'a>(&'a self) -> Vec<Link<'a>> {
        let mut links = Vec::new();
        let mut add = |keyword, key: &'a str, targets: &[Id]| {
            links.extend(targets.iter().map(|&target| Link { keyword, key, target }));
        };
        add("$ref", "", &self.references);
        add("allOf", "", &self.all_of);
        add("anyOf", "", &self.any_of);
        add("oneOf", "", &self.one_of);
        add("not", "", self.not.as_slice());
        if let Some(condition) = self.condition {
            add("if", "", &[condition.test, condition.then, condition.otherwise]);
        }
        if let Some(object) = &self.object {
            object.properties.iter().for_each(|(name, id)| add("properties", name, &[*id]));
            object.patterns.iter().for_each(|(pattern, id)| add("patternProperties", &pattern.source, &[*id]));
            object.dependent_schemas.iter().for_each(|(name, id)| add("dependentSchemas", name, &[*id]));
            add("additionalProperties", "", object.additional.as_slice());
            add("unevaluatedProperties", "", object.unevaluated.as_slice());
            add("propertyNames", "", object.names.as_slice());
        }
        if let Some(array) = &self.array {
            add("prefixItems", "", &array.prefix);
            add("items", "", array.rest.as_slice());
            add("unevaluatedItems", "", array.unevaluated.as_slice());
            add("contains", "", array.contains.map(|it| it.schema).as_slice());
        }
        links
    }

    /// Sets `weight` from the other fields.
    pub(super) fn weighed(self) -> Self {
        let links = self.links();
        let dependent = self.object.iter().flat_map(|it| &it.dependent_required);
        let names = dependent
            .flat_map(|(name, others)| others.iter().chain([name]))
            .chain(self.object.iter().flat_map(|it| &it.required))
            .chain(self.pattern.iter().map(|it| &it.source));
        let texts = links.iter().map(|link| link.key).chain(names.map(String::as_str));
        let weight = 1 + self.assertions.weight() + texts.map(text_weight).sum::<usize>();
        Self { weight, ..self }
    }
}
