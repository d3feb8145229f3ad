//! Gives the features of an edition their meaning, by turning a file into a descriptor of proto3 that behaves alike.
//!
//! | feature | default | other values | in the descriptor |
//! |---|---|---|---|
//! | `field_presence` | `EXPLICIT` | `IMPLICIT`, `LEGACY_REQUIRED` | `proto3_optional`, the label |
//! | `repeated_field_encoding` | `PACKED` | `EXPANDED` | the option `packed` |
//! | `message_encoding` | `LENGTH_PREFIXED` | `DELIMITED` | the type of a group |
//! | `utf8_validation` | `VERIFY` | `NONE` | see [`verifies_utf8`] |
//! | `enum_type` | `OPEN` | `CLOSED` | any first value |
//!
//! Each is set for a whole file, or for one field or enum. No other feature affects payloads.

use std::collections::{HashMap, HashSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};
use prost_reflect::{DynamicMessage, Value};

use crate::protobuf::limits::{MAX_MEMBERS, at_most};
use crate::protobuf::literal;
use crate::protobuf::options::Options;
use crate::protobuf::tree::{self, options_of};

/// The name of the option that holds the features.
pub(in crate::protobuf) const FEATURES: &str = "features";
const PRESENCE: &str = "field_presence";
const ENUM_TYPE: &str = "enum_type";
/// The features that affect payloads, and the options that may have them besides those of a file.
const TARGETS: [(&str, &str); 5] = [
    (PRESENCE, "FieldOptions"),
    ("repeated_field_encoding", "FieldOptions"),
    ("message_encoding", "FieldOptions"),
    ("utf8_validation", "FieldOptions"),
    (ENUM_TYPE, "EnumOptions"),
];

/// The features that one declaration sets, as the names of their values.
struct Features(HashMap<&'static str, String>);

impl Features {
    /// Reads options of a `kind` such as `FieldOptions`.
    fn read(kind: &str, written: &[UninterpretedOption]) -> Result<Self, String> {
        let mut features = HashMap::new();
        // The features of a language, such as `features.(pb.go)`, affect only generated code.
        for option in written.iter().filter(|it| is_feature(it) && !it.name.iter().any(|part| part.is_extension)) {
            let unknown = || format!("the feature {} = {} is unknown", literal::name(option), option.aggregate_value());
            let mut options = Options::new(None).parse(kind, option).ok_or_else(unknown)?;
            let Some(Value::Message(set)) = options.take_field_by_name(FEATURES) else { continue };
            for (name, target) in TARGETS.into_iter().filter(|(name, _)| set.has_field_by_name(name)) {
                if ![target, "FileOptions"].contains(&kind) {
                    let target = target.trim_end_matches("Options").to_ascii_lowercase();
                    return Err(format!(
                        "features.{name} is in the wrong place: set it for the file or for one {target}"
                    ));
                }
                features.insert(name, value_name(&set, name).ok_or_else(unknown)?);
            }
        }
        Ok(Self(features))
    }

    /// Whether a feature has `value`, here or else in the `file`. No default is ever asked for.
    fn has(&self, file: &Self, name: &str, value: &str) -> bool {
        self.0.get(name).or_else(|| file.0.get(name)).is_some_and(|it| it == value)
    }
}

fn value_name(set: &DynamicMessage, feature: &str) -> Option<String> {
    let (field, value) = set.fields().find(|(field, _)| field.name() == feature)?;
    let number = value.as_enum_number().filter(|number| *number != 0)?;
    Some(field.kind().as_enum()?.get_value(number)?.name().to_owned())
}

/// Whether `option` sets features.
pub(in crate::protobuf) fn is_feature(option: &UninterpretedOption) -> bool {
    option.name.first().is_some_and(|it| !it.is_extension && it.name_part == FEATURES)
}

/// Whether `option` sets a feature that compilers leave out of the descriptors in generated code.
pub(in crate::protobuf) fn is_source_only(option: &UninterpretedOption) -> bool {
    is_feature(option)
        && option
            .name
            .get(1)
            .is_some_and(|it| matches!(&*it.name_part, "enforce_naming_style" | "default_symbol_visibility"))
}

/// Whether a linked field must hold UTF-8, if it is a string. The exception is marked with the option `lazy`, which the
/// libraries ignore, and which linking removes from what a user has written.
pub(in crate::protobuf) fn verifies_utf8(linked: &FieldDescriptorProto) -> bool {
    !linked.options.as_ref().is_some_and(|it| it.lazy())
}

/// Copies the features of each map to its key and its value, as compilers do.
pub(in crate::protobuf) fn copy_to_entries(file: &mut FileDescriptorProto) {
    tree::edit_messages(file, |_, message| {
        let mut by_type: HashMap<_, _> = message.field.iter().map(|it| (simple_type_name(it), it)).collect();
        for entry in message.nested_type.iter_mut().filter(|it| tree::is_entry(it)) {
            let Some(map) = by_type.remove(entry.name()) else { continue };
            for feature in options_of!(map).iter().filter(|it| is_feature(it)) {
                for field in &mut entry.field {
                    field.options.get_or_insert_default().uninterpreted_option.push(feature.clone());
                }
            }
        }
    });
}

fn simple_type_name(field: &FieldDescriptorProto) -> &str {
    field.type_name().rsplit('.').next().unwrap_or_default()
}

/// Turns the written file of an edition into proto3. It keeps the order of its messages and fields.
pub(in crate::protobuf) fn apply(file: &mut FileDescriptorProto) -> Result<(), String> {
    let mut outcome = Ok(());
    let mut note = |result: Result<(), String>| {
        if outcome.is_ok() {
            outcome = result;
        }
    };
    tree::edit_options(file, |kind, _, options| note(Features::read(kind, options).map(drop)));
    let of_file = Features::read("FileOptions", options_of!(file))?;
    if of_file.has(&of_file, PRESENCE, "LEGACY_REQUIRED") {
        return Err("features.field_presence = LEGACY_REQUIRED is set for the file: set it for each field".to_owned());
    }
    copy_to_entries(file);
    let package = file.package().to_owned();
    note(file.extension.iter_mut().try_for_each(|it| apply_to_field(&package, it, false, &of_file)));
    tree::edit_messages(file, |name, message| note(apply_to_message(name, message, &of_file)));
    tree::edit_enums(file, |scope, declaration| note(apply_to_enum(scope, declaration, &of_file)));
    file.syntax = Some("proto3".to_owned());
    outcome
}

fn apply_to_message(name: &str, message: &mut DescriptorProto, of_file: &Features) -> Result<(), String> {
    let is_entry = tree::is_entry(message);
    let entries: HashSet<_> = message.nested_type.iter().filter(|it| tree::is_entry(it)).map(|it| it.name()).collect();
    for field in message.field.iter_mut().chain(&mut message.extension) {
        let is_of_map = is_entry || entries.contains(simple_type_name(field));
        apply_to_field(name, field, is_of_map, of_file)?;
    }
    let required = message.field.iter().filter(|it| it.label() == Label::Required);
    at_most(MAX_MEMBERS, required.count(), name, "required fields")
}

fn apply_to_field(
    scope: &str,
    field: &mut FieldDescriptorProto,
    is_of_map: bool,
    of_file: &Features,
) -> Result<(), String> {
    let own = Features::read("FieldOptions", options_of!(field))?;
    let has = |name, value| own.has(of_file, name, value);
    let refuse = |reason| Err(format!("{} {reason}", tree::join(scope, field.name())));
    let can_choose_presence =
        field.label() != Label::Repeated && field.oneof_index.is_none() && field.extendee.is_none() && !is_of_map;
    if own.0.contains_key(PRESENCE) && !can_choose_presence {
        return refuse("is repeated, in a oneof or an extension: remove its features.field_presence");
    }
    if can_choose_presence && has(PRESENCE, "IMPLICIT") && field.default_value.is_some() {
        return refuse("has a default, but implicit presence: set features.field_presence = EXPLICIT");
    }
    if tree::flag(options_of!(field), "packed").is_some() {
        return refuse("has the option packed, which editions lack: use features.repeated_field_encoding");
    }

    if can_choose_presence && !has(PRESENCE, "IMPLICIT") {
        field.proto3_optional = Some(true);
    }
    if has(PRESENCE, "LEGACY_REQUIRED") {
        field.set_label(Label::Required);
    }
    // The type may turn out to be an enum, for which the linker ignores this.
    if has("message_encoding", "DELIMITED") && field.type_name.is_some() && !is_of_map {
        field.set_type(Type::Group);
    }
    let options = field.options.get_or_insert_default();
    options.packed = has("repeated_field_encoding", "EXPANDED").then_some(false);
    options.lazy = has("utf8_validation", "NONE").then_some(true);
    Ok(())
}

/// A closed enum may begin with any number, but the linker wants 0 first. The order of the values has no other effect,
/// since fields of a closed enum have presence.
fn apply_to_enum(scope: &str, declaration: &mut EnumDescriptorProto, of_file: &Features) -> Result<(), String> {
    if declaration.value.first().is_none_or(|it| it.number() == 0) {
        return Ok(());
    }
    if !Features::read("EnumOptions", options_of!(declaration))?.has(of_file, ENUM_TYPE, "CLOSED") {
        let name = tree::join(scope, declaration.name());
        return Err(format!(
            "the open enum {name} must begin with 0: add that value, or set features.enum_type = CLOSED"
        ));
    }
    let zero = match declaration.value.iter().position(|it| it.number() == 0) {
        Some(index) => declaration.value.remove(index),
        None => {
            EnumValueDescriptorProto { name: Some(format!("{}#0", declaration.name())), number: Some(0), options: None }
        }
    };
    declaration.value.insert(0, zero);
    Ok(())
}
