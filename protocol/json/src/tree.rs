//! Reads JSON of any shape into a `Value`, with bounded depth.
//!
//! `Value`'s own reader must never see foreign JSON. It reads the string under the key `$serde_json::private::RawValue` as
//! JSON, with a fresh limit of depth, so a document could pass for another one or overflow the stack.

use std::cell::Cell;
use std::fmt;
use std::ops::Deref;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use crate::surrogates;

/// The estimated memory of a value, with its share of its container's spare capacity.
const VALUE_BYTES: usize = 96;
/// The memory of the first node of an object's B-tree.
const OBJECT_BYTES: usize = 640;

/// A `Value` that is safe to deserialize. `serde_json` limits its depth to 128, and the caller the size of its text.
#[derive(Debug, Default)]
pub struct Tree(pub Value);

impl Deref for Tree {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0
    }
}

impl<'de> Deserialize<'de> for Tree {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        Level { reader: &TreeReader::new(usize::MAX, usize::MAX), depth: 0 }.deserialize(input).map(Self)
    }
}

/// Reads a field that may be null, for serde's `deserialize_with`.
pub fn optional<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Value>, D::Error> {
    Ok(Option::deserialize(input)?.map(|Tree(value)| value))
}

/// Reads texts that share one allowance of memory.
pub struct TreeReader {
    max_depth: usize,
    max_bytes: usize,
    used_bytes: Cell<usize>,
}

impl TreeReader {
    /// `max_bytes` limits the memory of all trees together, apart from the text of strings.
    pub fn new(max_depth: usize, max_bytes: usize) -> Self {
        Self { max_depth, max_bytes, used_bytes: Cell::new(0) }
    }

    /// The error is a sentence without its subject, and quotes nothing of `json`. A lone surrogate is read as U+FFFD.
    pub fn read(&self, json: &[u8]) -> Result<Value, String> {
        let json = surrogates::replaced(json);
        let mut input = serde_json::Deserializer::from_slice(&json);
        Level { reader: self, depth: 0 }
            .deserialize(&mut input)
            .and_then(|value| input.end().map(|()| value))
            .map_err(|error| if error.is_data() { error.to_string() } else { format!("is not JSON: {error}") })
    }

    fn reserve<E: Error>(&self, bytes: usize) -> Result<(), E> {
        self.used_bytes.update(|used| used + bytes);
        if self.used_bytes.get() > self.max_bytes {
            return Err(E::custom(format!("has more values than fit in {} bytes of memory", self.max_bytes)));
        }
        Ok(())
    }
}

#[derive(Clone, Copy)]
struct Level<'a> {
    reader: &'a TreeReader,
    depth: usize,
}

impl Level<'_> {
    fn inner<E: Error>(self) -> Result<Self, E> {
        if self.depth == self.reader.max_depth {
            return Err(E::custom(format!("is nested more than {} deep", self.depth)));
        }
        Ok(Self { depth: self.depth + 1, ..self })
    }
}

impl<'de> DeserializeSeed<'de> for Level<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Value, D::Error> {
        self.reader.reserve(VALUE_BYTES)?;
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Level<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let inner = self.inner()?;
        std::iter::from_fn(|| items.next_element_seed(inner).transpose()).collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let inner = self.inner()?;
        self.reader.reserve(OBJECT_BYTES)?;
        let mut members = Map::new();
        while let Some(key) = entries.next_key()? {
            members.insert(key, entries.next_value_seed(inner)?);
        }
        Ok(Value::Object(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_private_key_is_a_key_like_any_other() {
        let text = r#"[{"$serde_json::private::RawValue":"[[1]]"},null,true,-1,2.5]"#;
        assert_eq!(serde_json::from_str::<Tree>(text).unwrap().0.to_string(), text);
    }

    #[test]
    fn a_tree_is_nested_less_than_128_deep() {
        let read = |depth| serde_json::from_str::<Tree>(&("[".repeat(depth) + &"]".repeat(depth)));
        assert!(read(127).is_ok());
        assert!(read(128).is_err());
    }
}
