//! Seeded damage to texts, descriptors, payloads and JSON. Nothing panics, and what is accepted is consistent.

use fastrand::Rng;
use prost_reflect::DynamicMessage;

use super::*;

/// Replaces, inserts, removes or copies a few items.
fn damage<T: Copy>(random: &mut Rng, original: &[T], foreign: impl Fn(&mut Rng) -> T) -> Vec<T> {
    let mut items = original.to_vec();
    for _ in 0..random.usize(1..=2) {
        let (at, from) = (random.usize(..items.len()), random.usize(..original.len()));
        match random.u8(..8) {
            0 => items.insert(at, foreign(random)),
            1 => drop(items.remove(at)),
            2 => drop(items.splice(at..at, original[from..].iter().take(random.usize(..12)).copied())),
            3 | 4 => items[at] = original[from],
            _ => items[at] = foreign(random),
        }
    }
    items
}

/// Uses `text` in every way, and returns whether it is a schema.
fn exercise(text: &str, payload: &[u8]) -> bool {
    let Ok(schema) = parse_with(text, &[]) else { return false };
    assert_round_trip(&schema);
    assert_eq!(parse(&schema.serialized()).incompatibilities(&schema), []);
    assert!(decode(&schema, payload).is_err() || schema.validate(&[0], payload).is_ok());
    true
}

#[test]
fn damaged_texts_are_refused_or_survive_printing() {
    let foreign =
        r#"" ' /* // # \ é '\xé' '\777' 0 -0 1e999 -1e999 0x7fffffff 99999999999999999999 nan map_entry x . M bytes"#;
    let foreign: Vec<_> = foreign.split(' ').collect();
    let mut random = Rng::with_seed(1);
    for (text, json) in [(PROTO2, PROTO2_JSON), (PROTO3, PROTO3_JSON), (editions::TEXT_2023, editions::RECORDS[1].0)] {
        let (payload, words) = (encode(&parse(text), json).unwrap(), text.split_whitespace().collect::<Vec<_>>());
        let texts = (0..200).map(|_| damage(&mut random, &words, |it| it.choice(&foreign).unwrap()).join(" "));
        assert!(texts.filter(|it| exercise(it, &payload)).count() > 0);
    }
}

#[test]
fn damaged_descriptors_are_refused_or_survive_printing() {
    let mut random = Rng::with_seed(2);
    for (text, json) in [(PROTO2, PROTO2_JSON), (PROTO3, PROTO3_JSON), (editions::TEXT_2023, editions::RECORDS[1].0)] {
        let schema = parse(text);
        let (payload, bytes) = (encode(&schema, json).unwrap(), BASE64_STANDARD.decode(schema.serialized()).unwrap());
        let texts = (0..200).map(|_| BASE64_STANDARD.encode(damage(&mut random, &bytes, |it| it.u8(..) >> it.u8(..8))));
        assert!(texts.filter(|it| exercise(it, &payload)).count() > 0);
    }
}

#[test]
fn validation_agrees_with_the_library_on_damaged_payloads() {
    let mut random = Rng::with_seed(3);
    for (schema, json) in [(parse(PROTO2), PROTO2_JSON), (parse(PROTO3), PROTO3_JSON)] {
        let (original, message) = (encode(&schema, json).unwrap(), schema.linked.messages().next().unwrap());
        for _ in 0..2000 {
            let payload = damage(&mut random, &original, |it| it.u8(..));
            let decodes = DynamicMessage::decode(message.clone(), &payload[..]).is_ok();
            match schema.validate(&[0], &payload) {
                Ok(()) => assert!(decodes, "{payload:?}"),
                // The library checks neither required fields nor the wire type of a map.
                Err(error) => {
                    let stricter =
                        ["required", "by_id: the wire type", "states: the wire type", "fields: the wire type"];
                    assert!(!decodes || stricter.iter().any(|it| error.0.contains(it)), "{error}: {payload:?}");
                }
            }
            if let Ok(json) = decode(&schema, &payload) {
                assert!(serde_json::from_str::<serde_json::Value>(&json).is_ok(), "{json}");
            }
        }
    }
}

#[test]
fn damaged_json_is_refused_or_can_be_read_again() {
    let mut random = Rng::with_seed(4);
    let foreign: Vec<_> = "0199-+.e\\é\n\"".chars().collect();
    for (schema, json) in [(parse(PROTO2), PROTO2_JSON), (parse(PROTO3), PROTO3_JSON)] {
        let original: Vec<_> = json.chars().collect();
        for _ in 0..2000 {
            let json = String::from_iter(damage(&mut random, &original, |it| *it.choice(&foreign).unwrap()));
            if let Ok(payload) = encode(&schema, &json) {
                assert!(decode(&schema, &payload).is_ok(), "{json}");
            }
        }
    }
}

#[test]
fn no_order_of_declarations_changes_an_index_in_print() {
    let mut random = Rng::with_seed(5);
    let kinds = [
        "message N% {}",
        "optional M f% = %;",
        "map<int32, M> m% = %;",
        "optional group G% = % {}",
        "oneof o% { group B% = 2% {} group A% = 1% {} }",
        "extend M { optional group X% = 10% {} }",
        "repeated J%Entry j% = %; message J%Entry { option map_entry = true; optional bool key = 1; optional M value = 2; }",
    ];
    for _ in 0..60 {
        let mut members: Vec<_> = (1..8).map(|n| random.choice(kinds).unwrap().replace('%', &n.to_string())).collect();
        random.shuffle(&mut members);
        assert!(exercise(&format!("message M {{ extensions 100 to max; {} }}", members.concat()), &[]));
    }
}
