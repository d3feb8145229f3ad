//! Seeded properties. The judge of values is the crate `jsonschema`, given the whole schema.

use super::generator::Generator;
use super::*;

const SEEDS: u64 = 500;

#[test]
fn validation_agrees_with_the_library() {
    for seed in 0..SEEDS {
        let mut generator = Generator::new(seed);
        let document = generator.document();
        let (ours, judge) = (schema(&document.to_string()), jsonschema::validator_for(&document).unwrap());
        for value in (0..20).map(|_| generator.value(2)) {
            let reason = refusal(&ours, &value.to_string());
            assert_eq!(reason.is_empty(), judge.is_valid(&value), "seed {seed}: {document} on {value}: {reason}");
        }
    }
}

/// The two deliberate exceptions are not generated: a required property with a default, and a `oneOf` that overlaps.
#[test]
fn a_compatible_reader_accepts_the_writers_values() {
    let mut values_read = 0;
    for seed in 0..SEEDS {
        let mut generator = Generator::new(seed);
        generator.overlaps = false;
        let mut documents = vec![generator.document(); 2];
        (0..generator.rng.u8(1..4)).for_each(|_| generator.change(&mut documents[1]));
        let schemas = [0, 1].map(|it| schema(&documents[it].to_string()));
        let judges = [0, 1].map(|it| jsonschema::validator_for(&documents[it]).unwrap());
        for (reader, writer) in [(0, 1), (1, 0)] {
            if faults(&schemas[reader], &schemas[writer], Policy::Strict).is_empty() {
                let case = format!("seed {seed}: {} reads {}", documents[reader], documents[writer]);
                assert_eq!(faults(&schemas[reader], &schemas[writer], Policy::Lenient), "", "{case}");
                for value in (0..60).map(|_| generator.value(2)).filter(|it| judges[writer].is_valid(it)) {
                    assert!(judges[reader].is_valid(&value), "{case}, but not {value}");
                    values_read += 1;
                }
            }
        }
    }
    assert!(values_read > 20 * SEEDS, "{values_read}");
}

#[test]
fn annotations_change_no_verdict() {
    for seed in 0..SEEDS {
        let text = Generator::new(seed).document().to_string();
        let annotated = ["\"$schema\":", "\"type\":", "\"$ref\":"].iter().fold(text.clone(), |text, keyword| {
            text.replace(keyword, &format!("'description':'d','default':1,'format':'uuid','x-tags':[],{keyword}"))
        });
        let (plain, annotated) = (schema(&text), schema(&annotated));
        assert_eq!(
            faults(&plain, &annotated, Policy::Strict) + &faults(&annotated, &plain, Policy::Strict),
            "",
            "{text}"
        );
    }
}

#[test]
fn damaged_texts_are_refused_or_work() {
    const SCRAPS: [&str; 12] =
        ["", "é", "\\", "%", "#/", "(", "-", "e300", "'$ref':'#',", "'$id':'../é#x',", "'items':7,", "'enum':[],"];
    let mut parsed = 0;
    for seed in 0..2 * SEEDS {
        let mut generator = Generator::new(seed);
        let original = generator.document().to_string();
        let [text, payload] = [original.clone(), generator.value(3).to_string()].map(|mut text| {
            let scrap = generator.rng.choice(SCRAPS).unwrap();
            let at = generator.rng.usize(..text.len());
            let at = text[..at].rfind('{').filter(|_| scrap.ends_with(',')).map_or(at, |brace| brace + 1);
            text.replace_range(at..at + usize::from(scrap.is_empty()), scrap);
            json(&text)
        });
        let Ok(damaged) = parse(&text, &[], Origin::New) else { continue };
        parsed += 1;
        assert_eq!(schema(&damaged.text()).text(), damaged.text(), "seed {seed}");
        assert_eq!(faults(&schema(&damaged.normalized()), &damaged, Policy::Strict), "", "seed {seed}");
        assert!(!faults(&damaged, &schema(&original), Policy::Strict).contains("TOO_COMPLEX"), "seed {seed}");
        let mut encoded = Vec::new();
        if damaged.encode(&payload, &mut encoded).is_ok() {
            assert_eq!(damaged.validate(&encoded), Ok(()), "seed {seed}");
        }
    }
    assert!(parsed > SEEDS / 2, "{parsed}");
}
