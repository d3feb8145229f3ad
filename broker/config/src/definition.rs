//! The definition of one configuration key: its name, type, bounds, default and meaning.
//!
//! Checks a value against its definition, with messages in the form that Kafka's clients show. Never reads a file, the
//! environment or the cluster's state.

use std::borrow::Cow;
use std::fmt;

use super::secrets::{self, HIDDEN};

/// The type of a key's value, with its bounds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// `true` or `false`.
    Boolean,
    /// A 16-bit number within bounds, both inclusive.
    Short(i64, i64),
    /// A 32-bit number within bounds, both inclusive.
    Int(i64, i64),
    /// A 32-bit number that equals the first value, or lies within the bounds, both inclusive.
    IntOr(i64, i64, i64),
    /// A 64-bit number within bounds, both inclusive.
    Long(i64, i64),
    /// A fraction within bounds, both inclusive.
    Double(f64, f64),
    /// Any text.
    String,
    /// Any text but the empty one.
    NonEmptyString,
    /// A secret text, which is never shown.
    Password,
    /// The name of a JVM class.
    Class,
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// One of these words, in any case.
    OneOfAnyCase(&'static [&'static str]),
    /// Words separated by commas.
    List,
    /// Words separated by commas, each one of these.
    ListOf(&'static [&'static str]),
    /// Pairs of partition and broker, or `*` for all (KIP-73).
    ThrottledReplicas,
    /// `earliest`, `latest`, or `by_duration:` and a duration in ISO-8601 (KIP-932).
    ShareOffsetReset,
}

/// When a change of the key takes effect (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    /// At the next start.
    ReadOnly,
    /// At once, for one broker alone.
    PerBroker,
    /// At once, for one broker or for all.
    ClusterWide,
}

/// Whether the key has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The key works as documented.
    Acts,
    /// The key is accepted and shown, because Kafka's tools and files use it, but changes nothing, for this reason.
    None(&'static str),
}

/// A configuration key.
#[derive(Clone, Copy, Debug)]
pub struct Definition {
    /// Kafka's name for it.
    pub name: &'static str,
    /// Type and bounds.
    pub kind: Kind,
    /// The value if none is set; `None` is Kafka's null.
    pub default: Option<&'static str>,
    /// When a change takes effect.
    pub update: Update,
    /// Whether it has an effect.
    pub effect: Effect,
    /// Its documentation, in a sentence or two.
    pub doc: &'static str,
}

impl Definition {
    pub(crate) const fn new(
        name: &'static str,
        kind: Kind,
        default: Option<&'static str>,
        update: Update,
        doc: &'static str,
    ) -> Self {
        Self { name, kind, default, update, effect: Effect::Acts, doc }
    }

    /// Marks the key as accepted without effect, for the reason `why`.
    pub(crate) const fn without_effect(mut self, why: &'static str) -> Self {
        self.effect = Effect::None(why);
        self
    }

    /// Its documentation, with the reason if it has no effect.
    pub fn documentation(&self) -> String {
        match self.effect {
            Effect::Acts => self.doc.to_owned(),
            Effect::None(why) => format!("{} No effect: {why}.", self.doc),
        }
    }

    /// Whether the value must not be shown.
    pub fn is_sensitive(&self) -> bool {
        matches!(self.kind, Kind::Password)
    }

    /// Whether the key has an effect that only a start gives it, although Kafka lists it as dynamic.
    pub(super) fn is_read_only_at_start(&self) -> bool {
        self.effect == Effect::Acts && (self.name.starts_with("sasl.") || self.name == super::providers::PROVIDERS)
    }

    /// Whether the value is a list that APPEND and SUBTRACT apply to (KIP-339).
    pub fn is_list(&self) -> bool {
        matches!(self.kind, Kind::List | Kind::ListOf(_) | Kind::ThrottledReplicas)
    }

    /// `value` as Kafka shows it (`ConfigDef.convertToString`): without blanks around it or around the words of a list,
    /// and with one form for each number and truth value.
    pub fn canonical<'v>(&self, value: &'v str) -> Cow<'v, str> {
        let value = value.trim();
        let canonical = match self.kind {
            Kind::Boolean => Some(value.to_ascii_lowercase()),
            Kind::Short(..) | Kind::Int(..) | Kind::IntOr(..) | Kind::Long(..) => {
                value.parse::<i64>().ok().map(|number| number.to_string())
            }
            // `Double.toString` writes exponents beyond these bounds.
            Kind::Double(..) => {
                let number = value.parse::<f64>().ok().filter(|number| (1e-3..1e7).contains(number) || *number == 0.0);
                number.map(|number| format!("{number:?}"))
            }
            Kind::List | Kind::ListOf(_) | Kind::ThrottledReplicas => {
                Some(value.split(',').map(str::trim).collect::<Vec<_>>().join(","))
            }
            _ => None,
        };
        canonical.filter(|canonical| canonical != value).map_or(Cow::Borrowed(value), Cow::Owned)
    }

    /// Checks `value`, and returns it without surrounding white space.
    pub fn check<'v>(&self, value: &'v str) -> Result<&'v str, ConfigError> {
        let value = value.trim();
        let wrong = |reason: String| ConfigError { key: self.name.to_owned(), value: self.shown(value), reason };
        match self.kind {
            Kind::Boolean => {
                if !matches!(value.to_ascii_lowercase().as_str(), "true" | "false") {
                    return Err(wrong("Expected value to be either true or false".into()));
                }
            }
            Kind::Short(min, max) => self.check_number(value, min, max, "SHORT")?,
            Kind::Int(min, max) => self.check_number(value, min, max, "INT")?,
            Kind::IntOr(other, ..) if value.parse() == Ok(other) => {}
            Kind::IntOr(other, min, max) => {
                let number: i32 = value.parse().map_err(|_| wrong("Not a number of type INT".into()))?;
                if !(min..=max).contains(&i64::from(number)) {
                    return Err(wrong(format!("Value must be between {min} and {max} or equal to {other}")));
                }
            }
            Kind::Long(min, max) => self.check_number(value, min, max, "LONG")?,
            Kind::Double(min, max) => {
                let number: f64 = value.parse().map_err(|_| wrong("Not a number of type DOUBLE".into()))?;
                if !(min..=max).contains(&number) {
                    return Err(wrong(format!("Value must be between {min} and {max}")));
                }
            }
            Kind::OneOf(words) => {
                if !words.contains(&value) {
                    return Err(wrong(format!("String must be one of: {}", words.join(", "))));
                }
            }
            Kind::OneOfAnyCase(words) => {
                if !words.iter().any(|word| word.eq_ignore_ascii_case(value)) {
                    return Err(wrong(format!("String must be one of (case insensitive): {}", words.join(", "))));
                }
            }
            Kind::ListOf(words) => {
                if list(value).any(|word| !words.contains(&word)) {
                    return Err(wrong(format!("String must be one of: {}", words.join(", "))));
                }
            }
            Kind::ThrottledReplicas => {
                if value != "*" && !list(value).all(is_replica) {
                    let form = "[partitionId]:[brokerId],[partitionId]:[brokerId],...";
                    let reason = format!(
                        "{} must be the literal '*' or a list of replicas in the following format: {form}",
                        self.name
                    );
                    return Err(ConfigError { value: format!("[{value}]"), ..wrong(reason) });
                }
            }
            Kind::ShareOffsetReset => {
                let duration = value.strip_prefix("by_duration:");
                if !matches!(value, "earliest" | "latest") && duration.and_then(duration_ms).is_none() {
                    return Err(wrong(format!(
                        "Invalid value `{value}` for configuration {}. The value must be either 'earliest', 'latest' or of the \
                         format 'by_duration:<PnDTnHnMn.nS>'.",
                        self.name
                    )));
                }
            }
            Kind::NonEmptyString if value.is_empty() => return Err(wrong("String must be non-empty".into())),
            Kind::String | Kind::NonEmptyString | Kind::Password | Kind::Class | Kind::List => {}
        }
        Ok(value)
    }

    fn check_number(&self, value: &str, min: i64, max: i64, type_name: &str) -> Result<(), ConfigError> {
        let reason = match value.parse::<i64>() {
            Ok(number) if (min..=max).contains(&number) => return Ok(()),
            Ok(number) if number < min => format!("Value must be at least {min}"),
            Ok(_) => format!("Value must be no more than {max}"),
            Err(_) => format!("Not a number of type {type_name}"),
        };
        Err(ConfigError { key: self.name.to_owned(), value: value.to_owned(), reason })
    }

    fn shown(&self, value: &str) -> String {
        if self.is_sensitive() { HIDDEN.to_owned() } else { value.to_owned() }
    }
}

/// An ISO-8601 duration of days and smaller units, not negative, such as `P1DT2H30M`, in milliseconds.
pub fn duration_ms(text: &str) -> Option<i64> {
    let text = text.strip_prefix('P')?;
    let (days, time) = text.split_once('T').map_or((text, None), |(days, time)| (days, Some(time)));
    let seconds = |mut text: &str, units: &[(char, f64)]| {
        let (mut units, mut sum) = (units.iter(), 0.0);
        while let Some(end) = text.find(|c: char| c.is_ascii_alphabetic()) {
            let number = text[..end].parse::<f64>().ok().filter(|number| *number >= 0.0)?;
            sum += number * units.find(|(unit, _)| text[end..].starts_with(*unit))?.1;
            text = &text[end + 1..];
        }
        text.is_empty().then_some(sum)
    };
    let says_something = time.map_or(!days.is_empty(), |time| !time.is_empty());
    let of_time = seconds(time.unwrap_or_default(), &[('H', 3600.0), ('M', 60.0), ('S', 1.0)])?;
    says_something.then_some(((seconds(days, &[('D', 86_400.0)])? + of_time) * 1000.0) as i64)
}

/// Whether `pair` has the form `partition:broker`.
fn is_replica(pair: &str) -> bool {
    let is_number = |text: &str| text.parse::<i32>().is_ok_and(|number| number >= 0);
    pair.split_once(':').is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
}

impl fmt::Display for Kind {
    /// Describes the allowed values in words.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Kind::Boolean => f.write_str("true, false"),
            Kind::Short(min, max) | Kind::Int(min, max) | Kind::Long(min, max) => write_range(f, *min, *max),
            Kind::IntOr(other, min, max) => write!(f, "{other}, {min} to {max}"),
            Kind::Double(f64::MIN, f64::MAX) => f.write_str("number"),
            Kind::Double(min, max) => write!(f, "{min} to {max}"),
            Kind::String | Kind::NonEmptyString => f.write_str("text"),
            Kind::Password => f.write_str("secret"),
            Kind::Class => f.write_str("class"),
            Kind::OneOf(words) | Kind::OneOfAnyCase(words) => f.write_str(&words.join(", ")),
            Kind::List => f.write_str("list"),
            Kind::ListOf(words) => write!(f, "list of {}", words.join(", ")),
            Kind::ShareOffsetReset => f.write_str("earliest, latest, by_duration:PnDTnHnMn.nS"),
            Kind::ThrottledReplicas => f.write_str("*, or list of partition:broker"),
        }
    }
}

fn write_range(f: &mut fmt::Formatter<'_>, min: i64, max: i64) -> fmt::Result {
    // Kafka accepts -1 for no limit, and also every value below it, which no operator would use.
    const LOWEST_INT: i64 = -(i32::MAX as i64);
    match (min, max) {
        (..=LOWEST_INT, _) => f.write_str("number"),
        (_, i64::MAX) => write!(f, "{min} or more"),
        (_, max) if max == i64::from(i32::MAX) => write!(f, "{min} or more"),
        _ => write!(f, "{min} to {max}"),
    }
}

/// The words of a list value.
pub fn list(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|word| !word.is_empty())
}

/// A value that its key does not accept.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ConfigError {
    /// The key that was set.
    pub key: String,
    /// The value that it was given.
    pub value: String,
    /// The reason for the refusal, with the allowed range.
    pub reason: String,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&secrets::invalid_value(&self.key, &self.value, &self.reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn definition(kind: Kind) -> Definition {
        Definition::new("some.key", kind, None, Update::ReadOnly, "")
    }

    #[track_caller]
    fn check(kind: Kind, value: &str, expected: Result<&str, &str>) {
        let found = definition(kind).check(value).map_err(|e| e.reason);
        assert_eq!(found, expected.map_err(str::to_owned));
    }

    #[test]
    fn numbers_are_bounded_and_the_bound_is_named() {
        check(Kind::Int(1, 9), " 9 ", Ok("9"));
        check(Kind::Int(1, 9), "0", Err("Value must be at least 1"));
        check(Kind::Int(1, 9), "10", Err("Value must be no more than 9"));
        check(Kind::Long(0, 9), "many", Err("Not a number of type LONG"));
        check(Kind::IntOr(-1, 1, 9), "-1", Ok("-1"));
        check(Kind::IntOr(-1, 1, 9), "0", Err("Value must be between 1 and 9 or equal to -1"));
    }

    #[test]
    fn words_must_be_known() {
        check(Kind::OneOf(&["a", "b"]), "b", Ok("b"));
        check(Kind::OneOf(&["a", "b"]), "c", Err("String must be one of: a, b"));
        check(Kind::ThrottledReplicas, "0:1, 1:2", Ok("0:1, 1:2"));
        check(Kind::OneOfAnyCase(&["a", "b"]), "B", Ok("B"));
        check(Kind::ListOf(&["a", "b"]), "a, b", Ok("a, b"));
        check(Kind::ListOf(&["a", "b"]), "a,c", Err("String must be one of: a, b"));
    }

    #[test]
    fn a_value_is_shown_as_kafka_shows_it() {
        let canonical = |kind, value| definition(kind).canonical(value).into_owned();
        assert_eq!(canonical(Kind::Int(1, 9), "\t+07 "), "7");
        assert_eq!(canonical(Kind::Double(0.0, 1.0), "1"), "1.0");
        assert_eq!(canonical(Kind::Double(0.0, 1.0), "0.50"), "0.5");
        assert_eq!(canonical(Kind::Double(0.0, 1.0), "0"), "0.0");
        assert_eq!(canonical(Kind::Boolean, "TRUE\n"), "true");
        assert_eq!(canonical(Kind::ListOf(&["a", "b"]), " a , b "), "a,b");
        assert_eq!(canonical(Kind::String, " A, b\n"), "A, b");
        assert_eq!(canonical(Kind::Int(1, 9), " many "), "many", "it may be stored");
    }

    #[test]
    fn a_duration_is_as_iso_8601_writes_it() {
        for good in ["P1D", "PT1H", "P1DT2H30M", "PT0.5S"] {
            assert!(duration_ms(good).is_some(), "{good}");
        }
        for bad in ["", "P", "PT", "1H", "PT1", "PT1D", "P1H", "PT1S1M", "PT-1S", "PTxS"] {
            assert_eq!(duration_ms(bad), None, "{bad}");
        }
        assert_eq!(duration_ms("P1DT2H3M4.5S"), Some(93_784_500));
    }

    #[test]
    fn a_password_is_not_repeated_in_its_error() {
        let wrong = definition(Kind::Password).shown("secret");
        assert_eq!(wrong, "[hidden]");
    }
}
