//! Compares the key that a user names with the `_key` of a row.
//!
//! A table that appends shows a key as it was written, so one key can have several spellings. Both sides are therefore
//! brought into the [form of a mirror's keys](super::write_key).

use std::borrow::Cow;
use std::collections::BTreeSet;

use bytes::Bytes;
use weir_json::{Json, Kind, tokens};
use weir_protocol::records::{Record, TimestampType};

use super::spelling::spellings;
use super::write_key;
use crate::connect::Wrapper;
use crate::entry::{Entry, Part};
use crate::mask::Mask;
use crate::rows::readable;

/// The form in which a value of `_key` is compared.
pub fn comparable_key(shown: &[u8]) -> Cow<'_, [u8]> {
    let mut canonical = Vec::new();
    if shown.starts_with(b"{") && write_key(&entry(shown), &Mask::default(), &mut canonical).is_ok() {
        return canonical.into();
    }
    shown.into()
}

/// The comparable forms of a key that is `given` as `_key` shows it, or as it was before `mask`. `templates` are those
/// of the keys that `mask` has hashed as they were written.
pub fn key_forms(given: &str, mask: &Mask, templates: &BTreeSet<String>) -> Vec<Vec<u8>> {
    let written = from_hex(given).unwrap_or_else(|| given.into());
    let json = Json::parse(&written);
    // A key whose schema is a string is shown, and hashed, without its quotes.
    let unquoted = json.and_then(Json::as_str).map(|text| text.as_bytes().to_vec());
    // The hash of a key with a schema covers its JSON without spaces.
    let compact = json.filter(|json| json.kind() == Kind::Object).map(|json| String::from_iter(tokens(json.text())));
    let respelled = templates.iter().flat_map(|template| spellings(template, given));
    let others: Vec<_> = compact.into_iter().chain(respelled).map(String::into_bytes).collect();

    let as_shown = |text: &[u8]| readable(text, &mut Vec::new()).to_vec();
    let masked = |key: &Vec<u8>| Some(as_shown(&entry(key).text(Part::Key, mask).ok()??));
    let mut shown: Vec<_> = others.iter().filter_map(masked).collect();
    for key in [&written].into_iter().chain(&unquoted) {
        shown.push(as_shown(key));
        shown.extend(masked(key));
        let mut in_mirror = Vec::new();
        if write_key(&entry(key), mask, &mut in_mirror).is_ok() {
            shown.push(in_mirror);
        }
    }
    let mut forms: Vec<_> = shown.iter().map(|key| comparable_key(key).into_owned()).collect();
    forms.sort();
    forms.dedup();
    forms
}

/// The comparable forms of a record's key: as it was written, and as a table or a mirror shows it with and without `mask`.
pub fn forms_of_key(entry: &Entry, mask: &Mask) -> Vec<Vec<u8>> {
    let texts = [Ok(entry.record.key.clone()), entry.unmasked_text(Part::Key), entry.text(Part::Key, mask)];
    let mut shown = Vec::new();
    for text in texts.into_iter().flatten().flatten() {
        let string = Json::parse(&text).filter(|_| entry.is_json(Part::Key)).and_then(|json| json.as_str());
        shown.push(readable(string.as_deref().map_or(&text, str::as_bytes), &mut Vec::new()).to_vec());
    }
    let mut in_mirror = Vec::new();
    if write_key(entry, mask, &mut in_mirror).is_ok() {
        shown.push(in_mirror);
    }
    shown.iter().map(|key| comparable_key(key).into_owned()).collect()
}

/// Whether a key is `given` as a hash or in Kafka Connect's wrapper, so that its hash needs no template.
pub fn has_one_spelling(given: &str) -> bool {
    let is_hash = given.len() == 64 && given.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash || Json::parse(given.as_bytes()).and_then(Wrapper::of).is_some()
}

fn entry(key: &[u8]) -> Entry {
    let key = Some(Bytes::copy_from_slice(key));
    Entry::new(Record { offset: 0, timestamp: 0, key, value: None, headers: Vec::new() }, TimestampType::CreateTime)
}

/// Reads `\x00ff`, as `_key` shows bytes that are no text.
fn from_hex(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.strip_prefix("\\x")?.as_bytes().as_chunks::<2>() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16);
    pairs.iter().map(|[high, low]| Some((digit(*high)? * 16 + digit(*low)?) as u8)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(given: &str, mask: &Mask, shown: &str) -> bool {
        let templates = [r#"{"schema":null,"payload":{"id":null}}"#.to_owned()].into();
        key_forms(given, mask, &templates).iter().any(|form| **form == *comparable_key(shown.as_bytes()))
    }

    fn hashing(path: &str) -> (Mask, impl Fn(&[u8]) -> String) {
        let mask = Mask::new(&[], &[path.to_owned()], Some(b"secret")).unwrap();
        (mask.clone(), move |text: &[u8]| String::from_utf8(mask.hash(text).to_vec()).unwrap())
    }

    #[test]
    fn a_key_matches_its_other_spellings_and_no_other_key() {
        let wrapped = r#"{"schema":{"type":"struct"},"payload":{"id":7,"area":"eu"}}"#;
        let cases = [
            ("ann", "ann", true),
            ("ann", "Ann", false),
            ("ann", "anna", false),
            ("ann", r#""ann""#, false),
            (r#""ann""#, "ann", true),
            ("", "", true),
            ("ann", r#"{"schema":{"type":"string"},"payload":"ann"}"#, true),
            (r#"{"area": "eu", "id": 7}"#, wrapped, true),
            (wrapped, r#"{"area":"eu","id":7}"#, true),
            (r#"{"id":7}"#, wrapped, false),
            (r#"{"id":7}"#, r#"{"id":"7"}"#, false),
            ("{broken", "{broken", true),
            (r"\x00FF", r"\x00ff", true),
            (r"\x00ff", r"\x00fe", false),
        ];
        for (given, shown, expected) in cases {
            assert_eq!(matches(given, &Mask::default(), shown), expected, "{given} and {shown}");
        }
    }

    #[test]
    fn a_hashed_key_matches_as_it_was_written_and_as_it_is_shown() {
        let (mask, hash) = hashing("key");
        assert!(matches("ann", &mask, &hash(b"ann")) && matches(&hash(b"ann"), &mask, &hash(b"ann")));
        assert!(matches(r#""ann""#, &mask, &hash(b"ann")));
        let wrapped = hash(br#"{"schema":null,"payload":{"id":7}}"#);
        assert!(matches(r#"{"id": 7}"#, &mask, &wrapped) && !matches(r#"{"id": 8}"#, &mask, &wrapped));
        assert!(!matches("bob", &mask, &hash(b"ann")));
        assert!(matches(r"\x00ff", &mask, &hash(&[0, 255])));
        for hashed in [r#"{"b": 1, "a": 2}"#, r#"{"b":1,"a":2}"#, r#"{"a":2,"b":1}"#] {
            assert!(matches(r#"{"b": 1, "a": 2}"#, &mask, &hash(hashed.as_bytes())), "{hashed}");
        }
        let (mask, hash) = hashing("key.id");
        assert!(matches(r#"{"id": 7}"#, &mask, &format!(r#"{{"id":"{}"}}"#, hash(b"7"))));
    }
}
