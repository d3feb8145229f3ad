//! Whether a reader can read a writer's messages. Messages are matched by name, and fields by number.
//!
//! All messages of the writer's own file are compared, and those of its imports that a shared field leads to. Such a
//! message may move to another package, as from `geo.v1` to `geo.v2`.
//! `bytes` and `string` count as one type, as in other registries, although only UTF-8 can be read as a string.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::{FileDescriptor, Kind, MessageDescriptor, Syntax};

use super::tree;
use crate::limits::MAX_INCOMPATIBILITIES;
use crate::terms::Incompatibility;

/// The most fields that are compared in messages that have moved. Many packages can have a message of one name, and any two
/// of those can meet.
const MAX_MOVED_FIELDS: usize = 500_000;

/// The rules that `reader` breaks.
pub(super) fn compare(reader: &FileDescriptor, writer: &FileDescriptor) -> Vec<Incompatibility> {
    let mut comparison = Comparison::default();
    let (read, written) = (reader.package_name(), writer.package_name());
    if read != written {
        let description = format!("the reader's package is {read:?}, and the writer's {written:?}: keep the package");
        comparison.report("PACKAGE_CHANGED", "package", &description);
        return comparison.found;
    }
    for written in writer.parent_pool().all_messages().filter(|it| it.parent_file() == *writer && !it.is_map_entry()) {
        match reader.parent_pool().get_message_by_name(written.full_name()).filter(|it| it.parent_file() == *reader) {
            Some(read) => comparison.enqueue(&read, &written),
            None => {
                let description = "the reader lacks this message of the writer: keep it";
                comparison.report("MESSAGE_REMOVED", written.full_name(), description);
            }
        }
    }
    while let Some((read, written)) = comparison.waiting.pop_front() {
        let (read, written) = (fields_of(&read), fields_of(&written));
        comparison.fields(&read, &written);
        comparison.oneofs(&read, &written);
    }
    comparison.found
}

/// A field or an extension.
struct Field {
    path: String,
    kind: Kind,
    /// The label, if the text has one.
    label: Option<Label>,
    packed: bool,
    group: bool,
    oneof: Option<String>,
}

type Fields = BTreeMap<i32, Field>;

fn fields_of(message: &MessageDescriptor) -> Fields {
    let field = |declared: &FieldDescriptorProto, kind, packed, group, file: FileDescriptor| {
        let oneof =
            tree::oneof_of(declared).map(|index| message.descriptor_proto().oneof_decl[index].name().to_owned());
        let says_optional = declared.proto3_optional() || (file.syntax() == Syntax::Proto2 && oneof.is_none());
        let label = Some(declared.label()).filter(|it| *it != Label::Optional || says_optional);
        let path = tree::join(message.full_name(), declared.name());
        (declared.number(), Field { path, kind, label, packed, group, oneof })
    };
    let own = message
        .fields()
        .map(|it| field(it.field_descriptor_proto(), it.kind(), it.is_packed(), it.is_group(), it.parent_file()));
    let added = message
        .extensions()
        .map(|it| field(it.field_descriptor_proto(), it.kind(), it.is_packed(), it.is_group(), it.parent_file()));
    own.chain(added).collect()
}

impl Field {
    fn is_required(&self) -> bool {
        self.label == Some(Label::Required)
    }

    /// The types of key and value, if the field is a map.
    fn map(&self) -> Option<[Kind; 2]> {
        let entry = self.kind.as_message().filter(|it| it.is_map_entry() && self.label == Some(Label::Repeated))?;
        Some([entry.map_entry_key_field().kind(), entry.map_entry_value_field().kind()])
    }

    fn declaration(&self) -> String {
        let label = match self.label {
            Some(Label::Optional) => "optional ",
            Some(Label::Required) => "required ",
            Some(Label::Repeated) => "repeated ",
            None => "",
        };
        match self.map() {
            Some([key, value]) => format!("map<{key:?}, {value:?}>"),
            None => format!("{label}{}{:?}", if self.group { "group " } else { "" }, self.kind),
        }
    }
}

#[derive(Default)]
struct Comparison {
    /// Pairs of a reader's and a writer's message. A chain of messages can be too long for recursion.
    waiting: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    seen: HashSet<(String, String)>,
    moved_fields: usize,
    found: Vec<Incompatibility>,
}

impl Comparison {
    fn fields(&mut self, reader: &Fields, writer: &Fields) {
        for (number, read) in reader {
            if read.is_required() && !writer.get(number).is_some_and(Field::is_required) {
                let description =
                    format!("the reader requires field {number}, and the writer does not: make it optional");
                self.report("REQUIRED_FIELD_ADDED", &read.path, &description);
            }
        }
        for (number, written) in writer {
            if written.is_required() && !reader.get(number).is_some_and(Field::is_required) {
                let description =
                    format!("the writer requires field {number}, and the reader does not: keep it required");
                self.report("REQUIRED_FIELD_REMOVED", &written.path, &description);
            }
            let Some(read) = reader.get(number) else { continue };
            if let Some(rule) = self.change_of_field(read, written) {
                let description = format!(
                    "field {number} is {} for the reader, and {} for the writer: give the changed field a new number",
                    read.declaration(),
                    written.declaration()
                );
                self.report(rule, &read.path, &description);
            }
        }
    }

    fn change_of_field(&mut self, read: &Field, written: &Field) -> Option<&'static str> {
        match (read.map(), written.map()) {
            (Some(read), Some(written)) => read.iter().zip(&written).find_map(|(a, b)| self.change_of_type(a, b)),
            (None, None) if read.group == written.group => self
                .change_of_type(&read.kind, &written.kind)
                .or(changes_numeric_label(read, written).then_some("FIELD_NUMERIC_LABEL_CHANGED")),
            _ => Some("FIELD_KIND_CHANGED"),
        }
    }

    fn change_of_type(&mut self, read: &Kind, written: &Kind) -> Option<&'static str> {
        match (read.as_message(), written.as_message()) {
            (Some(read), Some(written)) if self.is_same_message(read, written) => {
                self.enqueue(read, written);
                None
            }
            (Some(_), Some(_)) => Some("FIELD_NAMED_TYPE_CHANGED"),
            (None, None) => (class_of(read) != class_of(written)).then_some("FIELD_SCALAR_KIND_CHANGED"),
            _ => Some("FIELD_KIND_CHANGED"),
        }
    }

    fn is_same_message(&self, read: &MessageDescriptor, written: &MessageDescriptor) -> bool {
        read.full_name() == written.full_name()
            || (name_in_package(read) == name_in_package(written) && self.moved_fields < MAX_MOVED_FIELDS)
    }

    fn oneofs(&mut self, reader: &Fields, writer: &Fields) {
        let [of_reader, of_writer] =
            [reader, writer].map(|fields| fields.values().filter_map(|it| it.oneof.as_ref()).collect::<HashSet<_>>());
        let mut last_origins = HashMap::new();
        for (number, written) in writer {
            let (from, to) = (written.oneof.as_ref(), reader.get(number).and_then(|it| it.oneof.as_ref()));
            if from == to {
                continue;
            }
            if let Some(from) = from.filter(|it| of_reader.contains(it)) {
                let description = format!("the reader's oneof {from} lacks the writer's field {number}: keep it there");
                self.report("ONEOF_FIELD_REMOVED", &written.path, &description);
            }
            let Some(to) = to else { continue };
            let rule = if of_writer.contains(to) {
                "FIELD_MOVED_TO_EXISTING_ONEOF"
            } else if last_origins.insert(to, from).is_some_and(|other| other.is_none() || other != from) {
                "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
            } else {
                continue;
            };
            let description = format!(
                "the writer can set field {number} together with another field of the reader's oneof {to}: leave it outside"
            );
            self.report(rule, &written.path, &description);
        }
    }

    fn enqueue(&mut self, read: &MessageDescriptor, written: &MessageDescriptor) {
        if self.seen.insert((read.full_name().to_owned(), written.full_name().to_owned())) {
            if read.full_name() != written.full_name() {
                self.moved_fields +=
                    [read, written].iter().map(|it| it.fields().len() + it.extensions().len()).sum::<usize>();
            }
            self.waiting.push_back((read.clone(), written.clone()));
        }
    }

    fn report(&mut self, rule: &'static str, path: &str, description: &str) {
        if self.found.len() < MAX_INCOMPATIBILITIES {
            self.found.push(Incompatibility { rule, path: path.to_owned(), description: description.to_owned() });
        }
    }
}

fn name_in_package(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

/// Whether a number changes between `repeated` and another label, or a packed list meets a reader of one number.
fn changes_numeric_label(read: &Field, written: &Field) -> bool {
    let numeric = !matches!(read.kind, Kind::String | Kind::Bytes | Kind::Message(_));
    let changed = (read.label == Some(Label::Repeated)) != (written.label == Some(Label::Repeated));
    numeric && changed && (written.packed || (read.label.is_some() && written.label.is_some()))
}

/// One type that stands for all with the same encoding.
fn class_of(kind: &Kind) -> &Kind {
    match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => &Kind::Int64,
        Kind::Sint32 => &Kind::Sint64,
        Kind::String => &Kind::Bytes,
        Kind::Sfixed32 => &Kind::Fixed32,
        Kind::Sfixed64 => &Kind::Fixed64,
        other => other,
    }
}
