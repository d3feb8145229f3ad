//! Values with a declared type that cannot go into their column as they are: logical types, and types that have changed.
//!
//! Such a value is written as JSON and read like plain JSON. So all formats have the same rules for what fits.

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_json::{Json, Kind as JsonKind};
use weir_schema::Logical;
use weir_schema::shape::{Form, Time, Value};

use super::json;
use super::plan::kind_of;
use super::row::Row;
use super::times;
use super::tree::Kind;
use crate::entry::BadRecord;
use crate::types::{DAY_MICROS, Primitive, READABLE_DAYS, READABLE_MICROS};

/// The numbers that Debezium sends for PostgreSQL's `infinity` and `-infinity`, whatever the unit. For its own types, newer
/// releases send the largest and smallest integers.
const INFINITY: i64 = 9_223_372_036_825_200_000;
const MINUS_INFINITY: i64 = -9_223_372_036_832_400_000;
const INFINITE_TIMESTAMPS: [i64; 4] = [INFINITY, MINUS_INFINITY, i64::MAX, i64::MIN];
/// The same for dates. Older versions of Debezium send the second number.
const INFINITY_DAYS: [i64; 2] = [2_146_033_979, -2_147_472_692];
const MINUS_INFINITY_DAYS: i64 = -2_147_472_691;
/// The longest decimal that is converted, and the largest scale. Conversion takes quadratic time. Both cover PostgreSQL's
/// `numeric(1000, S)`, whose negative scales Debezium sends as `2048 + S`.
const MAX_DECIMAL_BYTES: usize = 1280;
const MAX_SCALE: u32 = 2047;
/// The largest scale that a column of PostgreSQL really has. The zeros of a larger one are padding.
const MAX_DECLARED_SCALE: i32 = 1000;
/// The decimal digits that one division yields. 64 bits hold them and another byte.
const GROUP_DIGITS: usize = 16;

/// The way in which JSON holds bytes.
#[derive(Clone, Copy)]
pub enum Encoding {
    /// That of Protobuf and of Kafka Connect.
    Base64,
    /// Avro's: a character for each byte.
    Latin1,
}

/// Puts a value of the type `form` into a column of any type.
pub(super) fn put(row: &mut Row<'_>, node: usize, form: Form, value: Value<'_>) -> Result<(), BadRecord> {
    if kind_of(form) == Some(row.tree[node].kind) && row.try_put(node, value)? {
        return Ok(());
    }
    json::read_value(row, node, to_json(form, value).as_bytes())
}

/// Puts a date or time of Avro or Protobuf. `_rest` has the original if the column has none, or lacks its nanoseconds.
#[inline]
pub(super) fn put_time(row: &mut Row<'_>, node: usize, form: Form, time: Time) -> Result<(), BadRecord> {
    let readable = match form {
        Form::Date => READABLE_DAYS,
        Form::Time => 0..=DAY_MICROS - 1,
        _ => READABLE_MICROS,
    };
    match (time.integer(), time) {
        (Some(number), _) if readable.contains(&number) => {
            put(row, node, form, Value::Integer(number))?;
            if time.remainder_nanos() == 0 { Ok(()) } else { row.keep(node, &original(time)) }
        }
        (Some(micros), _) if form == Form::Time && row.tree[node].kind.primitive() == Some(Primitive::String) => {
            json::read_value(row, node, format!("\"{}\"", times::clock(i128::from(micros) * 1000)).as_bytes())
        }
        (_, Time::Millis(end @ (INFINITY | MINUS_INFINITY))) => put_infinity(row, node, end > 0),
        _ => json::read_value(row, node, original(time).as_bytes()),
    }
}

/// The JSON of a time: Avro's number, Protobuf's text, or the fields of a `Timestamp` that has no text.
fn original(time: Time) -> String {
    match time {
        Time::Plain(count) | Time::Millis(count) | Time::Nanos(count) => count.to_string(),
        Time::Parts { seconds, nanos } => {
            let text = time.integer().and_then(|micros| {
                let date = times::text(micros.div_euclid(DAY_MICROS), Primitive::Date)?;
                let clock = times::clock((micros.rem_euclid(DAY_MICROS) * 1000 + time.remainder_nanos()).into());
                Some(format!("\"{date}T{clock}Z\""))
            });
            text.unwrap_or_else(|| format!(r#"{{"seconds":{seconds},"nanos":{nanos}}}"#))
        }
    }
}

fn to_json(form: Form, value: Value<'_>) -> String {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let column = kind_of(form).and_then(Kind::primitive);
    match (value, form) {
        (Value::Boolean(truth), _) => truth.to_string(),
        (Value::Integer(number), _) => {
            column.and_then(|column| times::text(number, column)).map_or(number.to_string(), |text| quoted(&text))
        }
        (Value::Real(real), _) if real.is_nan() => quoted("NaN"),
        (Value::Real(real), _) if real.is_infinite() => quoted(if real > 0.0 { "Infinity" } else { "-Infinity" }),
        (Value::Real(real), Form::Float) => format!("{:?}", real as f32),
        (Value::Real(real), _) => format!("{real:?}"),
        (Value::Decimal(digits), Form::Decimal { scale, .. }) => with_point(&digits.to_string(), scale.into()),
        (Value::Decimal(digits), _) => digits.to_string(),
        (Value::Text(text), _) => quoted(&String::from_utf8_lossy(text)),
        (Value::Bytes(bytes), _) => quoted(&BASE64_STANDARD.encode(bytes)),
    }
}

/// Puts a value of a logical type, which is not null. One that is not what its type says is read as plain JSON.
pub(super) fn put_logical(
    row: &mut Row<'_>,
    node: usize,
    logical: Logical,
    value: Json<'_>,
    encoding: Encoding,
) -> Result<(), BadRecord> {
    let integer = value.text().parse::<i64>().ok();
    let (converted, is_exact) = match (logical, integer) {
        (Logical::Timestamp(_) | Logical::LocalTimestamp(_), Some(end)) if INFINITE_TIMESTAMPS.contains(&end) => {
            return put_infinity(row, node, end > 0);
        }
        (Logical::Date, Some(end)) if INFINITY_DAYS.contains(&end) || end == MINUS_INFINITY_DAYS => {
            return put_infinity(row, node, end != MINUS_INFINITY_DAYS);
        }
        (Logical::ZonedTimestamp, _) if let end @ (r#""infinity""# | r#""-infinity""#) = value.text() => {
            return put_infinity(row, node, !end.contains('-'));
        }
        (Logical::Decimal { scale, .. }, _) if let Some(number) = decimal(value, scale, encoding) => {
            return json::read_value(row, node, number.as_bytes());
        }
        (Logical::Date, _) => (integer.or_else(|| days_of(value)).filter(|days| READABLE_DAYS.contains(days)), true),
        (Logical::Time(unit), _) if let Some(count) = integer.or_else(|| nanos_of(value)) => {
            let text = times::clock(i128::from(count) * i128::from(unit));
            return json::read_value(row, node, format!("\"{text}\"").as_bytes());
        }
        (Logical::Timestamp(unit) | Logical::LocalTimestamp(unit), _) => {
            let (micros, is_exact) = micros(integer, unit);
            (micros.filter(|micros| READABLE_MICROS.contains(micros)), is_exact)
        }
        _ => (None, true),
    };
    let Some(converted) = converted else { return json::read_value(row, node, value.text().as_bytes()) };
    put(row, node, logical.form(), Value::Integer(converted))?;
    if is_exact { Ok(()) } else { row.keep(node, value.text()) }
}

/// Stores the last or first time that readers can hold, so that comparisons stay right. `_rest` has the word.
fn put_infinity(row: &mut Row<'_>, node: usize, is_future: bool) -> Result<(), BadRecord> {
    let word = if is_future { r#""infinity""# } else { r#""-infinity""# };
    let readable = match row.tree[node].kind {
        Kind::Primitive(Primitive::Timestamp | Primitive::Timestamptz) => READABLE_MICROS,
        Kind::Primitive(Primitive::Date) => READABLE_DAYS,
        _ => return json::read_value(row, node, word.as_bytes()),
    };
    row.put(node, Value::Integer(if is_future { *readable.end() } else { *readable.start() }))?;
    row.keep(node, word)
}

/// The microseconds in a count of units, and whether they are exact.
fn micros(count: Option<i64>, unit_nanos: i64) -> (Option<i64>, bool) {
    let nanos = count.map(|count| i128::from(count) * i128::from(unit_nanos));
    (nanos.and_then(|nanos| nanos.div_euclid(1000).try_into().ok()), nanos.is_some_and(|nanos| nanos % 1000 == 0))
}

/// A number in a message of Protobuf, whose JSON may leave out a zero.
fn part(message: Json<'_>, name: &str) -> Option<i32> {
    let absent = (message.kind() == JsonKind::Object).then_some(0);
    message.get(name).map_or(absent, |number| number.text().parse().ok())
}

/// The days since 1970 of a `google.type.Date`.
pub fn days_of(date: Json<'_>) -> Option<i64> {
    let text = format!("{:04}-{:02}-{:02}", part(date, "year")?, part(date, "month")?, part(date, "day")?);
    Some(times::Moment::parse(&text)?.for_column(Primitive::Date)?.value)
}

/// The nanoseconds since midnight of a `google.type.TimeOfDay`.
pub fn nanos_of(time: Json<'_>) -> Option<i64> {
    let mut parts = [("hours", 24), ("minutes", 60), ("seconds", 60), ("nanos", 1_000_000_000)].into_iter();
    parts.try_fold(0, |sum, (name, end)| {
        Some(sum * end + part(time, name).map(i64::from).filter(|it| (0..end).contains(it))?)
    })
}

/// The number in the bytes of a decimal, or in a struct with such bytes and their scale.
pub fn decimal(value: Json<'_>, scale: Option<i32>, encoding: Encoding) -> Option<String> {
    let (digits, scale) = match value.kind() {
        JsonKind::Object => (value.get("value")?, part(value, "scale")?),
        _ => (value, scale?),
    };
    let text = digits.as_str()?;
    let bytes: Vec<u8> = match encoding {
        Encoding::Base64 => BASE64_STANDARD.decode(&*text).ok()?,
        Encoding::Latin1 => text.chars().map(u8::try_from).collect::<Result<_, _>>().ok()?,
    };
    let is_convertible = (1..=MAX_DECIMAL_BYTES).contains(&bytes.len()) && scale.unsigned_abs() <= MAX_SCALE;
    let number = is_convertible.then(|| with_point(&integer_text(bytes), scale))?;
    Some(if scale > MAX_DECLARED_SCALE {
        number.trim_end_matches('0').trim_end_matches('.').to_owned()
    } else {
        number
    })
}

/// The decimal digits of an integer in two's complement, big endian.
fn integer_text(mut bytes: Vec<u8>) -> String {
    let is_negative = bytes[0] >= 0x80;
    if is_negative {
        let mut carry = true;
        for byte in bytes.iter_mut().rev() {
            (*byte, carry) = (!*byte).overflowing_add(carry.into());
        }
    }
    let divisor = 10_u64.pow(GROUP_DIGITS as u32);
    let mut groups = Vec::new();
    while bytes.iter().any(|byte| *byte != 0) {
        let mut remainder = 0;
        for byte in &mut bytes {
            let dividend = remainder * 256 + u64::from(*byte);
            *byte = (dividend / divisor) as u8;
            remainder = dividend % divisor;
        }
        groups.push(remainder);
    }
    let mut text = format!("{}{}", if is_negative { "-" } else { "" }, groups.pop().unwrap_or(0));
    text.extend(groups.iter().rev().map(|group| format!("{group:0GROUP_DIGITS$}")));
    text
}

/// An integer divided by ten to the power of `scale`, as a number of JSON.
fn with_point(integer: &str, scale: i32) -> String {
    let (sign, digits) = integer.split_at(usize::from(integer.starts_with('-')));
    let places = scale.unsigned_abs() as usize;
    if scale <= 0 {
        return format!("{integer}{}", "0".repeat(if digits == "0" { 0 } else { places }));
    }
    let padded = format!("{digits:0>width$}", width = places + 1);
    let (whole, fraction) = padded.split_at(padded.len() - places);
    format!("{sign}{whole}.{fraction}")
}
