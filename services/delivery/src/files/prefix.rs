//! The folder of a record. No value can lead out of its folder, add one, or hide it from readers. Pure.
//!
//! Values are escaped as in Hive. A missing or empty value becomes `unknown`, or `__HIVE_DEFAULT_PARTITION__` after
//! `=`. A value of more than 64 escaped bytes becomes its start, `~` and a hash. Fields are read after the masks,
//! and also inside Kafka Connect's wrapper.

use std::fmt::Write;

use aws_lc_rs::digest::{SHA256, digest};
use weir_json::{Json, Kind};
use weir_table::connect::Wrapper;
use weir_table::entry::{BadRecord, Entry, Part};

use super::texts::Texts;
use crate::settings::{Field, MAX_FOLDER_VALUE_BYTES, Template};

/// Engines read this as null in a folder of the form `name=value`.
const HIVE_NULL: &str = "__HIVE_DEFAULT_PARTITION__";
/// The bytes of the hash that keeps long values apart.
const HASH_BYTES: usize = 8;

/// Fields are read through the mask, so a name shows no more than the file.
pub(super) fn folder(
    template: &Template,
    topic: &str,
    partition: i32,
    entry: &Entry,
    source: &mut Texts,
) -> Result<String, BadRecord> {
    let mut texts = [None, None];
    let folder = template.render(entry.record.timestamp, &mut |field, name| {
        let (part, path) = match field {
            Field::Topic => return append(topic.as_bytes(), name),
            Field::Partition => return name.push_str(&partition.to_string()),
            Field::Key(path) => (Part::Key, path),
            Field::Value(path) => (Part::Value, path),
        };
        let Ok(text) = texts[part as usize].get_or_insert_with(|| source.of(entry, part)) else { return };
        let text = text.as_deref().unwrap_or_default();
        match Json::parse(text) {
            Some(json) if !path.is_empty() || entry.framing(part).is_some() => {
                let mut holders = [json].into_iter().chain(Wrapper::of(json).map(|wrapper| wrapper.payload));
                let found = holders.find_map(|holder| path.iter().try_fold(holder, |json, step| json.get(step)));
                let found = found.filter(|it| it.kind() != Kind::Null);
                append(found.map(|it| it.as_str().unwrap_or(it.text().into())).unwrap_or_default().as_bytes(), name);
            }
            _ => append(if path.is_empty() { text } else { b"" }, name),
        }
    });
    texts.into_iter().flatten().try_for_each(|text| text.map(drop))?;
    Ok(folder)
}

/// Escapes as Hive does. Engines skip a folder whose name begins with `.` or `_`, and Azure forbids one that ends with `.`.
fn append(value: &[u8], name: &mut String) {
    if value.is_empty() {
        return name.push_str(if name.ends_with('=') { HIVE_NULL } else { "unknown" });
    }
    let start = name.len();
    let mut short_end = start;
    let chunks = value.utf8_chunks();
    let mut pieces = chunks.flat_map(|it| it.valid().chars().map(Ok).chain(it.invalid().iter().map(Err))).peekable();
    while let Some(piece) = pieces.next() {
        match piece {
            Ok(letter) if letter.is_alphanumeric() || letter == '-' => name.push(letter),
            Ok('.') if name.len() > start && pieces.peek().is_some() => name.push('.'),
            Ok('_') if name.len() > start => name.push('_'),
            Ok(letter) => hex("%", letter.encode_utf8(&mut [0; 4]).as_bytes(), name),
            Err(byte) => hex("%", &[*byte], name),
        }
        if name.len() - start < MAX_FOLDER_VALUE_BYTES - 2 * HASH_BYTES {
            short_end = name.len();
        } else if name.len() - start > MAX_FOLDER_VALUE_BYTES {
            name.replace_range(short_end.., "~");
            return hex("", &digest(&SHA256, value).as_ref()[..HASH_BYTES], name);
        }
    }
}

fn hex(mark: &str, bytes: &[u8], name: &mut String) {
    bytes.iter().for_each(|byte| write!(name, "{mark}{byte:02X}").expect("a string can be written"));
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    #[test]
    fn any_value_gives_one_visible_folder_of_its_own() {
        let pieces: [&[u8]; 12] =
            [b".", b"..", b"/", b"\\", b"_", b"%", b"2F", b"\0", b"\xff", b"=*", "ü".as_bytes(), &[b'a'; 21]];
        let (mut random, mut seen) = (fastrand::Rng::with_seed(1), HashMap::new());
        for _ in 0..10_000 {
            let value: Vec<u8> =
                (0..random.usize(..24)).flat_map(|_| random.choice(pieces).unwrap()).copied().collect();
            let mut name = String::new();
            append(&value, &mut name);
            assert!((1..=MAX_FOLDER_VALUE_BYTES).contains(&name.len()), "{name}");
            assert!(!name.starts_with(['.', '_']) && !name.ends_with('.'), "{name}");
            assert!(!name.contains(['/', '\\', '\0', '=', '*']), "{name}");
            assert_eq!(*seen.entry(name).or_insert(value.clone()), value);
        }
    }
}
