//! Random schemas, payloads and damage.

use fastrand::Rng;

use super::record;
use crate::avro::AvroSchema;
use crate::avro::scalar::{write_bytes, write_count, write_long};
use crate::avro::types::{Kind, TypeId};

/// Each with a default. Neighbours are promotions.
const PRIMITIVES: [(&str, &str); 7] = [
    ("'boolean'", "true"),
    ("'int'", "1"),
    ("'long'", "2"),
    ("'float'", "0.5"),
    ("'double'", "1.5"),
    ("'bytes'", "'b'"),
    ("'string'", "'s'"),
];

/// The text of a record. Those of one `seed` differ in the few choices that `noise` changes.
pub(super) fn text(seed: u64, noise: &mut Rng) -> String {
    fields("R", &mut Rng::with_seed(seed), noise)
}

fn choose(bound: usize, plan: &mut Rng, noise: &mut Rng) -> usize {
    (plan.usize(..bound) + usize::from(noise.u8(..12) == 0)) % bound
}

fn fields(name: &str, plan: &mut Rng, noise: &mut Rng) -> String {
    let names = &["a", "b", "c", "d"][..=choose(4, plan, noise)];
    let field = |field| match any(&format!("{name}{field}"), &mut plan.fork(), noise) {
        (text, Some(default)) if noise.bool() => format!("{text},'default':{default}"),
        (text, _) => text,
    };
    let types: Vec<_> = names.iter().map(field).collect();
    record(name, &names.iter().copied().zip(types.iter().map(String::as_str)).collect::<Vec<_>>())
}

/// A type and a default for it. `name` grows with the depth.
fn any(name: &str, plan: &mut Rng, noise: &mut Rng) -> (String, Option<&'static str>) {
    let (wrapping, size, inner) = (choose(6, plan, noise), choose(3, plan, noise), format!("{name}_"));
    let (text, default) = match choose(if name.len() < 4 { 13 } else { 10 }, plan, noise) {
        index @ ..7 => (PRIMITIVES[index].0.to_owned(), Some(PRIMITIVES[index].1)),
        7 => return ("['null','R']".to_owned(), Some("null")),
        8 => (format!("{{'type':'fixed','name':'{name}','size':{size}}}"), None),
        9 => {
            let (symbols, default) =
                (["'C'", "'B'", "'A'"][size..].join(","), ["", ",'default':'A'"][noise.usize(..2)]);
            (format!("{{'type':'enum','name':'{name}','symbols':[{symbols}]{default}}}"), Some("'A'"))
        }
        10 => (format!("{{'type':'array','items':{}}}", any(&inner, plan, noise).0), Some("[]")),
        11 => (format!("{{'type':'map','values':{}}}", any(&inner, plan, noise).0), Some("{}")),
        _ => (fields(name, plan, noise), None),
    };
    match wrapping {
        1 => (format!("['null',{text}]"), Some("null")),
        2 if text != "'boolean'" => (format!("['boolean',{text},'null']"), Some("true")),
        _ => (text, default),
    }
}

/// A valid payload of a generated schema.
pub(super) fn payload(schema: &AvroSchema, rng: &mut Rng) -> Vec<u8> {
    let mut out = Vec::new();
    value(schema, schema.root, 0, rng, &mut out);
    out
}

fn value(schema: &AvroSchema, id: TypeId, depth: usize, rng: &mut Rng, out: &mut Vec<u8>) {
    match &schema.types[id].kind {
        Kind::Null => {}
        Kind::Boolean => out.push(rng.u8(..2)),
        Kind::Int => write_long((rng.i32(..) >> rng.u8(..32)).into(), out),
        Kind::Long => write_long(rng.i64(..) >> rng.u8(..64), out),
        Kind::Float => out.extend((-rng.f32() * 10f32.powi(rng.i32(-37..42))).to_le_bytes()),
        Kind::Double => out.extend((rng.f64() * 10f64.powi(rng.i32(-300..320))).to_le_bytes()),
        Kind::Bytes | Kind::String => write_bytes(["", "a,]", "\"\\\n", "é😀"][rng.usize(..4)].as_bytes(), out),
        Kind::Fixed(size) => out.extend((0..*size).map(|_| rng.u8(b'0'..))),
        Kind::Enum(choices) => write_count(rng.usize(..choices.symbols.len()), out),
        Kind::Record(record) => record.fields.iter().for_each(|it| value(schema, it.type_id, depth + 1, rng, out)),
        Kind::Union(branches) => {
            // The first branch never recurses.
            let index = if depth < 5 { rng.usize(..branches.len()) } else { 0 };
            write_count(index, out);
            value(schema, branches[index], depth, rng, out);
        }
        kind @ (Kind::Array(inner) | Kind::Map(inner)) => {
            let count = rng.u8(..3);
            write_count(count.into(), out);
            for index in 0..count {
                if matches!(kind, Kind::Map(_)) {
                    write_bytes(&[b'k' + index], out);
                }
                value(schema, *inner, depth + 1, rng, out);
            }
            out.extend((count > 0).then_some(0));
        }
    }
}

/// `bytes` with a few of them replaced, removed or added.
pub(super) fn damaged(bytes: &[u8], rng: &mut Rng) -> Vec<u8> {
    let start = rng.usize(..=bytes.len());
    let end = bytes.len().min(start + rng.usize(..3));
    let new: Vec<_> = (0..rng.u8(..3)).map(|_| rng.u8(..) >> rng.u8(..8)).collect();
    [&bytes[..start], &new, &bytes[end..]].concat()
}

/// `json` with the content of a string replaced, or the punctuation between two.
pub(super) fn reworded(json: &str, rng: &mut Rng) -> String {
    const WORDS: [&str; 12] =
        ["", ".", "x.R", ".R", "x.int", "namespace", "aliases", "error", "NaN", "\\ud800", ":-1e400,", "/*é*/:"];
    let mut parts: Vec<_> = json.split('"').collect();
    let place = rng.usize(..parts.len());
    parts[place] = if rng.bool() { WORDS[rng.usize(..WORDS.len())] } else { parts[rng.usize(..parts.len())] };
    parts.join("\"")
}
