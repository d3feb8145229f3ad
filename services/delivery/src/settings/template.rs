//! The templates of `--prefix` and `--index`: text with parts of a record in braces, as in `{value.country}/{yyyy}`.

use time::OffsetDateTime;

const MAX_TEMPLATE_BYTES: usize = 512;
/// The first and the last second with a year of four digits.
const FIRST_SECOND: i64 = -62_167_219_200;
const LAST_SECOND: i64 = 253_402_300_799;

/// A name that depends on a record.
#[derive(Clone, Debug)]
pub struct Template(Vec<Part>);

/// A part of a template. Times are the record's, in UTC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// Text outside braces.
    Text(String),
    /// `{yyyy}`.
    Year,
    /// `{MM}`.
    Month,
    /// `{dd}`.
    Day,
    /// `{HH}`.
    Hour,
    /// A part that the target fills in.
    Field(Field),
}

/// A part of a record other than its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Field {
    /// `{topic}`.
    Topic,
    /// `{partition}`.
    Partition,
    /// `{key}` with an empty path, or `{key.a.b}`.
    Key(Vec<String>),
    /// `{value.a.b}`.
    Value(Vec<String>),
}

impl Template {
    /// Reads a template.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > MAX_TEMPLATE_BYTES || text.contains(char::is_control) {
            return Err(format!("write one line of up to {MAX_TEMPLATE_BYTES} bytes"));
        }
        let (mut parts, mut rest) = (Vec::new(), text);
        while !rest.is_empty() {
            let (plain, braced) = rest.split_at(rest.find(['{', '}']).unwrap_or(rest.len()));
            if plain.is_empty() {
                let pair = braced.strip_prefix('{').and_then(|inner| inner.split_once('}'));
                let (name, after) = pair.filter(|(name, _)| !name.contains('{')).ok_or("each { needs its }")?;
                parts.push(Part::named(name)?);
                rest = after;
            } else {
                parts.push(Part::Text(plain.to_owned()));
                rest = braced;
            }
        }
        Ok(Self(parts))
    }

    /// Returns the parts in their order.
    pub fn parts(&self) -> &[Part] {
        &self.0
    }

    /// Returns the name for a record. `fill` appends a field, and must escape it. A time beyond the years 0 to 9999
    /// counts as the nearest within them.
    pub fn render(&self, timestamp_ms: i64, fill: &mut dyn FnMut(&Field, &mut String)) -> String {
        let second = timestamp_ms.div_euclid(1000).clamp(FIRST_SECOND, LAST_SECOND);
        let time = OffsetDateTime::from_unix_timestamp(second).expect("the year has four digits");
        let digits = |number: u8| [number / 10, number % 10].map(|digit| char::from(b'0' + digit));
        let mut name = String::new();
        for part in &self.0 {
            match part {
                Part::Text(text) => name.push_str(text),
                Part::Year => {
                    name.extend(digits((time.year() / 100) as u8));
                    name.extend(digits((time.year() % 100) as u8));
                }
                Part::Month => name.extend(digits(time.month().into())),
                Part::Day => name.extend(digits(time.day())),
                Part::Hour => name.extend(digits(time.hour())),
                Part::Field(field) => fill(field, &mut name),
            }
        }
        name
    }

    /// Returns the name for a harmless record, by which the template's own text is judged.
    pub(super) fn sample(&self) -> String {
        self.render(0, &mut |_, name| name.push('x'))
    }
}

impl Part {
    fn named(name: &str) -> Result<Self, String> {
        let owned = |path: &[&str]| path.iter().map(|step| (*step).to_owned()).collect();
        Ok(match name.split('.').collect::<Vec<_>>().as_slice() {
            ["yyyy"] => Self::Year,
            ["MM"] => Self::Month,
            ["dd"] => Self::Day,
            ["HH"] => Self::Hour,
            ["topic"] => Self::Field(Field::Topic),
            ["partition"] => Self::Field(Field::Partition),
            ["key", path @ ..] if !path.contains(&"") => Self::Field(Field::Key(owned(path))),
            ["value", path @ ..] if !path.is_empty() && !path.contains(&"") => Self::Field(Field::Value(owned(path))),
            _ => {
                let known = "{yyyy}, {MM}, {dd}, {HH}, {topic}, {partition}, {key} or {value.FIELD}";
                return Err(format!("{{{name}}} is unknown: write {known}"));
            }
        })
    }
}
