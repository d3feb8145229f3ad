//! The masked text of a key or value for folders, CSV and lines of values, with `--dates iso` applied. Pure.
//!
//! Avro's JSON has dates and times as numbers. They are replaced after the masks, so a hash stays the same in every target.
//! A number stays if it is outside the years 0 to 9999, or in a union of several types or a recursive type.

use std::sync::Arc;

use bytes::Bytes;
use time::OffsetDateTime;
use weir_json::{Json, Kind};
use weir_schema::shape::{Form, ROOT};
use weir_schema::{Format, Schema, Walker};
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::mask::Mask;

/// The most schemas whose shapes are kept.
const MAX_SCHEMAS: usize = 16;
const DAY_SECONDS: i64 = 86_400;

pub(super) struct Texts {
    mask: Mask,
    has_iso_dates: bool,
    /// The latest schemas. One without dates and times has no walker.
    walkers: Vec<(Arc<Schema>, Option<Walker>)>,
}

impl Texts {
    pub(super) fn new(mask: &Mask, has_iso_dates: bool) -> Self {
        Self { mask: mask.clone(), has_iso_dates, walkers: Vec::new() }
    }

    pub(super) fn mask(&self) -> &Mask {
        &self.mask
    }

    /// Like [`Entry::text`].
    pub(super) fn of(&mut self, entry: &Entry, part: Part) -> Result<Option<Bytes>, BadRecord> {
        let text = entry.text(part, &self.mask)?;
        if self.has_iso_dates
            && let Some(framing) = entry.framing(part).filter(|it| it.schema.format() == Format::Avro)
            && let Some(walker) = self.walker(&framing.schema)
            && let Some(json) = text.as_deref().and_then(Json::parse)
        {
            let mut out = Vec::new();
            write_with_dates(walker, ROOT, json, &mut out);
            return Ok(Some(out.into()));
        }
        Ok(text)
    }

    fn walker(&mut self, schema: &Arc<Schema>) -> Option<&Walker> {
        let index = self.walkers.iter().position(|(known, _)| Arc::ptr_eq(known, schema)).unwrap_or_else(|| {
            self.walkers.truncate(MAX_SCHEMAS - 1);
            let is_time = |form| matches!(form, Form::Date | Form::Time | Form::Timestamp | Form::LocalTimestamp);
            let walker = Walker::new(schema, &[], 0).ok().filter(|it| it.shapes().iter().any(|it| is_time(it.form)));
            self.walkers.insert(0, (schema.clone(), walker));
            0
        });
        self.walkers[index].1.as_ref()
    }
}

/// The depth of the shapes bounds the recursion.
fn write_with_dates(walker: &Walker, index: usize, json: Json<'_>, out: &mut Vec<u8>) {
    let shapes = walker.shapes();
    let shape = &shapes[index];
    match (shape.form, json.kind()) {
        (Form::Record | Form::Map, Kind::Object) => {
            // Members come in the order of the fields, and a mask only removes some.
            let mut fields = shape.children.iter();
            out.push(b'{');
            for (position, (name, value)) in json.members().enumerate() {
                out.extend((position > 0).then_some(b','));
                name.write(out);
                out.push(b':');
                let child = match shape.form {
                    Form::Map => shape.children.last(),
                    _ => name.as_str().and_then(|name| fields.find(|field| shapes[**field].name == name)),
                };
                match child {
                    Some(child) => write_with_dates(walker, *child, value, out),
                    None => value.write(out),
                }
            }
            out.push(b'}');
        }
        (Form::List, Kind::Array) => {
            out.push(b'[');
            for (position, item) in json.items().enumerate() {
                out.extend((position > 0).then_some(b','));
                write_with_dates(walker, shape.children[0], item, out);
            }
            out.push(b']');
        }
        (form, _) => match json.text().parse().ok().and_then(|it| iso(form, it, walker.fraction_digits(index))) {
            Some(text) => weir_json::write_string(&text, out),
            None => json.write(out),
        },
    }
}

/// Formats days since 1970, or a time in a unit that has `digits` decimal places of a second.
fn iso(form: Form, number: i64, digits: u32) -> Option<String> {
    let per_second = 10_i64.pow(digits);
    let seconds = match form {
        Form::Date => number.checked_mul(DAY_SECONDS)?,
        Form::Time | Form::Timestamp | Form::LocalTimestamp => number.div_euclid(per_second),
        _ => return None,
    };
    let at = OffsetDateTime::from_unix_timestamp(seconds).ok().filter(|at| (0..=9999).contains(&at.year()))?;
    let date = format!("{:04}-{:02}-{:02}", at.year(), u8::from(at.month()), at.day());
    let fraction = number.rem_euclid(per_second);
    let width = digits as usize;
    let time = format!("{:02}:{:02}:{:02}.{fraction:0width$}", at.hour(), at.minute(), at.second());
    match form {
        Form::Date => Some(date),
        Form::Time => (0..DAY_SECONDS).contains(&seconds).then_some(time),
        Form::Timestamp => Some(format!("{date}T{time}Z")),
        _ => Some(format!("{date}T{time}")),
    }
}

#[cfg(test)]
mod tests {
    use weir_schema::Origin;

    use super::*;

    #[test]
    fn dates_and_times_keep_all_their_digits_at_any_depth() {
        let logical = |base: &str, name: &str| format!(r#"{{"type":"{base}","logicalType":"{name}"}}"#);
        let date = logical("int", "date");
        let cases = [
            (date.clone(), "-3652", r#""1960-01-02""#),
            (date.clone(), "2147483647", "2147483647"),
            (date.clone(), r#""12""#, r#""12""#),
            (format!(r#"["null",{date}]"#), "1", r#""1970-01-02""#),
            (format!(r#"["long",{date}]"#), "1", "1"),
            (format!(r#"{{"type":"array","items":["null",{date}]}}"#), "[0,null]", r#"["1970-01-01",null]"#),
            (format!(r#"{{"type":"map","values":{date}}}"#), r#"{"k":0}"#, r#"{"k":"1970-01-01"}"#),
            (logical("int", "time-millis"), "3600001", r#""01:00:00.001""#),
            (logical("int", "time-millis"), "-1", "-1"),
            (logical("long", "timestamp-millis"), "-1", r#""1969-12-31T23:59:59.999Z""#),
            (logical("long", "timestamp-nanos"), "1", r#""1970-01-01T00:00:00.000000001Z""#),
            (logical("long", "local-timestamp-micros"), "1000000", r#""1970-01-01T00:00:01.000000""#),
        ];
        for (kind, value, expected) in cases {
            let fields =
                format!(r#"{{"name":"n","type":"int"}},{{"name":"gone","type":{date}}},{{"name":"t","type":{kind}}}"#);
            let text = format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
            let schema = Arc::new(Schema::parse(Format::Avro, &text, &[], Origin::New).unwrap());
            let json = format!(r#"{{"n":5,"t":{value}}}"#);
            let mut out = Vec::new();
            write_with_dates(
                &Walker::new(&schema, &[], 0).unwrap(),
                ROOT,
                Json::parse(json.as_bytes()).unwrap(),
                &mut out,
            );
            assert_eq!(String::from_utf8(out).unwrap(), format!(r#"{{"n":5,"t":{expected}}}"#));
        }
    }
}
