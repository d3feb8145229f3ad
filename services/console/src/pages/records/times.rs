//! The fields of an Avro record that are dates and timestamps. Its JSON has them as bare integers.

use std::collections::BTreeMap;

use weir_schema::frame::FIRST_MESSAGE;
use weir_schema::shape::{Form, ROOT};
use weir_schema::{Format, Logical, Walker};

use super::content::Content;

/// The most fields that are known as times.
const MAX_FIELDS: usize = 32;
const MILLI_NANOS: i64 = 1_000_000;
const DAY_NANOS: i64 = 86_400_000 * MILLI_NANOS;

/// For each dotted path without indexes, the nanoseconds in a unit of its number, and whether its clock is UTC.
pub(super) struct Times(BTreeMap<String, (i64, bool)>);

impl Times {
    /// `None` unless the content is Avro with such fields.
    pub(super) fn of(content: &Content) -> Option<Self> {
        let schema = content.schema().filter(|it| it.format() == Format::Avro)?;
        let walker = Walker::new(schema, FIRST_MESSAGE, 0).ok()?;
        let mut times = BTreeMap::new();
        let mut open = vec![(ROOT, String::new())];
        while let Some((index, path)) = open.pop().filter(|_| times.len() < MAX_FIELDS) {
            let shape = &walker.shapes()[index];
            let unit = match walker.logical(index) {
                Some(Logical::Date) => Some((DAY_NANOS, false)),
                Some(Logical::Timestamp(nanos)) => Some((nanos, true)),
                Some(Logical::LocalTimestamp(nanos)) => Some((nanos, false)),
                _ => None,
            };
            for &child in shape.children.iter().filter(|_| matches!(shape.form, Form::Record | Form::List)) {
                let name = if shape.form == Form::List { "" } else { walker.shapes()[child].name.as_str() };
                open.push((child, format!("{path}.{name}").trim_matches('.').to_owned()));
            }
            times.extend(unit.map(|unit| (path, unit)));
        }
        (!times.is_empty()).then_some(Self(times))
    }

    /// For the script that colours a document.
    pub(super) fn json(&self) -> String {
        serde_json::to_string(&self.0).expect("texts and numbers are JSON")
    }
}
