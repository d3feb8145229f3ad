//! Compares the registry with Java's Avro library, on the pairs that `tests/schemas/java` generates.

use std::process::Command;

use serde::Deserialize;
use serde_json::json;

use weir_tests::load::AnyError;
use weir_tests::paths::{cache_dir, tests_dir};
use weir_tests::process::output_of;
use weir_tests::registrations::Registrations;
use weir_tests::verdict::Verdict;

#[derive(Deserialize)]
struct Pair {
    reader: String,
    writer: String,
    /// Java's verdict on whether the reader reads the writer.
    compatible: bool,
    /// The reader as Java prints it.
    printed: String,
}

pub(super) fn compare(
    registry: &Registrations,
    seed: u64,
    count: usize,
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    let mut java = Command::new("java");
    java.arg("-cp").arg(cache_dir().join("schemas-java/lib/*")).arg(tests_dir().join("schemas/java/AvroPairs.java"));
    let lines = output_of(java.args([seed.to_string(), count.to_string()]))?;
    let pairs = lines.lines().map(serde_json::from_str).collect::<Result<Vec<Pair>, _>>()?;
    let (mut texts, mut verdicts) = (Vec::new(), Vec::new());
    for (number, Pair { reader, writer, compatible, printed }) in pairs.iter().enumerate() {
        let subject = format!("pair-{number}");
        let post = |path: String, schema| registry.ask("POST", &path, &json!({ "schema": schema })).map(|it| it.json());
        let stored = post(format!("/subjects/{subject}/versions"), reader)?;
        if stored["schema"] != **printed {
            texts.push(format!("Java prints {reader} as {printed}; the answer is {stored}"));
            continue;
        }
        // At this level the stored schema is the reader.
        registry.require("PUT", &format!("/config/{subject}"), &json!({ "compatibility": "FORWARD" }), &[200])?;
        let judged = post(format!("/compatibility/subjects/{subject}/versions/1?verbose=true"), writer)?;
        if judged["is_compatible"] != *compatible {
            verdicts.push(format!("Java says {compatible} to {reader} reading {writer}; the answer is {judged}"));
        }
    }
    let compatible = pairs.iter().filter(|pair| pair.compatible).count();
    println!("schemas: {} pairs of Avro schemas, {compatible} of them compatible", pairs.len());
    verdict.holds("the pairs have both verdicts", (1..pairs.len()).contains(&compatible), String::new);
    verdict.check("an Avro schema is stored as Java prints it", &texts);
    verdict.check("verdicts on Avro are those of Java", &verdicts);
    Ok(())
}
