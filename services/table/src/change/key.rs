//! The one form of a key, which is a mirror's `_key` and the identity of its row. It is a format.
//!
//! The key is decoded, and loses Connect's wrapper. An object of JSON loses its spaces and needless escapes, and its members
//! are sorted by name. A decimal field is a number without trailing zeros, and bytes are base64.
//! So a key stays the same when its schema or its converter changes. A hash of the whole key covers that form.

use weir_json::{Json, Kind, write_string};

use super::key_fields::KeyFields;
use crate::connect::Wrapper;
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
            write_canonical(json, &KeyFields::of(entry.framing(Part::Key), wrapper), 0, &mut canonical);
            canonical.into()
        }
    };
    if is_hashed {
        key = mask.hash(&key).to_vec().into();
    }
    out.extend_from_slice(readable(&key, &mut Vec::new()));
    Ok(())
}

fn write_canonical(json: Json<'_>, fields: &KeyFields<'_>, depth: usize, out: &mut Vec<u8>) {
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
                write_canonical(name, fields, depth, out);
                out.push(b':');
                let decoded = (depth == 0).then(|| fields.decoded(name, value)).flatten();
                let value = decoded.as_ref().and_then(|text| Json::parse(text.as_bytes())).unwrap_or(value);
                write_canonical(value, fields, depth + 1, out);
            }
            out.push(b'}');
        }
        Kind::Array if depth < MAX_DEPTH => {
            out.push(b'[');
            for (index, item) in json.items().enumerate() {
                out.extend((index > 0).then_some(b','));
                write_canonical(item, fields, depth + 1, out);
            }
            out.push(b']');
        }
        _ => json.write(out),
    }
}
