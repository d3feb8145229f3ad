//! Reads JSON into a tree of bounded depth and memory.
//!
//! `Value`'s own reader bounds no memory. It also reads the string under the key `$serde_json::private::RawValue` as JSON, with
//! a fresh limit of depth, so a payload could pass for another one or overflow the stack.

use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// The most memory for the tree of a payload, or the trees of a schema and its imports, apart from the text of strings.
const MAX_TREE_BYTES: usize = 128 << 20;
/// The estimated memory of a value, with its share of its container's spare capacity.
const VALUE_BYTES: usize = 96;
/// The memory of the first node of an object's B-tree.
const OBJECT_BYTES: usize = 640;

/// Reads texts that share one allowance of memory.
pub(super) struct TreeReader {
    max_depth: usize,
    used_bytes: Cell<usize>,
}

impl TreeReader {
    pub(super) fn new(max_depth: usize) -> Self {
        Self { max_depth, used_bytes: Cell::new(0) }
    }

    /// The error is a sentence without its subject, and quotes nothing of `json`.
    pub(super) fn read(&self, json: &[u8]) -> Result<Value, String> {
        let mut input = serde_json::Deserializer::from_slice(json);
        Level { reader: self, depth: 0 }
            .deserialize(&mut input)
            .and_then(|value| input.end().map(|()| value))
            .map_err(|error| if error.is_data() { error.to_string() } else { format!("is not JSON: {error}") })
    }

    fn reserve<E: Error>(&self, bytes: usize) -> Result<(), E> {
        self.used_bytes.update(|used| used + bytes);
        if self.used_bytes.get() > MAX_TREE_BYTES {
            return Err(E::custom(format!("has more values than fit in {MAX_TREE_BYTES} bytes of memory")));
        }
        Ok(())
    }
}

/// The steps that it takes to read or compare `text` once.
pub(super) fn text_weight(text: &str) -> usize {
    1 + text.len() / 64
}

/// The steps that it takes to read or compare all of `value` once.
pub(super) fn weight(value: &Value) -> usize {
    match value {
        Value::String(text) => text_weight(text),
        Value::Array(items) => 1 + items.iter().map(weight).sum::<usize>(),
        Value::Object(members) => 1 + members.iter().map(|(key, it)| text_weight(key) + weight(it)).sum::<usize>(),
        _ => 1,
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
