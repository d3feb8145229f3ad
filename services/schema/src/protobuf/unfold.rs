//! From a message to a tree of shapes. The members of a `oneof` are fields like the others, so that a field can move into one.

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{Kind, MessageDescriptor};

use super::tables::Tables;
use super::{ProtobufSchema, connect, no_message};
use crate::shape::{self, Form, MAX_DEPTH, Shape};
use crate::terms::InvalidSchema;

/// The encoding of one shape.
pub(crate) struct Step {
    /// Its type. A list has that of its items.
    pub(super) kind: Kind,
    /// The index of a message's table.
    pub(super) table: u32,
    /// The type inside a wrapper such as `Int32Value`.
    pub(super) wrapped: Option<Kind>,
    /// The fields of a message, sorted by number.
    pub(super) members: Vec<Member>,
}

impl Step {
    /// The name of its default, if it is an enum.
    pub(crate) fn default_symbol(&self) -> Option<String> {
        Some(self.kind.as_enum()?.default_value().name().to_owned())
    }
}

pub(super) struct Member {
    pub(super) number: u32,
    pub(super) shape: usize,
    /// Whether its absence means zero or empty, and not null.
    pub(super) has_default: bool,
    /// The number of the first field of its `oneof`, if that has several.
    pub(super) oneof: Option<u32>,
}

pub(crate) fn unfold(
    schema: &ProtobufSchema,
    message: &[u32],
    reading: usize,
    shapes: &mut Vec<Shape>,
) -> Result<Vec<Step>, InvalidSchema> {
    let root = schema.tables.at(message).nth(reading).ok_or_else(|| InvalidSchema(no_message(message).0))?;
    let mut unfolding =
        Unfolding { tables: &schema.tables, written: &schema.written, shapes, steps: Vec::new(), path: Vec::new() };
    unfolding.add(None, "", Kind::Message(root.descriptor.clone()), false)?;
    Ok(unfolding.steps)
}

struct Unfolding<'a> {
    tables: &'a Tables,
    written: &'a FileDescriptorProto,
    shapes: &'a mut Vec<Shape>,
    steps: Vec<Step>,
    /// The shapes around the current one.
    path: Vec<usize>,
}

impl Unfolding<'_> {
    fn add(&mut self, parent: Option<usize>, name: &str, kind: Kind, is_list: bool) -> Result<usize, InvalidSchema> {
        let index = shape::add(self.shapes, parent, name)?;
        let message = kind.as_message();
        let wrapped = message.and_then(wrapped);
        let repeats = self.enclosing(&kind).filter(|_| !is_list);
        let form = match form(wrapped.as_ref().unwrap_or(&kind)) {
            _ if is_list => Form::List,
            // A repeated field of the message takes two levels.
            Form::Record | Form::Envelope if self.path.len() + 2 > MAX_DEPTH || repeats.is_some() => Form::Json,
            form => form,
        };
        self.shapes[index].form = form;
        self.shapes[index].repeats = repeats;
        let table = message.map_or(0, |message| self.tables.index_of(message));
        self.steps.push(Step { kind: kind.clone(), table, wrapped, members: Vec::new() });
        self.path.push(index);
        if is_list {
            self.add(Some(index), "", kind, false)?;
        } else if let (Form::Record | Form::Envelope | Form::Map, Some(message)) = (form, message) {
            self.steps[index].members = self.add_members(index, message)?;
        }
        self.path.pop();
        Ok(index)
    }

    fn add_members(&mut self, parent: usize, message: &MessageDescriptor) -> Result<Vec<Member>, InvalidSchema> {
        let mut members = Vec::new();
        for field in message.fields() {
            let shape = self.add(Some(parent), field.name(), field.kind(), field.is_list())?;
            self.shapes[shape].aliases.push(field.json_name().to_owned());
            self.shapes[shape].number = Some(field.number());
            let single = if field.is_list() { self.shapes[shape].children[0] } else { shape };
            self.shapes[single].logical = connect::logical(&field, self.written);
            let oneof = field.containing_oneof().filter(|oneof| oneof.fields().len() > 1);
            let oneof = oneof.and_then(|oneof| oneof.fields().next()).map(|first| first.number());
            members.push(Member { number: field.number(), shape, has_default: !field.supports_presence(), oneof });
        }
        for field in message.extensions() {
            let shape = self.add(Some(parent), field.full_name(), field.kind(), field.is_list())?;
            members.push(Member { number: field.number(), shape, has_default: false, oneof: None });
        }
        members.sort_by_key(|member| member.number);
        Ok(members)
    }

    fn enclosing(&self, kind: &Kind) -> Option<usize> {
        self.path
            .iter()
            .copied()
            .find(|outer| self.shapes[*outer].form == Form::Record && self.steps[*outer].kind == *kind)
    }
}

fn form(kind: &Kind) -> Form {
    match kind {
        Kind::Bool => Form::Boolean,
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Form::Int,
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 | Kind::Uint32 | Kind::Fixed32 => Form::Long,
        Kind::Uint64 | Kind::Fixed64 => Form::Decimal { precision: 20, scale: 0 },
        Kind::Float => Form::Float,
        Kind::Double => Form::Double,
        Kind::String | Kind::Enum(_) => Form::String,
        Kind::Bytes => Form::Bytes,
        Kind::Message(message) if is_entry(message) => Form::Map,
        Kind::Message(message) => match well_known(message) {
            Some("Timestamp") => Form::Timestamp,
            Some("Duration") => Form::Decimal { precision: 21, scale: 9 },
            Some("Struct" | "Value" | "ListValue") => Form::Json,
            Some("Any") => Form::Envelope,
            _ => Form::Record,
        },
    }
}

/// The option `map_entry` alone is not trusted: a schema can set it on any message.
fn is_entry(message: &MessageDescriptor) -> bool {
    let kind = |number| message.get_field(number).filter(|field| !field.is_list()).map(|field| field.kind());
    message.is_map_entry()
        && message.fields().len() + message.extensions().len() == 2
        && kind(1).is_some_and(|key| !matches!(key, Kind::Message(_) | Kind::Enum(_)))
        && kind(2).is_some_and(|value| !value.as_message().is_some_and(MessageDescriptor::is_map_entry))
}

fn wrapped(message: &MessageDescriptor) -> Option<Kind> {
    Some(match well_known(message)? {
        "BoolValue" => Kind::Bool,
        "Int32Value" => Kind::Int32,
        "Int64Value" => Kind::Int64,
        "UInt32Value" => Kind::Uint32,
        "UInt64Value" => Kind::Uint64,
        "FloatValue" => Kind::Float,
        "DoubleValue" => Kind::Double,
        "StringValue" => Kind::String,
        "BytesValue" => Kind::Bytes,
        _ => return None,
    })
}

fn well_known(message: &MessageDescriptor) -> Option<&str> {
    message.full_name().strip_prefix("google.protobuf.")
}
