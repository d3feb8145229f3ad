//! A key or a value for people: decoded by its schema, or as JSON, text or hex. No number is parsed, so none is rounded.

use bytes::Bytes;
use maud::{Markup, html};
use serde::de::IgnoredAny;
use weir_admin::records::payload::Part;
use weir_admin::schemas::readable;
use weir_private::search::json_escape;
use weir_protocol::records::Record;
use weir_services::registry::Registered;

use super::hex;
use super::schemas::Schemas;
use crate::problem::Problem;
use crate::ui::text;
use crate::visit::Visit;

/// The largest JSON that is laid out. Its tokens and their indentation take many times its size.
const MAX_LAID_OUT_BYTES: usize = 128 << 10;
/// The bytes that decide between text and hex.
const SAMPLE_BYTES: usize = 256;

/// The user's choice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum View {
    Decoded,
    Text,
    Hex,
}

impl View {
    /// The values of the parameter `as`, with their labels.
    pub(super) const CHOICES: [(&str, &str); 3] = [("", "Decoded"), ("text", "Text"), ("hex", "Hex")];

    pub(super) fn of(visit: &Visit) -> Result<Self, Problem> {
        let asked = visit.parsed("as", |word| match word {
            "text" => Ok(Self::Text),
            "hex" => Ok(Self::Hex),
            _ => Err("say text or hex"),
        })?;
        Ok(asked.unwrap_or(Self::Decoded))
    }
}

pub(super) enum Kind {
    Schema(Registered),
    Json,
    Text,
    Binary,
}

pub(super) struct Content {
    pub(super) kind: Kind,
    /// The stored bytes, or their JSON for people.
    pub(super) bytes: Bytes,
    /// The reason why its schema was not used, or the version that has decoded it without an id.
    pub(super) remark: Option<String>,
}

impl Content {
    /// `None` if the part is null. `size_bytes` is its size before any cut. It may take long.
    pub(super) fn of(record: &Record, part: Part, size_bytes: usize, view: View, schemas: &Schemas) -> Option<Self> {
        let content = Self::plain(part.of(record)?.clone(), view);
        // The start of a Protobuf message may be a valid message too.
        if view != View::Decoded || content.bytes.len() < size_bytes {
            return Some(content);
        }
        let misfit = match schemas.decode_bare(record, part) {
            Some(Ok((version, bytes))) => {
                let remark = format!("Decoded by version {} of the topic's schema.{part}.subject", version.number);
                return Some(Self { kind: Kind::Json, bytes, remark: Some(remark) });
            }
            undecoded => undecoded.and_then(Result::err),
        };
        Some(match schemas.decode(record, part) {
            Some(Ok((registered, bytes))) => Self { kind: Kind::Schema(registered.clone()), bytes, remark: None },
            undecoded => Self { remark: misfit.or(undecoded.and_then(Result::err)), ..content },
        })
    }

    /// Bytes that have no schema.
    pub(super) fn plain(bytes: Bytes, view: View) -> Self {
        let kind = match view {
            View::Decoded if is_document(&bytes) => Kind::Json,
            View::Decoded if is_mostly_text(&bytes) => Kind::Text,
            View::Text => Kind::Text,
            View::Decoded | View::Hex => Kind::Binary,
        };
        let bytes = if matches!(kind, Kind::Json) { unescaped(&String::from_utf8_lossy(&bytes)).into() } else { bytes };
        Self { kind, bytes, remark: None }
    }

    /// Its start, as one line of about `max_bytes`.
    pub(super) fn line(&self, max_bytes: usize) -> Markup {
        html! {
            @match self.kind {
                _ if self.bytes.is_empty() => i.muted { "empty" },
                Kind::Binary => code.muted title="hex" {
                    (text::line(hex::pairs(self.start(max_bytes)).as_bytes(), max_bytes))
                },
                Kind::Text => code { (text::line(&self.bytes, max_bytes)) },
                Kind::Schema(_) | Kind::Json => code {
                    // JSON has line breaks only between its tokens.
                    @let joined = self.bytes.split(|&byte| byte == b'\n').flat_map(<[u8]>::trim_ascii);
                    (text::line(&joined.copied().take(2 * max_bytes).collect::<Vec<_>>(), max_bytes))
                },
            }
        }
    }

    /// Its text on many lines. If that has more than `max_bytes`, its end may be missing.
    pub(super) fn lines(&self, max_bytes: usize) -> Bytes {
        match self.kind {
            Kind::Binary => hex::dump(self.start(max_bytes)).into(),
            Kind::Schema(_) | Kind::Json if self.bytes.len() <= MAX_LAID_OUT_BYTES => {
                readable(&String::from_utf8_lossy(&self.bytes)).into()
            }
            _ => self.bytes.clone(),
        }
    }

    /// The number, if the bytes may be from Kafka's serializer for `Integer` or `Long`.
    pub(super) fn integer(&self) -> Option<i64> {
        let short = || Some(i32::from_be_bytes(self.bytes[..].try_into().ok()?).into());
        let number = self.bytes[..].try_into().ok().map(i64::from_be_bytes).or_else(short);
        number.filter(|_| matches!(self.kind, Kind::Binary))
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

/// A text with a few broken or control bytes is still easier to read than its digits.
fn is_mostly_text(bytes: &[u8]) -> bool {
    let sample = bytes.get(..SAMPLE_BYTES).unwrap_or(bytes);
    let broken: usize = sample.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
    let control = sample.iter().filter(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()).count();
    5 * (broken + control) <= sample.len()
}
