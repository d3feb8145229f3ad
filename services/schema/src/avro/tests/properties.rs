//! Seeded fuzzing and properties. `apache-avro` is the independent reader.

use apache_avro::reader::datum::GenericDatumReader;
use fastrand::Rng;

use super::generator::{damaged, payload, reworded, text};
use super::*;

fn cases(count: u64) -> impl Iterator<Item = (u64, Rng, AvroSchema)> {
    (0..count).map(|seed| {
        let mut rng = Rng::with_seed(!seed);
        let schema = schema(&text(seed, &mut rng));
        (seed, rng, schema)
    })
}

fn fuzzed(json: &str, rng: &mut Rng) -> String {
    if rng.bool() { reworded(json, rng) } else { String::from_utf8_lossy(&damaged(json.as_bytes(), rng)).into_owned() }
}

#[test]
fn a_compatible_reader_really_reads() {
    let mut changed_pairs = 0;
    for (seed, mut rng, writer) in cases(1500) {
        let reader = schema(&text(seed, &mut rng));
        if !reader.incompatibilities(&writer).is_empty() {
            continue;
        }
        changed_pairs += usize::from(!writer.incompatibilities(&reader).is_empty());
        let [reading, written] = [&reader, &writer].map(|it| apache_avro::Schema::parse_str(&it.text()).unwrap());
        let other = GenericDatumReader::builder(&written).reader_schema(&reading).build().unwrap();
        for _ in 0..8 {
            let payload = payload(&writer, &mut rng);
            let mut rest = &payload[..];
            let read = other.read_value(&mut rest);
            assert!(read.is_ok() && rest.is_empty(), "seed {seed}: {read:?}\n{}\n{}", reader.text(), writer.text());
        }
    }
    assert!(changed_pairs > 100, "only {changed_pairs} pairs are compatible in one direction");
}

#[test]
fn decoding_and_encoding_give_the_same_bytes() {
    for (seed, mut rng, schema) in cases(1000) {
        let payload = payload(&schema, &mut rng);
        for style in [JsonStyle::Plain, JsonStyle::Tagged] {
            let json = decode(&schema, &payload, style).unwrap();
            assert_eq!(encode(&schema, &json).as_ref(), Ok(&payload), "seed {seed}: {json}");
        }
    }
}

#[test]
fn a_damaged_payload_is_valid_exactly_if_it_decodes() {
    for (seed, mut rng, schema) in cases(500) {
        for _ in 0..20 {
            let payload = damaged(&payload(&schema, &mut rng), &mut rng);
            assert_eq!(
                schema.validate(&payload),
                decode(&schema, &payload, JsonStyle::Tagged).map(drop),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn damaged_json_is_refused_or_gives_a_payload_that_others_read() {
    for (seed, mut rng, schema) in cases(300) {
        let written = apache_avro::Schema::parse_str(&schema.text()).unwrap();
        let other = GenericDatumReader::builder(&written).build().unwrap();
        for style in [JsonStyle::Plain, JsonStyle::Tagged].repeat(10) {
            let json = fuzzed(&decode(&schema, &payload(&schema, &mut rng), style).unwrap(), &mut rng);
            let Ok(payload) = encode(&schema, &json) else { continue };
            assert!(other.read_value(&mut &payload[..]).is_ok(), "seed {seed}: {json}");
        }
    }
}

#[test]
fn a_damaged_text_is_refused_or_loads_again_as_the_same_schema() {
    for (seed, mut rng, whole) in cases(300) {
        let source = whole.text();
        for origin in [Origin::New, Origin::Stored].repeat(10) {
            let text = fuzzed(&source, &mut rng);
            let Ok(parsed) = AvroSchema::parse(&text, &[], origin) else { continue };
            let loaded = AvroSchema::parse(&parsed.text(), &[], Origin::Stored).unwrap();
            assert_eq!(loaded.normalized(), parsed.normalized(), "seed {seed}: {text}");
            assert_eq!(loaded.incompatibilities(&parsed), [], "seed {seed}: {text}");
        }
    }
}
