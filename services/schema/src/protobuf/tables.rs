//! The messages of a schema, prepared so that a payload is checked without a look-up by name or a shared counter.

use std::collections::HashMap;

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::{Cardinality, FileDescriptor, Kind, MessageDescriptor};

use super::editions::features;

/// The tables of a file and of its imports.
#[derive(Debug)]
pub(super) struct Tables {
    all: Vec<Table>,
    /// The file's own outermost messages.
    top: Vec<usize>,
    by_name: HashMap<String, usize>,
}

/// One message.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) descriptor: MessageDescriptor,
    /// The numbers of the required fields.
    pub(super) required: Vec<u32>,
    /// The fields with low numbers, each at the index of its number.
    low: Vec<Option<Field>>,
    /// The other fields, sorted by number.
    high: Vec<(u32, Field)>,
    nested: Vec<usize>,
    /// `nested` without the entries of maps.
    declared: Vec<usize>,
    is_entry: bool,
}

/// One field or extension.
#[derive(Clone, Copy, Debug)]
pub(super) struct Field {
    pub(super) content: Content,
    pub(super) repeated: bool,
    /// Its index in [`Table::required`].
    pub(super) required: Option<u16>,
}

/// The encoding of a field's values. A message or a group has the index of its table.
#[derive(Clone, Copy, Debug)]
pub(super) enum Content {
    Varint,
    Fixed32,
    Fixed64,
    Bytes,
    String,
    /// A string of an edition with `utf8_validation = NONE`.
    UnverifiedString,
    Message(u32),
    Group(u32),
}

impl Tables {
    pub(super) fn new(file: &FileDescriptor) -> Self {
        let messages = || file.parent_pool().all_messages();
        let by_name: HashMap<_, _> = messages().map(|it| it.full_name().to_owned()).zip(0..).collect();
        let top = file.messages().map(|it| by_name[it.full_name()]).collect();
        Self { all: messages().map(|it| Table::new(it, &by_name)).collect(), top, by_name }
    }

    /// The table that a [`Content`] refers to.
    pub(super) fn get(&self, index: u32) -> &Table {
        &self.all[index as usize]
    }

    pub(super) fn index_of(&self, message: &MessageDescriptor) -> u32 {
        self.by_name[message.full_name()] as u32
    }

    pub(super) fn named(&self, full_name: &str) -> Option<&Table> {
        self.by_name.get(full_name).map(|index| &self.all[*index])
    }

    /// The messages that the indexes in a record can mean. Python and Go count the entries of maps among the nested
    /// messages, as descriptors do, and that reading comes first. JavaScript does not, nor does Java in a text with `map<K, V>`.
    pub(super) fn at(&self, path: &[u32]) -> impl Iterator<Item = &Table> {
        let follow = |children: fn(&Table) -> &[usize]| {
            let (first, rest) = path.split_first()?;
            let top = *self.top.get(*first as usize)?;
            rest.iter().try_fold(top, |parent, index| children(&self.all[parent]).get(*index as usize).copied())
        };
        let (with_entries, without) = (follow(|it| &it.nested), follow(|it| &it.declared));
        let readings = with_entries.into_iter().chain(without.filter(|_| without != with_entries));
        readings.map(|index| &self.all[index]).filter(|it| !it.is_entry)
    }
}

impl Table {
    fn new(message: MessageDescriptor, by_name: &HashMap<String, usize>) -> Self {
        let index = |message: MessageDescriptor| by_name[message.full_name()];
        let content = |kind, is_group, declared: &FieldDescriptorProto| match kind {
            Kind::Float | Kind::Fixed32 | Kind::Sfixed32 => Content::Fixed32,
            Kind::Double | Kind::Fixed64 | Kind::Sfixed64 => Content::Fixed64,
            Kind::Bytes => Content::Bytes,
            Kind::String if features::verifies_utf8(declared) => Content::String,
            Kind::String => Content::UnverifiedString,
            Kind::Message(group) if is_group => Content::Group(index(group) as u32),
            Kind::Message(message) => Content::Message(index(message) as u32),
            _ => Content::Varint,
        };
        let fields = message
            .fields()
            .map(|it| (it.number(), content(it.kind(), it.is_group(), it.field_descriptor_proto()), it.cardinality()));
        let extensions = message
            .extensions()
            .map(|it| (it.number(), content(it.kind(), it.is_group(), it.field_descriptor_proto()), it.cardinality()));
        // The spare room is for the gaps that removed fields leave.
        let (mut low, mut high, mut required) = (vec![None; 2 * fields.len() + 1], Vec::new(), Vec::new());
        for (number, content, cardinality) in fields.chain(extensions) {
            let mut field = Field { content, repeated: cardinality == Cardinality::Repeated, required: None };
            if cardinality == Cardinality::Required {
                field.required = Some(required.len() as u16);
                required.push(number);
            }
            match low.get_mut(number as usize) {
                Some(slot) => *slot = Some(field),
                None => high.push((number, field)),
            }
        }
        high.sort_by_key(|(number, _)| *number);
        let nested = message.child_messages().map(index).collect();
        let declared = message.child_messages().filter(|it| !it.is_map_entry()).map(index).collect();
        Self { is_entry: message.is_map_entry(), descriptor: message, required, low, high, nested, declared }
    }

    #[inline]
    pub(super) fn field(&self, number: u32) -> Option<&Field> {
        match self.low.get(number as usize) {
            Some(slot) => slot.as_ref(),
            None => self.high.binary_search_by_key(&number, |(number, _)| *number).ok().map(|at| &self.high[at].1),
        }
    }
}
