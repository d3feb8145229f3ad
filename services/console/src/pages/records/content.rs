//! A key or a value for people: decoded by its schema, or as JSON, text or hex. No number is parsed, so none is rounded.

use std::sync::Arc;

use bytes::Bytes;
use maud::{Html, html};
use serde::de::IgnoredAny;
use weir_admin::records::decoder::{self, Decoder};
use weir_admin::records::hex;
use weir_admin::records::payload::Part;
use weir_admin::schemas::readable;
use weir_delivery::filter::query::json_escape;
use weir_protocol::records::Record;
use weir_schema::{JsonStyle, Schema};
use weir_services::registry::Registered;

use super::schemas::Schemas;
use crate::problem::Problem;
use crate::ui::text;
use crate::visit::Visit;

/// The largest JSON that is laid out. Its tokens and their indentation take many times its size.
const MAX_LAID_OUT_BYTES: usize = 128 << 10;
/// The bytes that a row shows before a match, if it leaves out the start of a value.
const LEAD_BYTES: usize = 24;

/// The user's decoders for keys and for values.
#[derive(Clone, Copy)]
pub(super) struct View(pub(super) [Decoder; 2]);

impl View {
    /// The parameters that make it: for both parts, for the key, and for the value.
    pub(super) const PARAMETERS: [&str; 3] = ["as", "key_as", "value_as"];

    pub(super) fn of(visit: &Visit) -> Result<Self, Problem> {
        let [both, key, value] = Self::PARAMETERS.map(|name| visit.parsed(name, str::parse::<Decoder>));
        let both = both?.unwrap_or_default();
        Ok(Self([key?.unwrap_or(both), value?.unwrap_or(both)]))
    }
}

pub(super) enum Kind {
    Schema(Registered),
    /// Decoded without an id, by a version of the topic's subject and the path of its message.
    Bare(Arc<Schema>, Vec<u32>),
    /// The text of a decoder that the user has chosen.
    Chosen(Decoder),
    Json,
    Text,
    Binary,
    /// The user has asked for digits.
    Hex,
}

pub(super) struct Content {
    pub(super) kind: Kind,
    /// The stored bytes, or their JSON for people, as a search reads it.
    pub(super) bytes: Bytes,
    /// The reason why its schema or decoder was not used, or the version that has decoded it without an id.
    pub(super) remark: Option<String>,
}

impl Content {
    /// `None` if the part is null. `size_bytes` is its size before any cut. It may take long.
    pub(super) fn of(
        record: &Record,
        part: Part,
        size_bytes: usize,
        decoder: Decoder,
        schemas: &Schemas,
    ) -> Option<Self> {
        let stored = part.of(record)?.clone();
        // The start of a Protobuf message may be a valid message too.
        if stored.len() < size_bytes {
            return Some(Self::plain(stored, if decoder.gives_json() { Decoder::Auto } else { decoder }));
        }
        let content = Self::plain(stored, decoder);
        if decoder != Decoder::Auto {
            return Some(content);
        }
        let misfit = match schemas.decode_bare(record, part, JsonStyle::Shown) {
            Some(Ok((version, bytes))) => {
                let remark = format!("Decoded by version {} of the topic's schema.{part}.subject", version.number);
                let kind = Kind::Bare(version.schema.clone(), schemas.bare_message(part, version));
                return Some(Self { kind, bytes, remark: Some(remark) });
            }
            undecoded => undecoded.and_then(Result::err),
        };
        Some(match schemas.decode(record, part, JsonStyle::Shown) {
            Some(Ok((registered, bytes))) => Self { kind: Kind::Schema(registered.clone()), bytes, remark: None },
            undecoded => Self { remark: misfit.or(undecoded.and_then(Result::err)), ..content },
        })
    }

    /// Bytes that have no schema.
    pub(super) fn plain(bytes: Bytes, decoder: Decoder) -> Self {
        let kind = match decoder {
            Decoder::Auto if is_document(&bytes) => Kind::Json,
            Decoder::Auto if decoder::is_binary(&bytes) => Kind::Binary,
            Decoder::Auto | Decoder::Text => Kind::Text,
            Decoder::Hex => Kind::Hex,
            chosen => {
                return match chosen.text(&bytes) {
                    Ok(text) => Self { kind: Kind::Chosen(chosen), bytes: text.into(), remark: None },
                    Err(misfit) => Self { remark: Some(format!("It {misfit}.")), ..Self::plain(bytes, Decoder::Auto) },
                };
            }
        };
        let bytes = if matches!(kind, Kind::Json) { unescaped(&String::from_utf8_lossy(&bytes)).into() } else { bytes };
        Self { kind, bytes, remark: None }
    }

    /// The schema that has decoded it.
    pub(super) fn schema(&self) -> Option<&Arc<Schema>> {
        match &self.kind {
            Kind::Schema(registered) => Some(&registered.schema),
            Kind::Bare(schema, _) => Some(schema),
            _ => None,
        }
    }

    pub(super) fn is_json(&self) -> bool {
        match self.kind {
            Kind::Schema(_) | Kind::Bare(..) | Kind::Json => true,
            Kind::Chosen(decoder) => decoder.gives_json(),
            Kind::Text | Kind::Binary | Kind::Hex => false,
        }
    }

    pub(super) fn is_digits(&self) -> bool {
        matches!(self.kind, Kind::Binary | Kind::Hex)
    }

    /// The same from shortly before the first of `texts`, if that is beyond its first `max_bytes`.
    pub(super) fn around(self, texts: &[String], max_bytes: usize) -> Self {
        let is_long = !texts.is_empty() && !self.is_digits() && self.bytes.len() > max_bytes;
        let Some(whole) = is_long.then(|| str::from_utf8(&self.bytes).ok()).flatten() else { return self };
        let lower = whole.to_ascii_lowercase();
        let first = texts.iter().filter_map(|text| Some((lower.find(&text.to_ascii_lowercase())?, text.len()))).min();
        let Some((start, _)) = first.filter(|(start, length)| *start > LEAD_BYTES && start + length > max_bytes) else {
            return self;
        };
        let bytes = format!("…{}", &whole[whole.floor_char_boundary(start - LEAD_BYTES)..]).into();
        Self { kind: Kind::Text, bytes, remark: None }
    }

    /// Its start, as one line of about `max_bytes`.
    pub(super) fn line(&self, max_bytes: usize) -> Html {
        html! {
            @if self.bytes.is_empty() {
                i.muted { "empty" }
            } @else if let Some((decoder, text)) = self.guess() {
                code data-guess=(decoder) title=(hex::pairs(&self.bytes)) { (text) }
            } @else if self.is_digits() {
                code.muted title="hex" { (text::line(hex::pairs(self.start(max_bytes)).as_bytes(), max_bytes)) }
            } @else if self.is_json() {
                // JSON has line breaks only between its tokens.
                @let joined = self.bytes.split(|&byte| byte == b'\n').flat_map(<[u8]>::trim_ascii);
                code.json { (text::line(&joined.copied().take(2 * max_bytes).collect::<Vec<_>>(), max_bytes)) }
            } @else {
                code { (text::line(&self.bytes, max_bytes)) }
            }
        }
    }

    /// Its text on many lines. If that has more than `max_bytes`, its end may be missing.
    pub(super) fn lines(&self, max_bytes: usize) -> Bytes {
        if self.is_digits() {
            hex::dump(self.start(max_bytes)).into()
        } else if self.is_json() && self.bytes.len() <= MAX_LAID_OUT_BYTES {
            readable(&String::from_utf8_lossy(&self.bytes)).into()
        } else {
            self.bytes.clone()
        }
    }

    /// The integer or the UUID that binary data may be.
    pub(super) fn guess(&self) -> Option<(Decoder, String)> {
        matches!(self.kind, Kind::Binary).then(|| decoder::guess(&self.bytes)).flatten()
    }

    fn start(&self, max_bytes: usize) -> &[u8] {
        self.bytes.get(..max_bytes).unwrap_or(&self.bytes)
    }
}

/// Whether bytes are an object or an array of JSON.
fn is_document(bytes: &[u8]) -> bool {
    matches!(bytes.trim_ascii_start(), [b'{' | b'[', ..])
        && str::from_utf8(bytes).is_ok_and(|text| serde_json::from_str::<IgnoredAny>(text).is_ok())
}

/// The same JSON with `ü` for `\u00fc`, which Python writes by default.
fn unescaped(json: &str) -> String {
    let (mut shown, mut rest) = (String::new(), json);
    while let Some(at) = rest.find('\\') {
        shown.push_str(&rest[..at]);
        let is_safe = |letter| !matches!(letter, '"' | '\\') && !text::is_hidden(letter);
        if let Some((letter, length)) = json_escape(&rest.as_bytes()[at..]).filter(|it| is_safe(it.0)) {
            shown.push(letter);
            rest = &rest[at + length..];
        } else {
            // In valid JSON, a letter of ASCII follows each backslash.
            shown.push_str(&rest[at..at + 2]);
            rest = &rest[at + 2..];
        }
    }
    shown + rest
}
