//! Random values and damaged payloads, from fixed seeds.

use fastrand::Rng;

use super::golden::{Case, cases};
use super::masks::masked;
use super::*;

fn damaged(seed: &[u8], random: &mut Rng) -> Vec<u8> {
    let mut bytes = seed.to_vec();
    for _ in 0..random.usize(..3) {
        let byte = if random.bool() { random.u8(..) } else { random.choice(seed).copied().unwrap_or(0) };
        let start = random.usize(..=bytes.len());
        let end = bytes.len().min(start + random.usize(..3));
        bytes.splice(start..end, random.bool().then_some(byte));
    }
    bytes
}

/// A name tells the type of its field: `s` a string, `n` a number, `o` an object, and each `l` a list of the rest.
fn random_value(name: &str, depth: usize, random: &mut Rng) -> Value {
    match name.split_at(1) {
        ("s", _) => String::from_iter((0..random.usize(..40)).map(|_| random.char(..'\u{200}'))).into(),
        ("n", _) => random.f64().into(),
        ("l", item) => {
            (0..random.usize(..4)).map(|_| (random.u8(..4) > 0).then(|| random_value(item, depth, random))).collect()
        }
        _ => {
            let names = &["s", "n", "lln", "o", "lo"][..if depth < 2 { 5 } else { 3 }];
            let chosen: Vec<_> = names.iter().filter(|_| random.bool()).collect();
            chosen.into_iter().map(|name| (*name, random_value(name, depth + 1, random))).collect()
        }
    }
}

#[test]
fn nested_values_come_back_whole_from_between_broken_ones() {
    let mut random = Rng::with_seed(1);
    let values = Vec::from_iter((0..500).map(|_| random_value("o", 0, &mut random)));
    let texts = values.iter().map(Value::to_string);
    let entries =
        Vec::from_iter(texts.flat_map(|text| [plain(&text.as_bytes()[..random.usize(..text.len())]), plain(text)]));
    let mut table = Table { mode: Mode::Json, ..Table::default() };
    // An empty list is in `_rest` until its column exists.
    table.write(&entries);
    assert_eq!(table.write(&entries), json!(values));
}

#[test]
fn the_scanner_agrees_with_serde() {
    let seed = r#" {"s" : "é\"\\\/\b\f\n\r\t\u00e9\ud83d\ude00 0123456789abcdefg","n":[0,-1.5E+2 ,null],"o":{"t":true,"f":false,"e":[]}}"#;
    let mut random = Rng::with_seed(2);
    for _ in 0..3000 {
        let bytes = damaged(seed.as_bytes(), &mut random);
        let mut table = Table { mode: Mode::Json, ..Table::default() };
        let rows = table.write(&[plain(&bytes)]);
        let expected = serde_json::from_slice::<Value>(&weir_json::surrogates::replaced(&bytes));
        assert_eq!(table.refused.is_empty(), expected.is_ok(), "{}", bytes.escape_ascii());
        assert_eq!(rows[0]["s"], expected.unwrap_or_default()["s"]);
    }
}

#[test]
fn a_damaged_payload_is_a_row_or_leaves_no_trace() {
    let mut random = Rng::with_seed(3);
    for Case { schema, entry, line, .. } in cases() {
        let seed = entry.record.value.unwrap();
        for hashed in ["", "f", "f.a"] {
            let entries = Vec::from_iter((0..100).map(|_| framed(&schema, damaged(&seed, &mut random))));
            let (mut all, mut only_good) = (masked("", hashed), masked("", hashed));
            let mut rows = all.rows();
            let good = Vec::from_iter(entries.iter().filter(|entry| rows.push_in(None, 0, entry).is_ok()).cloned());
            let is_valid = |entry: &Entry| schema.validate(FIRST_MESSAGE, entry.record.value.as_ref().unwrap()).is_ok();
            assert!(schema.format() == Format::Json || good.iter().all(is_valid), "{line}");
            let written = [all.write(&entries), only_good.write(&good)];
            assert_eq!((&written[0], all.schema), (&written[1], only_good.schema), "{line}");
        }
    }
}
