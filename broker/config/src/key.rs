//! Typed keys of broker settings.
//!
//! `key!("fetch.max.bytes")` finds the key's row while the crate compiles. The build fails if there is no such row, or if
//! the row does not fit the type that is read: another kind, no default, or bounds that the type cannot hold.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use super::broker_keys::row_of;
use super::definition::{Definition, Kind};

/// The [`Key`] of this name. Its type follows from its use.
#[macro_export]
macro_rules! setting_key {
    ($name:expr) => {
        const { $crate::Key::named($name) }
    };
}
pub use setting_key as key;

/// A broker key that is read as a `T`. It dereferences to its name.
pub struct Key<T> {
    definition: &'static Definition,
    read_as: PhantomData<fn() -> T>,
}

/// The type of a key that is read as it was written. Every key can be.
#[derive(Debug)]
pub enum Text {}

/// A type that keys are read as.
pub trait ReadAs {
    /// The values that it holds.
    const VALUES: Values;
}

/// The values of a type.
#[derive(Debug)]
pub enum Values {
    /// Any text, or none.
    Texts,
    /// `true` and `false`.
    Booleans,
    /// Whole numbers within bounds, both inclusive.
    Numbers(i128, i128),
}

impl ReadAs for Text {
    const VALUES: Values = Values::Texts;
}

impl ReadAs for bool {
    const VALUES: Values = Values::Booleans;
}

/// A type of whole numbers that keys are read as.
pub trait Number: ReadAs + std::str::FromStr<Err: fmt::Debug> {}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl ReadAs for $number {
            const VALUES: Values = Values::Numbers(<$number>::MIN as i128, <$number>::MAX as i128);
        }
        impl Number for $number {}
    )*};
}
numbers!(i16, i32, i64, u32, u64, usize);

impl<T: ReadAs> Key<T> {
    /// The key of this name. Use `key!`, which calls this at compile time.
    ///
    /// # Panics
    /// If there is no such key, or it cannot be read as a `T`.
    pub const fn named(name: &str) -> Self {
        let definition = row_of(name).expect("no broker key has this name");
        let fits = match (T::VALUES, definition.kind) {
            (Values::Texts, _) => true,
            _ if definition.default.is_none() => false,
            (Values::Booleans, Kind::Boolean) => true,
            (Values::Numbers(least, most), Kind::Short(min, max) | Kind::Int(min, max) | Kind::Long(min, max)) => {
                least <= min as i128 && max as i128 <= most
            }
            (Values::Numbers(least, most), Kind::IntOr(other, min, max)) => {
                least <= other as i128 && least <= min as i128 && other as i128 <= most && max as i128 <= most
            }
            _ => false,
        };
        assert!(fits, "the key has no default, or values that this type cannot hold");
        Self { definition, read_as: PhantomData }
    }
}

impl<T> Key<T> {
    /// The key's name.
    pub const fn name(self) -> &'static str {
        self.definition.name
    }

    /// The key's row.
    pub(crate) fn definition(self) -> &'static Definition {
        self.definition
    }

    /// The same key, to be read as text.
    pub fn as_text(self) -> Key<Text> {
        Key { definition: self.definition, read_as: PhantomData }
    }

    /// The value that was `set`, or else the default; empty if there is neither.
    pub(crate) fn text(self, set: Option<&str>) -> &str {
        set.or(self.definition.default).unwrap_or_default()
    }
}

impl Key<bool> {
    /// The value that was `set`, or else the default.
    pub fn flag(self, set: Option<&str>) -> bool {
        self.text(set).eq_ignore_ascii_case("true")
    }
}

impl<T: Number> Key<T> {
    /// The value that was `set` and has passed the row's check, or else the default.
    pub fn number(self, set: Option<&str>) -> T {
        // The check reads an `i64`, which may be written `-0`.
        let text = self.text(set);
        let text = if text.parse() == Ok(0_i64) { "0" } else { text };
        text.parse().expect("the value lies within the row's bounds, and those within the type's")
    }
}

impl<T> Clone for Key<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Key<T> {}

impl<T> Deref for Key<T> {
    type Target = str;

    fn deref(&self) -> &str {
        self.definition.name
    }
}

impl<T> fmt::Display for Key<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}

impl<T> fmt::Debug for Key<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    /// `key!` turns each of these panics into an error of the compiler.
    #[test]
    fn a_key_must_exist_and_fit_its_type() {
        assert!(catch_unwind(|| Key::<Text>::named("fetch.max.byte")).is_err());
        assert!(catch_unwind(|| Key::<bool>::named("fetch.max.bytes")).is_err());
        assert!(catch_unwind(|| Key::<i16>::named("fetch.max.bytes")).is_err());
        assert!(catch_unwind(|| Key::<usize>::named("socket.send.buffer.bytes")).is_err(), "it may be -1");
        assert!(catch_unwind(|| Key::<i64>::named("log.retention.ms")).is_err(), "it has no default");
    }

    #[test]
    fn a_key_reads_its_value_or_its_default() {
        let slots: Key<usize> = key!("max.incremental.fetch.session.cache.slots");
        assert_eq!([None, Some("+7"), Some("-0")].map(|set| slots.number(set)), [1000, 7, 0]);
    }
}
