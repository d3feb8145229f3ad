//! Removes differences of spelling from a file. Messages keep their order, because records name them by index.

use std::collections::{BTreeSet, HashSet};

use prost_reflect::FileDescriptor;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{FieldDescriptorProto, FileDescriptorProto};

use super::editions::{Edition, features};
use super::options::Options;
use super::{literal, tree};

/// `written` with the full names of all types.
pub(super) fn resolved(written: &FileDescriptorProto, linked: &FileDescriptor) -> FileDescriptorProto {
    let pool = linked.parent_pool();
    let has_groups = Edition::of(written).is_none();
    let (mut file, linked) = (written.clone(), linked.file_descriptor_proto());
    let in_messages = tree::messages(linked).flat_map(|(_, it)| it.field.iter().chain(&it.extension));
    let mut fields = linked.extension.iter().chain(in_messages);
    tree::edit_fields(&mut file, |field| {
        if let Some(linked) = fields.next() {
            field.set_type(match linked.r#type() {
                // In an edition, only the features tell a delimited message from another.
                Type::Group if !has_groups && pool.get_enum_by_name(linked.type_name()).is_some() => Type::Enum,
                Type::Group if !has_groups => Type::Message,
                other => other,
            });
            field.type_name.clone_from(&linked.type_name);
            field.extendee.clone_from(&linked.extendee);
        }
    });
    let methods = file.service.iter_mut().flat_map(|it| &mut it.method);
    for (method, linked) in methods.zip(linked.service.iter().flat_map(|it| &it.method)) {
        method.input_type.clone_from(&linked.input_type);
        method.output_type.clone_from(&linked.output_type);
    }
    file
}

/// `written` with full names, and with its imports, fields, values, ranges and options sorted.
pub(super) fn normalized(written: &FileDescriptorProto, linked: &FileDescriptor) -> FileDescriptorProto {
    let mut file = resolved(written, linked);
    drop_implied(&mut file);
    sort_imports(&mut file);
    sort_fields(&mut file.extension);
    tree::edit_messages(&mut file, |_, message| {
        sort_fields(&mut message.field);
        sort_fields(&mut message.extension);
        message.extension_range.sort_by_key(|it| it.start);
        message.reserved_range.sort_by_key(|it| it.start);
        message.reserved_name.sort_unstable();
    });
    tree::edit_enums(&mut file, |_, declaration| {
        // The first value is the default, so it keeps its place.
        declaration.value.get_mut(1..).unwrap_or_default().sort_by_key(|it| it.number);
        declaration.reserved_range.sort_by_key(|it| it.start);
        declaration.reserved_name.sort_unstable();
    });
    let options = Options::new(Some(linked.parent_pool()));
    tree::edit_options(&mut file, |kind, scope, written| {
        options.respell(kind, scope, written);
        written.sort_by_cached_key(literal::name);
    });
    file
}

/// The normalized file, whatever the places of its maps among the nested messages are.
/// Other registries and Go's serializer print all fields first, and a look-up must find their texts.
/// It also lacks the features that a client's descriptor cannot have.
pub(super) fn identity(written: &FileDescriptorProto, linked: &FileDescriptor) -> FileDescriptorProto {
    let mut file = normalized(written, linked);
    tree::edit_messages(&mut file, |_, message| message.nested_type.sort_by_key(|it| !tree::is_entry(it)));
    if Edition::of(&file).is_some() {
        tree::edit_options(&mut file, |_, _, options| options.retain(|it| !features::is_source_only(it)));
    }
    file
}

/// Removes what a compiler adds to a text: the usual JSON names, and the entries of maps as messages of their own.
pub(super) fn drop_implied(file: &mut FileDescriptorProto) {
    tree::edit_fields(file, |field| {
        if field.json_name() == tree::camel_case(field.name()) {
            field.json_name = None;
        }
    });
    let has_features = Edition::of(file).is_some();
    tree::edit_messages(file, |_, message| {
        if has_features && tree::is_entry(message) {
            // These are copies of the map's own features.
            for field in &mut message.field {
                field.options.take_if(|it| it.uninterpreted_option.iter().all(features::is_feature));
            }
        }
        if tree::is_entry(message) && message.field.iter().all(|it| it.options.is_none()) {
            message.options.get_or_insert_default().map_entry = Some(true);
        }
    });
}

fn sort_fields(fields: &mut [FieldDescriptorProto]) {
    // A group is also a message, and the printer cannot restore the order of messages inside a oneof.
    let key = |it: &FieldDescriptorProto| {
        (
            it.extendee.clone(),
            if it.r#type() == Type::Group && it.oneof_index.is_some() { i32::MAX } else { it.number() },
        )
    };
    fields.sort_by_cached_key(key);
}

fn sort_imports(file: &mut FileDescriptorProto) {
    let sorted: BTreeSet<_> = file.dependency.iter().cloned().collect();
    for indexes in [&mut file.public_dependency, &mut file.weak_dependency] {
        let paths: HashSet<_> = indexes.iter().map(|index| &file.dependency[*index as usize]).collect();
        *indexes = (0..).zip(&sorted).filter(|(_, path)| paths.contains(path)).map(|(index, _)| index).collect();
    }
    file.dependency = sorted.into_iter().collect();
}
