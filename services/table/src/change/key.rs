//! The one form of a key, which is a mirror's `_key` and the identity of its row. It is a format.
//!
//! The key is decoded, and loses Connect's wrapper. An object of JSON loses its spaces and needless escapes, and its members
//! are sorted by name. A decimal field is a number without trailing zeros, and bytes are base64.
//! So a key stays the same when its schema or its converter changes. A hash of the key, or of a field, covers that form.

use weir_json::{Json, Kind, write_string};

use super::key_fields::KeyFields;
use crate::connect::{Wrapper, unwrapped};
use crate::entry::{BadRecord, Entry, Part};
use crate::mask::{Mask, Rule};
use crate::rows::readable;

/// Deeper values stay as they are written.
const MAX_DEPTH: usize = 16;

/// Appends the key of `entry`, as UTF-8. After an error `out` is as it was.
pub fn write_key(entry: &Entry, mask: &Mask, out: &mut Vec<u8>) -> Result<(), BadRecord> {
    let missing =
        || BadRecord("the record has no key, which --upsert needs: give the source table a primary key".to_owned());
    let is_hashed = matches!(mask.key(), Rule::Hash);
    // This also counts the mask's matches.
    let masked = entry.text(Part::Key, mask)?;
    let text = if is_hashed { entry.unmasked_text(Part::Key)? } else { masked }.ok_or_else(missing)?;
    let is_json = entry.is_json(Part::Key) || text.starts_with(b"{");
    let written = is_json.then(|| Json::parse(&text)).flatten();
    let wrapper = written.and_then(Wrapper::of);
    let mut key = match wrapper.map(|wrapper| wrapper.payload).or(written) {
        None => text.clone(),
        Some(json) if json.kind() == Kind::Null => return Err(missing()),
        Some(json) if let Some(string) = json.as_str() => string.into_owned().into(),
        Some(json) => {
            let mut canonical = Vec::with_capacity(json.text().len());
            let unmasked = if matches!(mask.key(), Rule::Within(_)) { entry.unmasked_text(Part::Key)? } else { None };
            let fields = KeyFields::of(entry.framing(Part::Key), wrapper);
            let form = KeyForm { fields, mask, unmasked: unmasked.as_deref().and_then(unwrapped) };
            form.write(json, 0, &mut canonical);
            canonical.into()
        }
    };
    if is_hashed {
        key = mask.hash(&key).to_vec().into();
    }
    out.extend_from_slice(readable(&key, &mut Vec::new()));
    Ok(())
}

/// Writes the form of one key.
struct KeyForm<'a> {
    fields: KeyFields<'a>,
    mask: &'a Mask,
    /// The key before the mask, if that names fields.
    unmasked: Option<Json<'a>>,
}

impl KeyForm<'_> {
    fn write(&self, json: Json<'_>, depth: usize, out: &mut Vec<u8>) {
        match json.kind() {
            Kind::String if json.text().contains('\\') => match json.as_str() {
                Some(string) => write_string(&string, out),
                None => json.write(out),
            },
            Kind::Number if depth > 0 && json.text().contains('.') && !json.text().contains(['e', 'E']) => {
                out.extend_from_slice(json.text().trim_end_matches('0').trim_end_matches('.').as_bytes());
            }
            Kind::Object if depth < MAX_DEPTH => {
                let mut members: Vec<_> = json.members().collect();
                members.sort_by_key(|(name, _)| name.as_str());
                out.push(b'{');
                for (index, (name, value)) in members.into_iter().enumerate() {
                    out.extend((index > 0).then_some(b','));
                    self.write(name, depth, out);
                    out.push(b':');
                    if depth == 0 { self.write_field(name, value, out) } else { self.write(value, depth + 1, out) }
                }
                out.push(b'}');
            }
            Kind::Array if depth < MAX_DEPTH => {
                out.push(b'[');
                for (index, item) in json.items().enumerate() {
                    out.extend((index > 0).then_some(b','));
                    self.write(item, depth + 1, out);
                }
                out.push(b']');
            }
            _ => json.write(out),
        }
    }

    /// Writes an outermost field. The mask has hashed a decimal or bytes as the converter wrote them, so it is hashed again.
    fn write_field(&self, name: Json<'_>, value: Json<'_>, out: &mut Vec<u8>) {
        let unmasked = self.unmasked.and_then(|key| key.get(&name.as_str()?));
        let Some(unmasked) = unmasked.filter(|it| value.kind() == Kind::String && it.text() != value.text()) else {
            return self.write_decoded(name, value, out);
        };
        let mut form = Vec::new();
        self.write_decoded(name, unmasked, &mut form);
        let string = Json::parse(&form).and_then(Json::as_str);
        out.push(b'"');
        out.extend_from_slice(&self.mask.hash(string.as_deref().map_or(&form, str::as_bytes)));
        out.push(b'"');
    }

    fn write_decoded(&self, name: Json<'_>, value: Json<'_>, out: &mut Vec<u8>) {
        let decoded = self.fields.decoded(name, value);
        self.write(decoded.as_ref().and_then(|text| Json::parse(text.as_bytes())).unwrap_or(value), 1, out);
    }
}
