//! Converts options between text and the binary form of descriptors. Clients find the fields to encrypt by their options.
//!
//! An option that no file declares has no number: it stays in texts and is missing in descriptors. Confluent's options
//! count as declared even without their import, as Kafka Connect writes them so.

use std::cell::{Cell, OnceCell};
use std::sync::LazyLock;

use prost_reflect::prost::Message;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, OneofOptions, UninterpretedOption};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value};

use super::editions::declarations::LANGUAGE_FILES;
use super::editions::descriptor;
use super::editions::features::FEATURES;
use super::limits::{MAX_ITEMS, MAX_OPTION_DEPTH};
use super::literal::{bracket, float, quote};
use super::{builtin, link, tokens, tree};
use crate::limits::MAX_SCHEMA_BYTES;

/// The declarations of the standard options and of Confluent's.
static STANDARD: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let paths = LANGUAGE_FILES.iter().map(|(path, _)| *path).chain([builtin::META]);
    let file = FileDescriptorProto { dependency: paths.map(str::to_owned).collect(), ..Default::default() };
    link::link(&file, &[]).ok().and_then(|it| without_maps(it.parent_pool())).expect("the built-in files are valid")
});

/// Converts the options of one file.
pub(super) struct Options<'a> {
    schema: Option<&'a DescriptorPool>,
    declarations: OnceCell<DescriptorPool>,
    /// The text that may still be made. One byte of a descriptor can stand for a long name.
    left_bytes: Cell<usize>,
    left_values: Cell<usize>,
}

impl<'a> Options<'a> {
    /// Knows the standard options, Confluent's, and those that `schema` declares.
    pub(super) fn new(schema: Option<&'a DescriptorPool>) -> Self {
        Self {
            schema,
            declarations: OnceCell::new(),
            left_bytes: Cell::new(MAX_SCHEMA_BYTES),
            left_values: Cell::new(MAX_ITEMS),
        }
    }

    /// Reads a descriptor, and turns its options into text.
    pub(super) fn decode_file(&self, bytes: &[u8]) -> Result<FileDescriptorProto, String> {
        const UNREADABLE: &str = "the options of the descriptor are damaged, too large or nested too deeply";
        let mut file = DynamicMessage::decode(self.message("FileDescriptorProto"), bytes).map_err(|_| UNREADABLE)?;
        let mut complete = true;
        edit_options(&mut file, "", &mut |_, options| {
            let written = self.spell(options);
            complete &= written.is_some();
            // Each kind of options holds the written ones under the same number, and `OneofOptions` holds nothing else.
            let holder = OneofOptions { uninterpreted_option: written.unwrap_or_default() };
            options.clear();
            complete &= options.transcode_from(&holder).is_ok();
        });
        if complete { descriptor::read(file) } else { Err(UNREADABLE.to_owned()) }
    }

    /// Encodes a descriptor, with its options in binary form.
    pub(super) fn encode_file(&self, file: FileDescriptorProto) -> Vec<u8> {
        let mut dynamic = DynamicMessage::new(self.message("FileDescriptorProto"));
        descriptor::write(file, &mut dynamic);
        edit_options(&mut dynamic, "", &mut |scope, options| {
            let Some(Value::List(written)) = options.take_field_by_name("uninterpreted_option") else { return };
            for option in written.iter().filter_map(|it| it.as_message()?.transcode_to().ok()) {
                self.set(options, scope, &option);
            }
        });
        dynamic.encode_to_vec()
    }

    /// Gives the declared options among `written` the one spelling that they have when they come from a descriptor.
    pub(super) fn respell(&self, kind: &str, scope: &str, written: &mut Vec<UninterpretedOption>) {
        let mut options = DynamicMessage::new(self.message(kind));
        let undeclared: Vec<_> =
            written.iter().filter(|it| self.set(&mut options, scope, it).is_none()).cloned().collect();
        if let Some(declared) = self.spell(&options) {
            *written = [declared, undeclared].concat();
        }
    }

    /// Options of a `kind` such as `FieldOptions` that hold only `option`; `None` unless it is declared and its value fits.
    pub(super) fn parse(&self, kind: &str, option: &UninterpretedOption) -> Option<DynamicMessage> {
        let mut options = DynamicMessage::new(self.message(kind));
        self.set(&mut options, "", option).map(|()| options)
    }

    fn pool(&self) -> &DescriptorPool {
        self.declarations.get_or_init(|| {
            let extensible = self.schema.filter(|it| it.get_file_by_name(builtin::DESCRIPTOR).is_some());
            extensible.and_then(without_maps).map_or_else(|| STANDARD.clone(), |own| with_meta(&own).unwrap_or(own))
        })
    }

    /// A message of `descriptor.proto`.
    pub(super) fn message(&self, name: &str) -> MessageDescriptor {
        self.pool().get_message_by_name(&format!("google.protobuf.{name}")).expect("descriptor.proto is built in")
    }

    /// Merges `option` into `options`, if it is declared and its value fits.
    fn set(&self, options: &mut DynamicMessage, scope: &str, option: &UninterpretedOption) -> Option<()> {
        let names = option.name.iter().map(|part| {
            if part.is_extension { self.extension(scope, &part.name_part) } else { Some(part.name_part.clone()) }
        });
        let names = names.collect::<Option<Vec<_>>>()?;
        let text = format!("{}: {}{}", names.join(" {"), option.aggregate_value(), "}".repeat(names.len() - 1));
        options
            .transcode_from(&DynamicMessage::parse_text_format(options.descriptor(), &tokens::to_ascii(&text)).ok()?)
            .ok()
    }

    /// The extension that `name` means in `scope`, as the text format writes it.
    fn extension(&self, scope: &str, name: &str) -> Option<String> {
        let outer = scope.rmatch_indices('.').map(|(end, _)| &scope[..end]);
        let mut scopes = [scope].into_iter().chain(outer).chain([""]);
        let extension = scopes.find_map(|scope| self.pool().get_extension_by_name(&tree::join(scope, name)))?;
        Some(format!("[{}]", extension.full_name()))
    }

    /// The text of `options`; `None` if it exceeds a limit.
    fn spell(&self, options: &DynamicMessage) -> Option<Vec<UninterpretedOption>> {
        let mut written = Vec::new();
        let mut add = |name: Vec<NamePart>, kind: &Kind, value: &Value| {
            for item in value.as_list().unwrap_or(std::slice::from_ref(value)) {
                self.spend(&name.last()?.name_part)?;
                let aggregate_value = Some(self.value(kind, item, 0)?);
                written.push(UninterpretedOption { name: name.clone(), aggregate_value, ..Default::default() });
            }
            Some(())
        };
        for (name, kind, value) in members(options) {
            match value {
                // Each feature is an option of its own, as users write them.
                Value::Message(features) if !name.is_extension && name.name_part == FEATURES => members(features)
                    .try_for_each(|(feature, kind, value)| add(vec![name.clone(), feature], &kind, value))?,
                _ => add(vec![name], &kind, value)?,
            }
        }
        Some(written)
    }

    fn value(&self, kind: &Kind, value: &Value, depth: usize) -> Option<String> {
        self.left_values.set(self.left_values.get().checked_sub(1)?);
        let text = match value {
            Value::Message(message) if depth < MAX_OPTION_DEPTH => {
                let members = members(message).map(|(NamePart { name_part: name, is_extension }, kind, value)| {
                    self.spend(&name)?;
                    let value = self.value(&kind, value, depth + 1)?;
                    Some(if is_extension { format!("[{name}]: {value}") } else { format!("{name}: {value}") })
                });
                return Some(bracket('{', &members.collect::<Option<Vec<_>>>()?, '}'));
            }
            Value::List(items) if depth < MAX_OPTION_DEPTH => {
                let mut items = items.iter().map(|it| self.value(kind, it, depth + 1)).collect::<Option<Vec<_>>>()?;
                if kind.as_message().and_then(|it| it.descriptor_proto().options.as_ref()?.map_entry).is_some() {
                    items.sort_unstable();
                }
                return Some(bracket('[', &items, ']'));
            }
            Value::Message(_) | Value::List(_) | Value::Map(_) => return None,
            Value::Bool(it) => it.to_string(),
            Value::I32(it) => it.to_string(),
            Value::I64(it) => it.to_string(),
            Value::U32(it) => it.to_string(),
            Value::U64(it) => it.to_string(),
            Value::F32(it) => float(it),
            Value::F64(it) => float(it),
            Value::String(it) => quote(it.as_bytes()),
            Value::Bytes(it) => quote(it),
            Value::EnumNumber(number) => {
                kind.as_enum()?.get_value(*number).map_or(number.to_string(), |it| it.name().to_owned())
            }
        };
        self.spend(&text).map(|()| text)
    }

    fn spend(&self, text: &str) -> Option<()> {
        self.left_bytes.set(self.left_bytes.get().checked_sub(text.len())?);
        Some(())
    }
}

/// The fields and extensions that `message` has a value for.
fn members(message: &DynamicMessage) -> impl Iterator<Item = (NamePart, Kind, &Value)> {
    let part = |name: &str, is_extension| NamePart { name_part: name.to_owned(), is_extension };
    let fields = message.fields().map(move |(field, value)| match field.kind() {
        Kind::Message(group)
            if field.is_group() && group.name().eq_ignore_ascii_case(link::written_name(field.name())) =>
        {
            (part(group.name(), false), field.kind(), value)
        }
        kind => (part(link::written_name(field.name()), false), kind, value),
    });
    fields.chain(message.extensions().map(move |(it, value)| (part(it.full_name(), true), it.kind(), value)))
}

/// Lets `change` edit all options in a descriptor. The typed descriptors of [`tree`] cannot hold custom options.
fn edit_options(declaration: &mut DynamicMessage, scope: &str, change: &mut dyn FnMut(&str, &mut DynamicMessage)) {
    let name = declaration.get_field_by_name("package").or_else(|| declaration.get_field_by_name("name"));
    let scope = tree::join(scope, name.as_deref().and_then(Value::as_str).unwrap_or_default());
    for (field, value) in declaration.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => change(&scope, options),
            Value::List(items) => {
                items.iter_mut().filter_map(Value::as_message_mut).for_each(|it| edit_options(it, &scope, change));
            }
            _ => {}
        }
    }
}

/// A copy of `pool` whose maps are lists of entries with `map_entry = false`. A map would be encoded in a random order.
fn without_maps(pool: &DescriptorPool) -> Option<DescriptorPool> {
    let mut copy = DescriptorPool::new();
    for mut file in pool.file_descriptor_protos().cloned() {
        tree::edit_messages(&mut file, |_, message| {
            if tree::is_entry(message) {
                message.options.get_or_insert_default().map_entry = Some(false);
            }
        });
        copy.add_file_descriptor_proto(file).ok()?;
    }
    Some(copy)
}

/// A copy of `pool` with Confluent's options; `None` if their names or numbers are taken.
fn with_meta(pool: &DescriptorPool) -> Option<DescriptorPool> {
    let mut copy = pool.clone();
    copy.add_file_descriptor_proto(STANDARD.get_file_by_name(builtin::META)?.file_descriptor_proto().clone()).ok()?;
    link::check_extensions(&copy).ok().map(|()| copy)
}
