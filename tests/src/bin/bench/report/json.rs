//! The sheet as JSON: every sample, so that readers can use another statistic than the best sample.

use serde_json::{Value, json};

use super::curves::CURVES;
use super::{FIGURES, Measured, Sheet};

/// The whole sheet.
pub(crate) fn json(sheet: &Sheet) -> Value {
    let figures = FIGURES.iter().map(|figure| {
        json!({
            "key": figure.key,
            "title": figure.title.trim_start(),
            "unit": figure.unit,
            "bare_loop": sheet.samples(figure.key, Measured::Loop),
            "weir": sheet.samples(figure.key, Measured::Weir),
            "apache_kafka": sheet.samples(figure.key, Measured::ApacheKafka),
            "baseline": figure.baseline,
        })
    });
    let curves = CURVES.iter().map(
        |curve| json!({ "key": curve.key, "title": curve.title, "of": curve.of, "weir": sheet.points(curve.key) }),
    );
    json!({
        "figures": figures.collect::<Vec<_>>(),
        "curves": curves.collect::<Vec<_>>(),
        "failures": sheet.failures(),
        "notes": sheet.notes(),
        "unfinished": sheet.unfinished(),
    })
}
