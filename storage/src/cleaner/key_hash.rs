//! The hash that stands for a record's key.
//!
//! Two keys with one hash would count as one key, and a live record would be deleted. So the hash has 128 bits, and a
//! secret of this process goes into it: a producer that chooses its keys cannot make two of them collide.

use std::sync::LazyLock;

use siphasher::sip128::SipHasher24;
use uuid::Uuid;

/// The hash of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeyHash {
    /// Divides the keys into parts; see [`super::key_parts`].
    pub(super) part: u64,
    /// Finds the key in a table.
    pub(super) place: u64,
}

impl KeyHash {
    pub(super) fn of(key: &[u8]) -> Self {
        // A random UUID has 122 random bits.
        static HASHER: LazyLock<SipHasher24> = LazyLock::new(|| {
            let (first, second) = Uuid::new_v4().as_u64_pair();
            SipHasher24::new_with_keys(first, second)
        });
        let (part, place) = HASHER.hash(key).as_u64();
        Self { part, place }
    }
}
