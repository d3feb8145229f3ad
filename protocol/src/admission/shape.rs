//! The shape of a message: what the walk must know of it.
//!
//! A shape says which fields a struct has, and for each its type, the versions that carry it, the versions in which it
//! may be null, and its tag. It has no defaults and no meaning. The build script makes all shapes from `apis/`, as
//! constant data: looking one up allocates nothing.
//!
//! A shape is valid for the versions that `api` parses, and says nothing about others. Shapes never contain themselves.

/// The shape of one message at all its versions.
#[derive(Debug)]
pub struct Shape {
    /// The first version with compact lengths and tagged fields (KIP-482); `i16::MAX` if there is none.
    pub flexible_from: i16,
    /// The fields of the message's own struct.
    pub fields: &'static [Field],
}

/// One field of a struct.
#[derive(Clone, Copy, Debug)]
pub struct Field {
    /// The field's name in its struct.
    pub name: &'static str,
    /// The field's type.
    pub kind: Kind,
    /// The first version that carries it.
    pub since: i16,
    /// The last version that carries it.
    pub until: i16,
    /// The first version in which it may be null.
    pub nullable_since: i16,
    /// The tag of a tagged field; `None` for an inline field.
    pub tag: Option<u32>,
}

/// The type of a field.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// One byte, 0 or 1.
    Bool,
    /// A number or a uuid: this many bytes.
    Fixed(usize),
    /// Length, then UTF-8.
    String,
    /// Length, then bytes; also records.
    Bytes,
    /// One inline struct.
    Struct(&'static [Field]),
    /// Count, then elements of this many bytes.
    ArrayOfFixed(usize),
    /// Count, then strings.
    ArrayOfStrings,
    /// Count, then structs.
    ArrayOfStructs {
        /// The fields of an element.
        fields: &'static [Field],
        /// Size of a decoded element in memory, without the heap data it points to.
        element_bytes: usize,
    },
}

impl Field {
    /// Whether `version` carries it.
    #[inline]
    pub const fn is_in(&self, version: i16) -> bool {
        self.since <= version && version <= self.until
    }

    /// Whether it may be null at `version`.
    #[inline]
    pub const fn is_nullable_in(&self, version: i16) -> bool {
        self.nullable_since <= version
    }
}
