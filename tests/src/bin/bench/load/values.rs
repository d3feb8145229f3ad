//! The values of records, which a client sends in turn.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

/// Number of different random values.
const RANDOM_VALUES: usize = 256;
/// Number of different JSON values: far more than a codec's window holds.
const JSON_VALUES: usize = 20_000;
const JSON_BYTES: usize = 400;
const WORDS: [&str; 12] =
    ["leave", "at", "the", "door", "gift", "fragile", "call", "before", "noon", "second", "floor", "please"];

/// A kind of values, all of one size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Values {
    /// So many random bytes, which nothing on the way can compress.
    Random(usize),
    /// Synthetic events, which are sent with LZ4.
    Json,
}

impl Values {
    pub(crate) fn size(self) -> usize {
        match self {
            Values::Random(bytes) => bytes,
            Values::Json => JSON_BYTES,
        }
    }

    /// The values. They are the same in every run.
    pub(crate) fn make(self) -> Vec<Vec<u8>> {
        let mut random = StdRng::seed_from_u64(1);
        match self {
            Values::Random(bytes) => {
                let mut values = vec![vec![0; bytes]; RANDOM_VALUES];
                values.iter_mut().for_each(|value| random.fill_bytes(value));
                values
            }
            Values::Json => (0..JSON_VALUES).map(|index| event(index, &mut random)).collect(),
        }
    }
}

fn event(index: usize, random: &mut StdRng) -> Vec<u8> {
    let mut event = format!(
        r#"{{"id":"{:032x}","time":{},"type":"order.{}","customer":{{"id":{},"country":"{}"}},"items":[{{"sku":"sku-{}","quantity":{},"price":{:.2}}}],"currency":"EUR","channel":"web","note":""#,
        random.random::<u128>(),
        1_800_000_000_000 + index * 7,
        ["created", "paid", "shipped"][index % 3],
        random.random_range(0..1_000_000),
        ["DE", "FR", "US", "BR", "IN"][random.random_range(0..5)],
        random.random_range(0..10_000),
        random.random_range(1..10),
        random.random_range(1.0..500.0),
    );
    while event.len() < JSON_BYTES {
        event.extend([WORDS.choose(random).copied().unwrap_or_default(), " "]);
    }
    event.truncate(JSON_BYTES - 2);
    (event + "\"}").into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_json_of_one_size() {
        for event in Values::Json.make().iter().take(100) {
            assert_eq!(event.len(), Values::Json.size());
            serde_json::from_slice::<serde_json::Value>(event).expect("JSON");
        }
    }
}
