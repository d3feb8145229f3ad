//! Writes a description as Rust: one file for each module that includes one.

use super::description::{Api, Description, Element, Field, Layout, Message, Struct};

/// The name and the code of each file.
pub(crate) fn files(description: &Description) -> [(&'static str, String); 7] {
    let apis = &description.apis[..];
    [
        ("api.rs", format!("apis! {{\n{}}}\n", each(apis, row))),
        ("request_shapes.rs", shape_of(apis, |api| &api.request)),
        ("response_shapes.rs", shape_of(apis, |api| &api.response)),
        ("embedded_shapes.rs", each(&description.embedded, embedded_shape)),
        ("kinds.rs", kinds(apis)),
        ("answers.rs", each(apis, answer)),
        ("messages.rs", each(apis, |api| if api.has_own_codec { own_api(api) } else { api_of_crate(api) })),
    ]
}

fn row(api: &Api) -> String {
    let Api { name, key, versions, advertised_from, flexible_from, is_kraft, .. } = api;
    format!("    {name} = {key}, {versions:?}, {advertised_from}, {flexible_from}, {is_kraft};\n")
}

fn kinds(apis: &[Api]) -> String {
    let variants = |side: &str| each(apis, |Api { name, .. }| format!("    {name}({name}{side}),\n"));
    each(["Request", "Response"], |side| format!("kind! {{ {side}Kind\n{}}}\n", variants(side)))
}

fn answer(api: &Api) -> String {
    let Struct { name, fields } = &api.response.body;
    let is_throttled = fields.iter().any(|field| field.name == "throttle_time_ms");
    format!("answer!({name}{});\n", if is_throttled { ", throttled" } else { "" })
}

/// The body of a function that finds the shape for `key`.
fn shape_of(apis: &[Api], side: fn(&Api) -> &Message) -> String {
    let arm = |api: &Api| format!("ApiKey::{} => &const {{ {} }},\n", api.name, shape(side(api), api.flexible_from));
    format!("match key {{\n{}}}\n", each(apis, arm))
}

fn embedded_shape(message: &Message) -> String {
    let name = snake_case(&message.body.name).to_uppercase();
    format!("pub(super) static {name}: Shape = {};\n", shape(message, i16::MAX))
}

fn shape(message: &Message, flexible_from: i16) -> String {
    let fields = field_shapes(&message.body, &snake_case(&message.body.name));
    format!("Shape {{ flexible_from: {flexible_from}, fields: {fields} }}")
}

/// `module` is the module of `messages` that holds the message's structs.
fn field_shapes(of: &Struct, module: &str) -> String {
    let field = |field: &Field| {
        let Field { name, versions, nullable_from, tag, .. } = field;
        let (since, until, nullable_since) = (versions.start(), versions.end(), nullable_from.unwrap_or(i16::MAX));
        let kind = kind(field, module);
        format!(
            "Field {{ name: {name:?}, kind: Kind::{kind}, since: {since}, until: {until}, \
             nullable_since: {nullable_since}, tag: {tag:?} }},\n"
        )
    };
    format!("&[\n{}]", each(&of.fields, field))
}

fn kind(field: &Field, module: &str) -> String {
    match &field.element {
        Element::Struct(part) if field.is_array => format!(
            "ArrayOfStructs {{ element_bytes: element_bytes::<crate::messages::{module}::{}>(), fields: {} }}",
            part.name,
            field_shapes(part, module)
        ),
        Element::Struct(part) => format!("Struct({})", field_shapes(part, module)),
        Element::Primitive(primitive) => match primitive.layout {
            Layout::Fixed(bytes) if field.is_array => format!("ArrayOfFixed({bytes})"),
            Layout::String if field.is_array => "ArrayOfStrings".to_owned(),
            Layout::Fixed(bytes) => format!("Fixed({bytes})"),
            Layout::String => "String".to_owned(),
            Layout::Bool => "Bool".to_owned(),
            Layout::Bytes => "Bytes".to_owned(),
        },
    }
}

fn api_of_crate(api: &Api) -> String {
    each([&api.request.body.name, &api.response.body.name], |name| {
        format!("pub use kafka_protocol::messages::{{{name}, {}}};\n", snake_case(name))
    })
}

/// A module for the request and one for the response, as in the codec crate.
fn own_api(api: &Api) -> String {
    let Api { name, versions, flexible_from, request, response, .. } = api;
    let modules = each([request, response], |Message { body, parts }| {
        let (name, module) = (&body.name, snake_case(&body.name));
        let structs = own_struct(body) + &each(parts, |part| own_struct(part));
        format!("/// The structs of [`{name}`].\npub mod {module} {{\n{structs}}}\npub use {module}::{name};\n")
    });
    let (first, last) = (versions.start(), versions.end());
    format!("{modules}own_api!({name}, {name}Request, {name}Response, {first}..={last}, {flexible_from});\n")
}

fn own_struct(of: &Struct) -> String {
    let head = |field: &Field| {
        let Field { name, versions, .. } = field;
        let builder = format!("with_{}", name.trim_start_matches('_'));
        format!("    {name} {builder}: {} = {}, {versions:?}", rust_type(field), default(field))
    };
    let inline = of.fields.iter().filter(|field| field.tag.is_none());
    let inline = each(inline, |field| format!("{}, {};\n", head(field), field.is_ignorable));
    let tagged = of.fields.iter().filter_map(|field| Some((field, field.tag?)));
    let tagged = each(tagged, |(field, tag)| format!("{}, {tag};\n", head(field)));
    format!("own_struct! {{ {} inline {{\n{inline}}} tagged {{\n{tagged}}} }}\n", of.name)
}

fn rust_type(field: &Field) -> String {
    let element = match &field.element {
        Element::Primitive(primitive) => primitive.rust_type,
        Element::Struct(part) => &part.name,
    };
    let value = if field.is_array { format!("Vec<{element}>") } else { element.to_owned() };
    if field.nullable_from.is_some() { format!("Option<{value}>") } else { value }
}

fn default(field: &Field) -> String {
    let value = match (field.default.as_deref(), &field.element) {
        (Some("null"), _) => return "None".to_owned(),
        (Some(number), Element::Primitive(id)) if id.name.ends_with("Id") => format!("{}({number})", id.rust_type),
        (Some(literal), _) => literal.to_owned(),
        (None, _) => "Default::default()".to_owned(),
    };
    if field.nullable_from.is_some() { format!("Some({value})") } else { value }
}

fn snake_case(name: &str) -> String {
    let letter = |letter: char| format!("{}{}", if letter.is_uppercase() { "_" } else { "" }, letter.to_lowercase());
    each(name.chars(), letter).trim_start_matches('_').to_owned()
}

/// The code of all `items`, one after another.
fn each<T>(items: impl IntoIterator<Item = T>, code: impl FnMut(T) -> String) -> String {
    items.into_iter().map(code).collect()
}
