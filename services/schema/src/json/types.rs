//! Sets of JSON types. A number is an integer or a fraction, so every value has exactly one type.

use std::fmt;

use serde_json::Value;

/// A set of types; by default, all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Types(u8);

impl Types {
    pub(super) const NONE: Self = Self(0);
    pub(super) const NULL: Self = Self(1);
    pub(super) const BOOLEAN: Self = Self(1 << 1);
    pub(super) const INTEGER: Self = Self(1 << 2);
    pub(super) const FRACTION: Self = Self(1 << 3);
    pub(super) const STRING: Self = Self(1 << 4);
    pub(super) const ARRAY: Self = Self(1 << 5);
    pub(super) const OBJECT: Self = Self(1 << 6);
    pub(super) const ALL: Self = Self((1 << 7) - 1);
    pub(super) const NUMBER: Self = Self::INTEGER.or(Self::FRACTION);

    const NAMES: [(&str, Self); 7] = [
        ("object", Self::OBJECT),
        ("array", Self::ARRAY),
        ("string", Self::STRING),
        ("number", Self::NUMBER),
        ("integer", Self::INTEGER),
        ("boolean", Self::BOOLEAN),
        ("null", Self::NULL),
    ];

    /// Reads the value of the keyword `type`.
    pub(super) fn parse(names: &Value) -> Option<Self> {
        let named = |name: &Value| Self::NAMES.iter().find(|it| name == it.0).map(|it| it.1);
        match names {
            Value::Array(names) => names.iter().try_fold(Self::NONE, |all, name| Some(all.or(named(name)?))),
            name => named(name),
        }
    }

    pub(super) fn of(value: &Value) -> Self {
        match value {
            Value::Null => Self::NULL,
            Value::Bool(_) => Self::BOOLEAN,
            Value::Number(number) if number.as_f64().is_some_and(|it| it.fract() != 0.0) => Self::FRACTION,
            Value::Number(_) => Self::INTEGER,
            Value::String(_) => Self::STRING,
            Value::Array(_) => Self::ARRAY,
            Value::Object(_) => Self::OBJECT,
        }
    }

    pub(super) const fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.and(other) != Self::NONE
    }

    pub(super) fn contains(self, other: Self) -> bool {
        self.and(other) == other
    }

    /// Returns each member as a set of its own.
    pub(super) fn each(self) -> impl Iterator<Item = Self> {
        (0..u8::BITS).map(|bit| Self(1 << bit)).filter(move |it| self.contains(*it))
    }
}

impl Default for Types {
    fn default() -> Self {
        Self::ALL
    }
}

impl fmt::Display for Types {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hidden = if self.contains(Self::FRACTION) { Self::INTEGER } else { Self::NUMBER };
        let names = Self::NAMES.iter().filter(|it| self.overlaps(it.1) && it.1 != hidden).map(|it| it.0);
        match *self {
            Self::NONE => f.write_str("no value"),
            Self::ALL => f.write_str("any type"),
            _ => f.write_str(&Vec::from_iter(names).join(" or ")),
        }
    }
}
