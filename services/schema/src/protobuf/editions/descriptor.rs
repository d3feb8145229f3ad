//! Moves an edition's constructs between the fields of a real descriptor and their [places](super) in a written file.
//! Both directions work on a descriptor whose options are text.

use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, OneofOptions, UninterpretedOption};
use prost_reflect::{DynamicMessage, Value};

use super::{Edition, VISIBILITIES, VISIBILITY, find_visibility, is_since_2024, unsupported};

/// The `syntax` of a descriptor that has an edition.
pub(in crate::protobuf) const SYNTAX: &str = "editions";

/// The written file for a client's descriptor.
pub(in crate::protobuf) fn read(mut descriptor: DynamicMessage) -> Result<FileDescriptorProto, String> {
    let typed = |it: &DynamicMessage| it.transcode_to::<FileDescriptorProto>().map_err(|error| error.to_string());
    if descriptor.get_field_by_name("syntax").is_none_or(|it| it.as_str() != Some(SYNTAX)) {
        return typed(&descriptor);
    }
    let number = enum_number(&descriptor, "edition");
    let edition = Edition::ALL.into_iter().find(|it| *it as i32 == number);
    let edition = edition.ok_or_else(|| unsupported(&format!("with the number {number}")))?;
    edit_types(&mut descriptor, read_visibility);
    let mut file = FileDescriptorProto { syntax: Some(edition.year().to_owned()), ..typed(&descriptor)? };
    if let Some(Value::List(paths)) = descriptor.take_field_by_name("option_dependency") {
        for path in paths.iter().filter_map(Value::as_str) {
            file.weak_dependency.push(file.dependency.len() as i32);
            file.dependency.push(path.to_owned());
        }
    }
    Ok(file)
}

/// Fills the empty `descriptor` from a written file.
pub(in crate::protobuf) fn write(mut file: FileDescriptorProto, descriptor: &mut DynamicMessage) {
    let has_visibility = is_since_2024(&file);
    if has_visibility {
        let paths = take_option_imports(&mut file).into_iter().map(Value::String);
        descriptor.set_field_by_name("option_dependency", Value::List(paths.collect()));
    }
    if let Some(edition) = Edition::of(&file) {
        file.syntax = Some(SYNTAX.to_owned());
        descriptor.set_field_by_name("edition", Value::EnumNumber(edition as i32));
    }
    descriptor.transcode_from(&file).expect("the nesting of the file is limited");
    if has_visibility {
        edit_types(descriptor, write_visibility);
    }
}

/// Removes the paths of `import option` from a parsed file of edition 2024, and returns them.
pub(in crate::protobuf) fn take_option_imports(file: &mut FileDescriptorProto) -> Vec<String> {
    let public = std::mem::take(&mut file.public_dependency);
    let for_options = std::mem::take(&mut file.weak_dependency);
    let mut taken = Vec::new();
    // The parser lists the indexes in rising order.
    for (index, path) in (0..).zip(std::mem::take(&mut file.dependency)) {
        if for_options.binary_search(&index).is_ok() {
            taken.push(path);
            continue;
        }
        if public.binary_search(&index).is_ok() {
            file.public_dependency.push(file.dependency.len() as i32);
        }
        file.dependency.push(path);
    }
    taken
}

fn read_visibility(declaration: &mut DynamicMessage) -> Option<()> {
    let number = enum_number(declaration, VISIBILITY);
    let (keyword, _) = VISIBILITIES.into_iter().find(|(_, known)| *known == number)?;
    let name = vec![NamePart { name_part: VISIBILITY.to_owned(), is_extension: false }];
    let option = UninterpretedOption { name, aggregate_value: Some(keyword.to_owned()), ..Default::default() };
    let options = declaration.get_field_by_name_mut("options")?.as_message_mut()?;
    options.transcode_from(&OneofOptions { uninterpreted_option: vec![option] }).ok()
}

fn write_visibility(declaration: &mut DynamicMessage) -> Option<()> {
    let options: OneofOptions = declaration.get_field_by_name("options")?.as_message()?.transcode_to().ok()?;
    let option = &options.uninterpreted_option[find_visibility(&options.uninterpreted_option)?];
    let (_, number) = VISIBILITIES.into_iter().find(|(keyword, _)| *keyword == option.aggregate_value())?;
    declaration.set_field_by_name(VISIBILITY, Value::EnumNumber(number));
    if options.uninterpreted_option.len() == 1 {
        declaration.clear_field_by_name("options");
    }
    Some(())
}

fn enum_number(message: &DynamicMessage, field: &str) -> i32 {
    message.get_field_by_name(field).and_then(|it| it.as_enum_number()).unwrap_or_default()
}

/// Lets `change` edit each message and each enum below `parent`. It returns `None` for those that it leaves as they are.
fn edit_types(parent: &mut DynamicMessage, change: fn(&mut DynamicMessage) -> Option<()>) {
    for (field, value) in parent.fields_mut() {
        let ("message_type" | "nested_type" | "enum_type", Value::List(items)) = (field.name(), value) else {
            continue;
        };
        for declaration in items.iter_mut().filter_map(Value::as_message_mut) {
            change(declaration);
            edit_types(declaration, change);
        }
    }
}
