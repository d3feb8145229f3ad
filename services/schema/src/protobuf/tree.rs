//! Walks over the declarations of one file, and the facts about them that several rooms need.
//!
//! All options of a written file are `UninterpretedOption`s whose `aggregate_value` is the value as it is printed.
//! The one exception is the typed `map_entry`, which marks a message that is printed as `map<K, V>`.

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

/// The options of any declaration, as a slice.
macro_rules! options_of {
    ($declaration:expr) => {
        $declaration.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option[..])
    };
}
pub(super) use options_of;

/// The full name of `name` in `scope`.
pub(super) fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

/// `name` without underscores, and with a capital letter after each.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut joined = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        joined.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        joined.extend(letters);
    }
    joined
}

/// The value of the standard boolean option `name`.
pub(super) fn flag(options: &[UninterpretedOption], name: &str) -> Option<bool> {
    let option =
        options.iter().find(|it| matches!(&it.name[..], [part] if !part.is_extension && part.name_part == name));
    option?.aggregate_value().parse().ok()
}

/// Whether `message` is the entry of a map. Java's serializer spells such messages out, with `option map_entry = true`.
pub(super) fn is_entry(message: &DescriptorProto) -> bool {
    message
        .options
        .as_ref()
        .is_some_and(|it| it.map_entry() || flag(&it.uninterpreted_option, "map_entry") == Some(true))
}

/// The index of the oneof that `field` is written in. The oneof that stands for proto3's `optional` does not count.
pub(super) fn oneof_of(field: &FieldDescriptorProto) -> Option<usize> {
    field.oneof_index.filter(|_| !field.proto3_optional()).map(|index| index as usize)
}

/// All messages of `file` with their full names, parents first.
pub(super) fn messages(file: &FileDescriptorProto) -> impl Iterator<Item = (String, &DescriptorProto)> {
    let mut open = vec![(file.package().to_owned(), file.message_type.iter())];
    std::iter::from_fn(move || {
        loop {
            let (scope, siblings) = open.last_mut()?;
            if let Some(message) = siblings.next() {
                let name = join(scope, message.name());
                open.push((name.clone(), message.nested_type.iter()));
                return Some((name, message));
            }
            open.pop();
        }
    })
}

/// Lets `change` edit each message, in the order of [`messages`].
pub(super) fn edit_messages(file: &mut FileDescriptorProto, mut change: impl FnMut(&str, &mut DescriptorProto)) {
    fn descend(scope: &str, messages: &mut [DescriptorProto], change: &mut dyn FnMut(&str, &mut DescriptorProto)) {
        for message in messages {
            let name = join(scope, message.name());
            change(&name, message);
            descend(&name, &mut message.nested_type, change);
        }
    }
    descend(file.package.as_deref().unwrap_or_default(), &mut file.message_type, &mut change);
}

/// Lets `change` edit each field and each extension.
pub(super) fn edit_fields(file: &mut FileDescriptorProto, mut change: impl FnMut(&mut FieldDescriptorProto)) {
    file.extension.iter_mut().for_each(&mut change);
    edit_messages(file, |_, message| message.field.iter_mut().chain(&mut message.extension).for_each(&mut change));
}

/// Lets `change` edit each enum. It also gets the enum's scope.
pub(super) fn edit_enums(file: &mut FileDescriptorProto, mut change: impl FnMut(&str, &mut EnumDescriptorProto)) {
    file.enum_type.iter_mut().for_each(|it| change(file.package.as_deref().unwrap_or_default(), it));
    edit_messages(file, |name, message| message.enum_type.iter_mut().for_each(|it| change(name, it)));
}

/// Lets `change` edit each list of options. It also gets their kind, such as `FieldOptions`, and their scope.
pub(super) fn edit_options(
    file: &mut FileDescriptorProto,
    mut change: impl FnMut(&str, &str, &mut Vec<UninterpretedOption>),
) {
    macro_rules! edit {
        ($kind:literal, $scope:expr, $declarations:expr) => {
            for declaration in $declarations {
                if let Some(options) = declaration.options.as_mut().filter(|it| !it.uninterpreted_option.is_empty()) {
                    change($kind, $scope, &mut options.uninterpreted_option);
                }
            }
        };
    }
    let package = file.package().to_owned();
    edit!("FileOptions", &package, [&mut *file]);
    edit!("FieldOptions", &package, &mut file.extension);
    edit!("ServiceOptions", &package, &mut file.service);
    edit!("MethodOptions", &package, file.service.iter_mut().flat_map(|it| &mut it.method));
    edit_messages(file, |name, message| {
        edit!("FieldOptions", name, message.field.iter_mut().chain(&mut message.extension));
        edit!("OneofOptions", name, &mut message.oneof_decl);
        edit!("ExtensionRangeOptions", name, &mut message.extension_range);
        edit!("MessageOptions", name, [message]);
    });
    edit_enums(file, |scope, declaration| {
        edit!("EnumValueOptions", scope, &mut declaration.value);
        edit!("EnumOptions", scope, [declaration]);
    });
}
