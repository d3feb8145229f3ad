//! From the graph of subschemas to a tree of shapes.
//!
//! A shape unites all subschemas that may describe its value: those of `$ref`, `allOf`, `anyOf`, `oneOf`, `then` and
//! `else`. If they name no type, or several besides null, it has the form `Json`.

use std::collections::{BTreeMap, BTreeSet};

use super::JsonSchema;
use super::graph::{Graph, Id, Node};
use super::types::Types;
use crate::shape::{self, Form, MAX_DEPTH, Shape};
use crate::terms::InvalidSchema;

/// The most names and values that are read. A subschema counts at each use.
const MAX_STEPS: usize = 4_000_000;

pub(crate) fn unfold(schema: &JsonSchema, shapes: &mut Vec<Shape>) -> Result<(), InvalidSchema> {
    Unfolding { graph: &schema.graph, shapes, path: Vec::new(), steps: 0 }.add(None, "", vec![schema.graph.root])
}

/// The form of a string with this `format`, unless it is plain text.
pub(super) fn form_of(format: &str) -> Option<Form> {
    match format {
        "date-time" => Some(Form::Timestamp),
        "date" => Some(Form::Date),
        _ => None,
    }
}

struct Unfolding<'a> {
    graph: &'a Graph,
    shapes: &'a mut Vec<Shape>,
    /// For each shape around the current one, the subschemas that give it properties or items.
    path: Vec<BTreeSet<Id>>,
    steps: usize,
}

impl Unfolding<'_> {
    fn add(&mut self, parent: Option<usize>, name: &str, subschemas: Vec<Id>) -> Result<(), InvalidSchema> {
        let (index, graph) = (shape::add(self.shapes, parent, name)?, self.graph);
        let mut ids = self.with_parts(subschemas)?;
        let nodes: Vec<_> = ids.iter().map(|id| &graph[*id]).collect();
        ids.retain(|id| graph[*id].object.is_some() || graph[*id].array.is_some());
        let is_cut = self.path.len() >= MAX_DEPTH || self.path.contains(&ids);
        self.path.push(ids);
        let types = nodes.iter().fold(Types::NONE, |all, node| all.or(named_types(node)));
        let is_only = |one: Types| one.or(Types::NULL).contains(types);
        self.shapes[index].form = match types {
            Types::NULL => Form::Null,
            Types::NONE if nodes.is_empty() => Form::Null,
            Types::NONE => Form::Json,
            _ if is_only(Types::BOOLEAN) => Form::Boolean,
            _ if is_only(Types::INTEGER) => Form::Long,
            _ if is_only(Types::NUMBER) => Form::Double,
            _ if is_only(Types::STRING) => string_form(&nodes),
            _ if is_only(Types::OBJECT) && !is_cut => self.add_properties(index, &nodes)?,
            _ if is_only(Types::ARRAY) && !is_cut => self.add_items(index, &nodes)?,
            _ => Form::Json,
        };
        self.path.pop();
        Ok(())
    }

    fn add_properties(&mut self, parent: usize, nodes: &[&Node]) -> Result<Form, InvalidSchema> {
        let (mut properties, mut others) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for rules in nodes.iter().flat_map(|node| &node.object) {
            rules.properties.iter().for_each(|(name, id)| properties.entry(name).or_default().push(*id));
            others.extend(rules.patterns.iter().map(|(_, id)| *id).chain(rules.additional));
        }
        if !properties.is_empty() {
            properties.into_iter().try_for_each(|(name, ids)| self.add(Some(parent), name, ids))?;
            return Ok(Form::Record);
        }
        if others.iter().all(|id| [Id::ANY, Id::NEVER].contains(id)) {
            return Ok(Form::Json);
        }
        let key = shape::add(self.shapes, Some(parent), "")?;
        self.shapes[key].form = Form::String;
        self.add(Some(parent), "", others).map(|()| Form::Map)
    }

    fn add_items(&mut self, parent: usize, nodes: &[&Node]) -> Result<Form, InvalidSchema> {
        let rules = nodes.iter().flat_map(|node| &node.array);
        let items = rules.flat_map(|rules| rules.prefix.iter().chain(&rules.rest)).copied().chain([Id::ANY]);
        self.add(Some(parent), "", items.collect()).map(|()| Form::List)
    }

    fn with_parts(&mut self, mut waiting: Vec<Id>) -> Result<BTreeSet<Id>, InvalidSchema> {
        let mut found = BTreeSet::new();
        while let Some(id) = waiting.pop() {
            let node = &self.graph[id];
            if id != Id::NEVER && found.insert(id) {
                self.steps += node.weight;
                waiting.extend(node.parts().chain(node.any_of.iter().chain(&node.one_of).copied()));
                waiting.extend(node.condition.iter().flat_map(|it| [it.then, it.otherwise]));
            }
        }
        if self.steps > MAX_STEPS {
            return Err(InvalidSchema(format!(
                "it has more than {MAX_STEPS} names and values, with those of each $ref"
            )));
        }
        Ok(found)
    }
}

/// The types that a subschema names, or that its other keywords suggest.
fn named_types(node: &Node) -> Types {
    match node.assertions.values() {
        _ if node.types != Types::ALL => node.types,
        Some(values) => values.iter().map(Types::of).fold(Types::NONE, Types::or),
        None if node.object.is_some() => Types::OBJECT,
        None if node.array.is_some() => Types::ARRAY,
        None => Types::NONE,
    }
}

/// A format counts only if all subschemas for strings agree on it.
fn string_form(nodes: &[&Node]) -> Form {
    let mut forms = nodes.iter().filter(|node| named_types(node).overlaps(Types::STRING)).map(|node| node.format);
    forms.next().flatten().filter(|first| forms.all(|form| form == Some(*first))).unwrap_or(Form::String)
}
