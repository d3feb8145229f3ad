//! Places in the bucket, as the metadata and the objects name them.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::codec::{ReadError, Reader, Writer};

/// The id of an object, which is never used for another content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ObjectId {
    /// The cluster's sweep number when the object was begun.
    pub sweep: u32,
    /// Tells it from the other objects of that time.
    pub random: u64,
}

impl ObjectId {
    /// Reads the text that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        let (sweep, random) = text.split_once('-')?;
        let id = Self { sweep: sweep.parse().ok()?, random: u64::from_str_radix(random, 16).ok()? };
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:010}-{:016x}", self.sweep, self.random)
    }
}

/// A range of bytes in an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Extent {
    /// The object.
    pub object: ObjectId,
    /// The position of the first byte.
    pub position: u32,
    /// The number of bytes.
    pub length: u32,
}

impl Extent {
    /// The positions in the object.
    pub fn range(&self) -> Range<u64> {
        u64::from(self.position)..u64::from(self.position) + u64::from(self.length)
    }

    /// Writes its 20 bytes.
    pub fn write(&self, out: &mut Writer) {
        out.i32(self.object.sweep.cast_signed());
        out.i64(self.object.random.cast_signed());
        out.i32(self.position.cast_signed());
        out.i32(self.length.cast_signed());
    }

    /// Reads what [`Self::write`] wrote.
    pub fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let object = ObjectId { sweep: input.i32()?.cast_unsigned(), random: input.i64()?.cast_unsigned() };
        Ok(Self { object, position: input.i32()?.cast_unsigned(), length: input.i32()?.cast_unsigned() })
    }
}
