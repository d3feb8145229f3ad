//! Prints a file in the layout that clients know from Confluent's registry: declarations of one kind together, an empty
//! line between kinds, and no comments.
//!
//! Records name a message by its index, and maps and groups declare messages too. Where the layout would change an index,
//! a declaration is printed earlier than its kind.

use std::collections::{HashMap, HashSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};

use super::editions::{self, Edition};
use super::literal::{self, bracket, indent, quote};
use super::tree::{self, options_of};

const MAX_FIELD_NUMBER: i32 = (1 << 29) - 1;

/// The text of a file that has passed [`super::check::file`].
pub(super) fn file(file: &FileDescriptorProto) -> String {
    let mut head = match Edition::of(file) {
        Some(edition) => format!("edition = \"{}\";\n", edition.year()),
        None => format!("syntax = \"proto{}\";\n", if file.syntax() == "proto3" { 3 } else { 2 }),
    };
    if !file.package().is_empty() {
        head += &format!("package {};\n", file.package());
    }
    let mut body = Body::new(file, file.package().to_owned(), &file.message_type);
    body.add(Section::Imports, imports(file));
    body.add(Section::Options, statements(options_of!(file)));
    body.add(Section::Services, file.service.iter().map(service).collect());
    head + &body.finish(&file.extension, &file.enum_type)
}

/// The kinds of declarations, in the order of the layout.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    Imports,
    Reserved,
    Options,
    Fields,
    Oneofs,
    Ranges,
    Types,
    Extends,
    Services,
}

#[derive(Clone)]
struct Item {
    section: Section,
    /// Set if the item declares a message. Such items are printed by rising rank.
    rank: Option<usize>,
    text: String,
}

/// The content of a file or a message.
struct Body<'a> {
    file: &'a FileDescriptorProto,
    scope: String,
    /// The messages that are not printed yet, with their ranks. Neighbouring map entries share a rank.
    messages: Vec<Option<(usize, &'a DescriptorProto)>>,
    indexes: HashMap<&'a str, usize>,
    items: Vec<Item>,
}

impl<'a> Body<'a> {
    fn new(file: &'a FileDescriptorProto, scope: String, nested: &'a [DescriptorProto]) -> Self {
        let runs = nested.chunk_by(|a, b| tree::is_entry(a) && tree::is_entry(b)).enumerate();
        let messages = runs.flat_map(|(rank, run)| run.iter().map(move |it| Some((rank, it)))).collect();
        Self { file, scope, messages, indexes: nested.iter().map(|it| it.name()).zip(0..).collect(), items: Vec::new() }
    }

    fn add(&mut self, section: Section, text: String) {
        self.items.push(Item { section, rank: None, text });
    }

    fn message(&self, head: &str, message: &DescriptorProto) -> String {
        let mut body = Body::new(self.file, tree::join(&self.scope, message.name()), &message.nested_type);
        let (visibility, options) = split_visibility(self.file, options_of!(message));
        let ranges =
            message.reserved_range.iter().map(|it| range(it.start(), it.end().saturating_sub(1), MAX_FIELD_NUMBER));
        body.add(Section::Reserved, reserved(self.file, ranges, &message.reserved_name));
        body.add(Section::Options, statements(&options));
        let mut oneofs = vec![Vec::new(); message.oneof_decl.len()];
        for field in &message.field {
            let item = body.field(field);
            tree::oneof_of(field).map_or(&mut body.items, |index| &mut oneofs[index]).push(item);
        }
        for index in message.field.iter().filter_map(tree::oneof_of) {
            let (oneof, fields) = (&message.oneof_decl[index], std::mem::take(&mut oneofs[index]));
            if !fields.is_empty() {
                body.add_block(Section::Oneofs, &format!("oneof {}", oneof.name()), options_of!(oneof), &fields);
            }
        }
        for it in &message.extension_range {
            let mut numbers = range(it.start(), it.end().saturating_sub(1), MAX_FIELD_NUMBER);
            let options = list(options_of!(it).iter().map(option));
            if !options.is_empty() && !numbers.contains("to") {
                // `protox` reads no options after a single number.
                numbers = format!("{numbers} to {numbers}");
            }
            body.add(Section::Ranges, format!("extensions {numbers}{options};\n"));
        }
        let text = body.finish(&message.extension, &message.enum_type);
        block(&format!("{visibility}{head}"), &text)
    }

    fn field(&mut self, field: &FieldDescriptorProto) -> Item {
        let label = match field.label() {
            _ if tree::oneof_of(field).is_some() => "",
            Label::Optional if Edition::of(self.file).is_some() => "",
            Label::Optional if self.file.syntax() == "proto3" && !field.proto3_optional() => "",
            Label::Optional => "optional ",
            Label::Required => "required ",
            Label::Repeated => "repeated ",
        };
        let (name, tail) = (field.name(), format!("= {}{}", field.number(), field_options(field)));
        let declared = self.take_declared_by(field);
        let text = match declared {
            Some((_, group)) if field.r#type() == Type::Group => {
                self.message(&format!("{label}group {} {tail}", group.name()), group)
            }
            Some((_, entry)) => {
                format!("map<{}, {}> {name} {tail};\n", type_of(&entry.field[0]), type_of(&entry.field[1]))
            }
            None if field.r#type() == Type::Group => format!("{label}group {name} {tail};\n"),
            None => format!("{label}{} {name} {tail};\n", type_of(field)),
        };
        Item { section: Section::Fields, rank: declared.map(|(rank, _)| rank), text }
    }

    /// The message that `field` declares, if it is a group or a map.
    fn take_declared_by(&mut self, field: &FieldDescriptorProto) -> Option<(usize, &'a DescriptorProto)> {
        let (scope, name) = field.type_name().rsplit_once('.').unwrap_or((&self.scope, field.type_name()));
        let index = *self.indexes.get(name).filter(|_| scope.trim_start_matches('.') == self.scope)?;
        self.messages[index].take_if(|(_, message)| {
            field.r#type() == Type::Group
                || message.options.as_ref().is_some_and(|it| it.map_entry())
                    && (field.label(), &field.extendee) == (Label::Repeated, &None)
                    && name == tree::camel_case(&format!("_{}_entry", field.name()))
        })
    }

    fn add_block(&mut self, section: Section, head: &str, options: &[UninterpretedOption], fields: &[Item]) {
        let text = block(head, &sections([statements(options), fields.iter().map(|it| &*it.text).collect()]));
        self.items.push(Item { section, rank: fields.iter().find_map(|it| it.rank), text });
    }

    /// Adds the declarations that both files and messages have, and returns all with an empty line before each section.
    fn finish(mut self, extensions: &[FieldDescriptorProto], enums: &[EnumDescriptorProto]) -> String {
        for run in
            extensions.chunk_by(|a, b| a.extendee == b.extendee && ![a.r#type(), b.r#type()].contains(&Type::Group))
        {
            let fields: Vec<_> = run.iter().map(|it| self.field(it)).collect();
            self.add_block(Section::Extends, &format!("extend {}", run[0].extendee()), &[], &fields);
        }
        for (rank, message) in self.messages.iter().flatten() {
            let text = self.message(&format!("message {}", message.name()), message);
            self.items.push(Item { section: Section::Types, rank: Some(*rank), text });
        }
        self.add(Section::Types, enums.iter().map(|it| enumeration(self.file, it)).collect());
        self.items.retain(|it| !it.text.is_empty());
        self.items.sort_by_key(|it| it.section);
        let ordered = by_rank(&self.items);
        sections(ordered.chunk_by(|a, b| a.section == b.section).map(|run| run.iter().map(|it| &*it.text).collect()))
    }
}

/// `items` in their order, except that each is preceded by all that have a lower rank.
fn by_rank(items: &[Item]) -> Vec<&Item> {
    let mut ranked: Vec<_> = (0..items.len()).filter(|index| items[*index].rank.is_some()).collect();
    ranked.sort_by_key(|index| items[*index].rank);
    let mut ranked = ranked.into_iter().peekable();
    let mut waiting: Vec<_> = items.iter().map(Some).collect();
    let mut ordered = Vec::new();
    for (index, item) in items.iter().enumerate() {
        while let Some(earlier) = ranked.next_if(|other| items[*other].rank < item.rank) {
            ordered.extend(waiting[earlier].take());
        }
        ordered.extend(waiting[index].take());
    }
    ordered
}

fn sections(texts: impl IntoIterator<Item = String>) -> String {
    texts.into_iter().filter(|it| !it.is_empty()).fold(String::new(), |all, text| all + "\n" + &text)
}

/// Puts the result of [`sections`] in braces. The empty lines between the sections are not indented.
fn block(head: &str, sections: &str) -> String {
    let lines = sections.split_inclusive('\n').map(|line| if line == "\n" { line.to_owned() } else { indent(line) });
    format!("{head} {{{}}}\n", lines.collect::<String>())
}

fn imports(file: &FileDescriptorProto) -> String {
    let weak = if editions::is_since_2024(file) { "option " } else { "weak " };
    let kinds = file.public_dependency.iter().map(|it| (*it, "public "));
    let kinds: HashMap<_, _> = kinds.chain(file.weak_dependency.iter().map(|it| (*it, weak))).collect();
    let mut imports: Vec<_> =
        (0..).zip(&file.dependency).map(|(index, path)| (*kinds.get(&index).unwrap_or(&""), path)).collect();
    let mut seen = HashSet::new();
    imports.retain(|it| seen.insert(*it));
    // Compilers want the imports for options last.
    imports.sort_by_key(|(kind, _)| (*kind == weak, *kind));
    imports.iter().map(|(kind, path)| format!("import {kind}{};\n", quote(path.as_bytes()))).collect()
}

/// The keyword before a message or an enum, with its blank, and the other options.
fn split_visibility(file: &FileDescriptorProto, options: &[UninterpretedOption]) -> (String, Vec<UninterpretedOption>) {
    let mut options = options.to_vec();
    let index = editions::find_visibility(&options).filter(|_| editions::is_since_2024(file));
    let keyword = index.map(|index| format!("{} ", options.remove(index).aggregate_value()));
    (keyword.unwrap_or_default(), options)
}

fn enumeration(file: &FileDescriptorProto, declaration: &EnumDescriptorProto) -> String {
    let ranges = declaration.reserved_range.iter().map(|it| range(it.start(), it.end(), i32::MAX));
    let (visibility, options) = split_visibility(file, options_of!(declaration));
    let mut values = statements(&options);
    for value in &declaration.value {
        values += &format!("{} = {}{};\n", value.name(), value.number(), list(options_of!(value).iter().map(option)));
    }
    let body = sections([reserved(file, ranges, &declaration.reserved_name), values]);
    block(&format!("{visibility}enum {}", declaration.name()), &body)
}

fn service(service: &ServiceDescriptorProto) -> String {
    let argument = |stream, name| if stream { format!("(stream {name})") } else { format!("({name})") };
    let methods = service.method.iter().map(|it| {
        let input = argument(it.client_streaming(), it.input_type());
        let head = format!("rpc {} {input} returns {}", it.name(), argument(it.server_streaming(), it.output_type()));
        match options_of!(it) {
            [] => head + ";\n",
            options => block(&head, &sections([statements(options)])),
        }
    });
    block(&format!("service {}", service.name()), &sections([statements(options_of!(service)), methods.collect()]))
}

fn type_of(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => field.r#type().as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase(),
        name => name.to_owned(),
    }
}

fn range(first: i32, last: i32, max: i32) -> String {
    if first == last {
        first.to_string()
    } else if last >= max {
        format!("{first} to max")
    } else {
        format!("{first} to {last}")
    }
}

fn reserved(file: &FileDescriptorProto, ranges: impl Iterator<Item = String>, names: &[String]) -> String {
    let is_bare = |name| Edition::of(file).is_some() && editions::text::is_identifier(name);
    let names = names.iter().map(|it| if is_bare(it) { it.clone() } else { quote(it.as_bytes()) });
    let lists: [Vec<_>; 2] = [ranges.collect(), names.collect()];
    lists.iter().filter(|it| !it.is_empty()).map(|it| format!("reserved {};\n", it.join(", "))).collect()
}

fn field_options(field: &FieldDescriptorProto) -> String {
    let default = field.default_value.as_ref().map(|value| match field.r#type() {
        Type::String => format!("default = {}", quote(value.as_bytes())),
        Type::Bytes => format!("default = {}", quote(&literal::unescape(value))),
        // `protox` spells out all digits of a large number, and reads those only as an integer of 64 bits.
        Type::Float | Type::Double if let Some(number) = beyond_integers(value) => format!("default = {number:e}"),
        _ => format!("default = {value}"),
    });
    let json_name = field.json_name.as_ref().map(|name| format!("json_name = {}", quote(name.as_bytes())));
    list(default.into_iter().chain(json_name).chain(options_of!(field).iter().map(option)))
}

fn beyond_integers(number: &str) -> Option<f64> {
    let digits = number.trim_start_matches('-');
    number.parse().ok().filter(|_| digits.bytes().all(|it| it.is_ascii_digit()) && digits.parse::<u64>().is_err())
}

fn option(option: &UninterpretedOption) -> String {
    // `protox` reads `-inf` only as a default and between braces.
    let value = if option.aggregate_value() == "-inf" { "-1e999" } else { option.aggregate_value() };
    format!("{} = {value}", literal::name(option))
}

fn statements(options: &[UninterpretedOption]) -> String {
    options.iter().map(|it| format!("option {};\n", option(it))).collect()
}

fn list(options: impl Iterator<Item = String>) -> String {
    match &options.collect::<Vec<_>>()[..] {
        [] => String::new(),
        [one] => format!(" [{one}]"),
        several => format!(" {}", bracket('[', several, ']')),
    }
}
