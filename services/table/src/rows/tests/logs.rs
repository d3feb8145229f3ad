//! Generated JSON with the traits of real logs, of which each record is rebuilt from its row.

use fastrand::Rng;

use super::super::times;
use super::*;
use crate::types::Field;

const NAMES: [&str; 12] = ["id", "ID", "at", "price", "a.b", "a b", "", "0", "größe", "_offset", "_rest", "`\"/"];

/// A field mostly has the type that its `habit` gives it.
fn value(habit: usize, depth: usize, random: &mut Rng) -> Value {
    let kind = if random.u8(..8) == 0 { random.usize(..12) } else { habit };
    match kind {
        0 => random.i64(..).into(),
        1 => random.i16(..).into(),
        2 => ["2026-01-02T03:04:05Z", "2026-01-02T03:04:05.123456789+02:00", "2026-01-02", "n/a"][random.usize(..4)]
            .into(),
        3 => (f64::from(random.i16(..)) / 4.0).into(),
        4 => random.bool().into(),
        5 if depth < 2 => object(depth + 1, random),
        6 if depth < 2 => (0..random.usize(..4)).map(|_| value(5, depth + 1, random)).collect(),
        7 if depth < 2 => (0..random.usize(..4)).map(|_| value(1, depth + 1, random)).collect(),
        8 if depth == 0 => {
            (0..random.usize(..40)).map(|_| (format!("k{}", random.u16(..)), value(3, 2, random))).collect()
        }
        9 if depth == 0 => (0..random.usize(..30)).fold(json!(1), |inner, _| json!({"in": inner})),
        10 => Value::Null,
        _ => String::from_iter((0..random.usize(..9)).map(|_| random.char(..'\u{200}'))).into(),
    }
}

fn object(depth: usize, random: &mut Rng) -> Value {
    let habits: Vec<_> = (0..NAMES.len()).filter(|_| random.bool()).collect();
    habits.into_iter().map(|habit| (NAMES[habit], value(habit, depth, random))).collect()
}

fn rebuilt_fields(fields: &[Field], row: &Value, is_outer: bool) -> Value {
    let fields =
        fields.iter().filter(|field| !(row[&field.name].is_null() || is_outer && names::is_ours(field.source())));
    let name = |source| if is_outer { names::outer_field(source) } else { source };
    fields.map(|field| (name(field.source()), rebuilt(&field.kind, &row[&field.name]))).collect()
}

fn rebuilt(kind: &Type, cell: &Value) -> Value {
    match (kind, cell) {
        (Type::Struct(fields), Value::Object(_)) => rebuilt_fields(fields, cell, false),
        (Type::List(element), Value::Array(items)) => items.iter().map(|item| rebuilt(&element.kind, item)).collect(),
        (Type::Primitive(column), _) if let Some(text) = cell.as_i64().and_then(|it| times::text(it, *column)) => {
            text.into()
        }
        _ => cell.clone(),
    }
}

fn overlay(value: &mut Value, rest: Value) {
    match (value, rest) {
        (Value::Array(items), Value::Object(parts)) => {
            parts.into_iter().for_each(|(index, part)| overlay(&mut items[index.parse::<usize>().unwrap()], part));
        }
        (Value::Object(members), Value::Object(parts)) => {
            parts.into_iter().for_each(|(name, part)| overlay(members.entry(name).or_insert(Value::Null), part));
        }
        (value, rest) => *value = rest,
    }
}

/// Each scalar by its path. A scalar may have become text, and an integer a double.
fn scalars(value: &Value, path: &str, found: &mut Vec<(String, String)>) {
    match value {
        Value::Null => {}
        Value::Object(members) => members.iter().for_each(|(name, it)| scalars(it, &format!("{path}.{name:?}"), found)),
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(at, it)| scalars(it, &format!("{path}[{at}]"), found))
        }
        Value::Number(number) if let Some(real) = number.as_f64().filter(|it| number.is_f64() && it.fract() == 0.0) => {
            found.push((path.to_owned(), (real as i128).to_string()));
        }
        Value::String(text) => found.push((path.to_owned(), text.trim_end_matches(".0").to_owned())),
        _ => found.push((path.to_owned(), value.to_string())),
    }
}

#[test]
fn no_value_of_a_log_is_lost() {
    for seed in 0..2 {
        let mut random = Rng::with_seed(seed);
        let mut table = Table::default();
        for commit in 0..3 {
            let mut records = Vec::from_iter((0..80).map(|_| object(0, &mut random)));
            if commit == 1 {
                records[40] = (0..3000).map(|key| (format!("w{key}"), value(key % 5, 1, &mut random))).collect();
            }
            let rows = table.write_whole(&Vec::from_iter(records.iter().map(|record| plain(record.to_string()))));
            table.assert_refused(&[]);
            assert_eq!(rows.len(), records.len());
            for (record, row) in records.iter().zip(rows) {
                let mut copy = rebuilt_fields(&table.schema.fields, &row, true);
                overlay(&mut copy, row[names::REST].as_str().unwrap_or("{}").parse().unwrap());
                let [written, read] = [record, &copy].map(|value| {
                    let mut found = Vec::new();
                    scalars(value, "", &mut found);
                    found
                });
                assert_eq!(written, read, "seed {seed}");
            }
        }
    }
}
