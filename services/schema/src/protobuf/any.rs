//! An `Any` whose content cannot be decoded, usually because the schema does not import its type. Protobuf's JSON has no
//! form for it, so ours is `{"@type": URL, "@base64": content}`, in both directions.

use std::borrow::Cow;
use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::Any;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value};
use weir_json::Json;

use super::source::SubmittedFile;
use crate::limits::MAX_PAYLOAD_DEPTH;
use crate::terms::BadPayload;

pub(super) const ANY: &str = "google.protobuf.Any";
const TYPE_KEY: &str = "@type";
const CONTENT_KEY: &str = "@base64";
/// The start of a placeholder's URL. No real URL has this character.
const PLACEHOLDER: char = '\0';

/// `Any` in another package, so that the library writes it as an ordinary message.
static OPAQUE: LazyLock<MessageDescriptor> = LazyLock::new(|| {
    let text = format!(
        "message Any {{ optional string type_url = 1 [json_name = '{TYPE_KEY}'];
                        optional bytes value = 2 [json_name = '{CONTENT_KEY}']; }}"
    );
    let mut pool = DescriptorPool::new();
    let file = SubmittedFile::Text(&text).read(None).expect("the text is valid");
    pool.add_file_descriptor_proto(file).expect("the fields need no import");
    pool.get_message_by_name("Any").expect("the file has this message")
});

/// A message that the library writes as the opaque form of `any`.
pub(super) fn opaque(any: Any) -> DynamicMessage {
    filled(OPAQUE.clone(), any)
}

fn filled(descriptor: MessageDescriptor, any: Any) -> DynamicMessage {
    let mut message = DynamicMessage::new(descriptor);
    // A schema can declare another message with the name of `Any`, which then stays empty.
    message.try_set_field_by_number(1, Value::String(any.type_url)).ok();
    message.try_set_field_by_number(2, Value::Bytes(any.value.into())).ok();
    message
}

/// Lets `change` edit each `Any` in `message`, but none in the content of another. It also gets the depth of the `Any`.
pub(super) fn edit_all<E>(
    message: &mut DynamicMessage,
    depth: usize,
    change: &mut impl FnMut(&mut DynamicMessage, usize) -> Result<(), E>,
) -> Result<(), E> {
    fn descend<E>(
        value: &mut Value,
        depth: usize,
        change: &mut impl FnMut(&mut DynamicMessage, usize) -> Result<(), E>,
    ) -> Result<(), E> {
        match value {
            Value::Message(message) => edit_all(message, depth + 1, change),
            Value::List(items) => items.iter_mut().try_for_each(|it| descend(it, depth, change)),
            Value::Map(entries) => entries.values_mut().try_for_each(|it| descend(it, depth + 1, change)),
            _ => Ok(()),
        }
    }
    if message.descriptor().full_name() == ANY {
        return change(message, depth);
    }
    message.fields_mut().try_for_each(|(_, value)| descend(value, depth, change))?;
    message.extensions_mut().try_for_each(|(_, value)| descend(value, depth, change))
}

/// The opaque values in a JSON text. The library cannot read them, so it gets a placeholder for each.
pub(super) struct Opaque<'a> {
    root: &'a MessageDescriptor,
    json: &'a str,
    /// Each value with its text, in the order of `json`.
    found: Vec<(&'a str, Any)>,
}

impl<'a> Opaque<'a> {
    /// Searches the JSON of a `root` message. All other errors than bad base64 are left for the library to find.
    pub(super) fn find(root: &'a MessageDescriptor, json: &'a str) -> Result<Self, BadPayload> {
        let mut opaque = Self { root, json, found: Vec::new() };
        if json.contains(CONTENT_KEY)
            && let Some(value) = Json::parse(json.as_bytes())
        {
            opaque.search(root.full_name(), root, value, 1)?;
        }
        Ok(opaque)
    }

    fn search(
        &mut self,
        place: &str,
        message: &MessageDescriptor,
        json: Json<'a>,
        depth: usize,
    ) -> Result<(), BadPayload> {
        if message.full_name() == ANY {
            return self.add(place, json);
        }
        if depth > MAX_PAYLOAD_DEPTH
            || matches!(message.full_name(), "google.protobuf.Struct" | "google.protobuf.Value")
        {
            return Ok(());
        }
        for (key, value) in json.members() {
            let key = key.as_str().unwrap_or_default();
            let field = message.get_field_by_json_name(&key).or_else(|| message.get_field_by_name(&key));
            let (place, kind, is_list) = match (field, message.get_extension_by_json_name(&key)) {
                (Some(field), _) => (field.full_name().to_owned(), field.kind(), field.is_list()),
                (None, Some(extension)) => (extension.full_name().to_owned(), extension.kind(), extension.is_list()),
                (None, None) => continue,
            };
            let Kind::Message(inner) = kind else { continue };
            if is_list {
                value.items().try_for_each(|item| self.search(&place, &inner, item, depth + 1))?;
            } else if !inner.is_map_entry() {
                self.search(&place, &inner, value, depth + 1)?;
            } else if let Kind::Message(inner) = inner.map_entry_value_field().kind() {
                value.members().try_for_each(|(_, item)| self.search(&place, &inner, item, depth + 2))?;
            }
        }
        Ok(())
    }

    fn add(&mut self, place: &str, json: Json<'a>) -> Result<(), BadPayload> {
        let Some(content) = json.get(CONTENT_KEY) else { return Ok(()) };
        let type_url = json.get(TYPE_KEY).and_then(Json::as_str).filter(|_| json.members().count() == 2);
        let value = content.as_str().and_then(|text| BASE64_STANDARD.decode(&*text).ok());
        let (Some(type_url), Some(value)) = (type_url, value) else {
            return Err(BadPayload(format!(
                "{place}: expected only {TYPE_KEY} with a URL, and {CONTENT_KEY} with base64"
            )));
        };
        self.found.push((json.text(), Any { type_url: type_url.into(), value }));
        Ok(())
    }

    /// The JSON with an empty root message in the place of each value. The URL has the index of the value.
    pub(super) fn with_placeholders(&self) -> Cow<'a, str> {
        if self.found.is_empty() {
            return self.json.into();
        }
        let mut json = String::new();
        let mut copied = 0;
        for (index, (text, _)) in self.found.iter().enumerate() {
            let start = text.as_ptr().addr() - self.json.as_ptr().addr();
            let url = serde_json::Value::from(format!("{PLACEHOLDER}{index}/{}", self.root.full_name()));
            json += &self.json[copied..start];
            json += &format!(r#"{{"{TYPE_KEY}":{url}}}"#);
            copied = start + text.len();
        }
        (json + &self.json[copied..]).into()
    }

    /// Replaces the placeholders in the `message` that the library has read.
    pub(super) fn restore(mut self, message: &mut DynamicMessage) {
        if self.found.is_empty() {
            return;
        }
        let Ok(()) = edit_all::<std::convert::Infallible>(message, 1, &mut |any, _| {
            let Any { type_url, .. } = any.transcode_to().unwrap_or_default();
            let index = type_url.strip_prefix(PLACEHOLDER).and_then(|it| it.split_once('/')?.0.parse::<usize>().ok());
            if let Some((_, found)) = index.and_then(|index| self.found.get_mut(index)) {
                *any = filled(any.descriptor(), std::mem::take(found));
            }
            Ok(())
        });
    }
}
