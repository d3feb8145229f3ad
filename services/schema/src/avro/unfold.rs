//! From the graph of types to a tree of shapes. A logical type that is unknown or invalid counts as its underlying type.

use std::collections::HashSet;

use super::AvroSchema;
use super::types::{Kind, Type, TypeId, Types};
use crate::logical::Logical;
use crate::ordered_json::Json;
use crate::shape::{self, Form, MAX_DEPTH, Shape};
use crate::terms::InvalidSchema;

/// The encoding of one shape.
pub(crate) struct Step {
    /// Its type, with the union around an optional one.
    pub(super) type_id: TypeId,
    pub(super) unit: Unit,
}

impl Step {
    pub(crate) fn fraction_digits(&self) -> u32 {
        match self.unit {
            Unit::Millis => 3,
            Unit::Same => 6,
            Unit::Nanos => 9,
        }
    }
}

/// The unit of an integer in a payload.
#[derive(Clone, Copy)]
pub(super) enum Unit {
    /// The unit of its form.
    Same,
    Millis,
    Nanos,
}

pub(crate) fn unfold(schema: &AvroSchema, shapes: &mut Vec<Shape>) -> Result<Vec<Step>, InvalidSchema> {
    let mut unfolding = Unfolding { types: &schema.types, shapes, steps: Vec::new(), path: Vec::new() };
    unfolding.add(None, "", schema.root)?;
    Ok(unfolding.steps)
}

struct Unfolding<'a> {
    types: &'a Types,
    shapes: &'a mut Vec<Shape>,
    steps: Vec<Step>,
    /// The types around the current one, with their shapes.
    path: Vec<(TypeId, usize)>,
}

impl Unfolding<'_> {
    fn add(&mut self, parent: Option<usize>, name: &str, type_id: TypeId) -> Result<(), InvalidSchema> {
        let index = shape::add(self.shapes, parent, name)?;
        let (types, content) = (self.types, self.without_null(type_id));
        let declared = logical(&types[content]);
        if declared.is_none_or(|(form, _)| form == Form::Json) {
            self.shapes[index].logical = of_connect(&types[content]);
        }
        let (form, unit) = declared.unwrap_or((plain(&types[content].kind), Unit::Same));
        self.steps.push(Step { type_id, unit });
        let is_nested = matches!(form, Form::Record | Form::Union | Form::List | Form::Map);
        let repeats = self.path.iter().find(|(outer, _)| *outer == content).map(|(_, shape)| *shape);
        if is_nested && (self.path.len() >= MAX_DEPTH || repeats.is_some()) {
            self.shapes[index].repeats = repeats;
            self.shapes[index].form = Form::Json;
            return Ok(());
        }
        self.shapes[index].form = form;
        self.path.push((content, index));
        match &types[content].kind {
            Kind::Record(record) => {
                for field in &record.fields {
                    let shape = self.shapes.len();
                    self.add(Some(index), &field.name, field.type_id)?;
                    self.shapes[shape].aliases.clone_from(&field.aliases);
                }
            }
            Kind::Union(branches) => self.add_branches(index, branches)?,
            Kind::Array(item) => self.add(Some(index), "", *item)?,
            Kind::Map(value) => {
                self.add(Some(index), "", types.primitive("string").expect("every schema has the primitive types"))?;
                self.add(Some(index), "", *value)?;
            }
            _ => {}
        }
        self.path.pop();
        Ok(())
    }

    /// Names each branch by its type, so that its place in the union may change. Only namesakes show their namespace.
    fn add_branches(&mut self, union: usize, branches: &[TypeId]) -> Result<(), InvalidSchema> {
        let types = self.types;
        let simple = |id: &TypeId| types[*id].named.as_ref().map_or(types[*id].kind.keyword(), |it| &it.name.simple);
        let mut seen = HashSet::new();
        let shared: HashSet<_> = branches.iter().map(simple).filter(|name| !seen.insert(*name)).collect();
        branches.iter().try_for_each(|id| {
            let name = if shared.contains(simple(id)) { &types[*id].to_string() } else { simple(id) };
            self.add(Some(union), name, *id)
        })
    }

    /// The only branch of a union besides null; else the type itself.
    fn without_null(&self, id: TypeId) -> TypeId {
        let Kind::Union(branches) = &self.types[id].kind else { return id };
        let mut others = branches.iter().filter(|branch| !matches!(self.types[**branch].kind, Kind::Null));
        if let (Some(only), None) = (others.next(), others.next()) { *only } else { id }
    }
}

fn plain(kind: &Kind) -> Form {
    match kind {
        Kind::Null => Form::Null,
        Kind::Boolean => Form::Boolean,
        Kind::Int => Form::Int,
        Kind::Long => Form::Long,
        Kind::Float => Form::Float,
        Kind::Double => Form::Double,
        Kind::Bytes | Kind::Fixed(_) => Form::Bytes,
        Kind::String | Kind::Enum(_) => Form::String,
        Kind::Array(_) => Form::List,
        Kind::Map(_) => Form::Map,
        Kind::Union(_) => Form::Union,
        Kind::Record(_) => Form::Record,
    }
}

fn logical(node: &Type) -> Option<(Form, Unit)> {
    if let Some(decimal) = node.decimal {
        return Some((decimal.form(), Unit::Same));
    }
    let (_, Json::String(name)) = node.attributes.iter().find(|(key, _)| key == "logicalType")? else { return None };
    Some(match (&node.kind, name.as_str()) {
        (Kind::Int, "date") => (Form::Date, Unit::Same),
        (Kind::Int, "time-millis") => (Form::Time, Unit::Millis),
        (Kind::Long, "time-micros") => (Form::Time, Unit::Same),
        (Kind::Long, "timestamp-millis") => (Form::Timestamp, Unit::Millis),
        (Kind::Long, "timestamp-micros") => (Form::Timestamp, Unit::Same),
        (Kind::Long, "timestamp-nanos") => (Form::Timestamp, Unit::Nanos),
        (Kind::Long, "local-timestamp-millis") => (Form::LocalTimestamp, Unit::Millis),
        (Kind::Long, "local-timestamp-micros") => (Form::LocalTimestamp, Unit::Same),
        (Kind::Long, "local-timestamp-nanos") => (Form::LocalTimestamp, Unit::Nanos),
        (Kind::Fixed(16), "uuid") => (Form::String, Unit::Same),
        _ => return None,
    })
}

/// The logical type that the Avro converters of Confluent and Apicurio note in `connect.name`.
fn of_connect(node: &Type) -> Option<Logical> {
    fn get<'a>(members: &'a [(String, Json)], name: &str) -> Option<&'a Json> {
        members.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }
    let Json::String(name) = get(&node.attributes, "connect.name")? else { return None };
    Logical::named(name, |parameter| {
        let Json::Object(parameters) = get(&node.attributes, "connect.parameters")? else { return None };
        let Json::String(number) = get(parameters, parameter)? else { return None };
        number.parse().ok()
    })
}
