//! The newest value of each key. A value is stored as `{"version":1,"value":…}`.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use weir_client::host::DELIVERIES_TOPIC;

use crate::halt::Halt;

/// The version of values that this release writes, and the latest that it reads.
const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Envelope<T> {
    version: u32,
    value: T,
}

/// New values by their keys. `None` deletes.
pub(super) type Writes = BTreeMap<String, Option<Bytes>>;

/// The number of keys below a prefix, and the generation of the newest. Any write there changes one of the two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stamp {
    keys: usize,
    generation: u64,
}

#[derive(Default)]
pub(super) struct Entries {
    /// Each value with the generation that has brought it.
    values: BTreeMap<String, (u64, Bytes)>,
    generation: u64,
}

impl Entries {
    pub(super) fn apply(&mut self, writes: Writes) {
        self.generation += 1;
        for (key, value) in writes {
            match value {
                Some(value) => self.values.insert(key, (self.generation, value)),
                None => self.values.remove(&key),
            };
        }
    }

    pub(super) fn clear(&mut self) {
        self.values.clear();
    }

    pub(super) fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, Halt> {
        self.values.get(key).map(|(_, value)| decode(key, value)).transpose()
    }

    pub(super) fn scan<T: DeserializeOwned>(&self, prefix: &str) -> Result<Vec<(String, T)>, Halt> {
        self.below(prefix).map(|(key, (_, value))| Ok((key.clone(), decode(key, value)?))).collect()
    }

    pub(super) fn stamp(&self, prefix: &str) -> Stamp {
        self.below(prefix).fold(Stamp::default(), |stamp, (_, (generation, _))| Stamp {
            keys: stamp.keys + 1,
            generation: stamp.generation.max(*generation),
        })
    }

    fn below(&self, prefix: &str) -> impl Iterator<Item = (&String, &(u64, Bytes))> {
        let from = self.values.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        from.take_while(move |(key, _)| key.starts_with(prefix))
    }
}

pub(super) fn encode(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(&Envelope { version: VERSION, value }).expect("the keys of maps are texts or numbers").into()
}

/// Only this node waits, since another may be able to read the value.
fn decode<T: DeserializeOwned>(key: &str, bytes: &[u8]) -> Result<T, Halt> {
    if let Ok(Envelope { version: ..=VERSION, value }) = serde_json::from_slice(bytes) {
        return Ok(value);
    }
    let record = format!("the record {key:?} in {DELIVERIES_TOPIC}");
    Err(match serde_json::from_slice::<Envelope<IgnoredAny>>(bytes) {
        Ok(Envelope { version, .. }) if version > VERSION => {
            Halt::wait(format_args!("{record} has version {version}, of a later release"), "upgrade this node")
        }
        _ => Halt::wait(format_args!("{record} cannot be read"), "make sure that only nodes write to that topic"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_carries_its_version_and_a_later_one_is_refused() {
        assert_eq!(encode(&7), r#"{"version":1,"value":7}"#);
        assert_eq!(decode("k", &encode(&7)), Ok(7));
        assert_eq!(decode::<u8>("k", br#"{"version":2,"value":7}"#).unwrap_err().next, "upgrade this node");
        assert!(decode::<u8>("k", b"7").unwrap_err().cause.ends_with("cannot be read"));
    }
}
