//! The parsed form of the files in `apis/`.

use std::ops::RangeInclusive;
use std::rc::Rc;

/// A range of versions; an open end is 0 or `i16::MAX`.
pub(crate) type Versions = RangeInclusive<i16>;

#[derive(Default)]
pub(crate) struct Description {
    pub(crate) apis: Vec<Api>,
    /// Structs that travel inside a field of bytes.
    pub(crate) embedded: Vec<Message>,
}

pub(crate) struct Api {
    pub(crate) name: String,
    pub(crate) key: i16,
    pub(crate) versions: Versions,
    pub(crate) advertised_from: i16,
    /// `i16::MAX` if no version is flexible.
    pub(crate) flexible_from: i16,
    pub(crate) has_own_codec: bool,
    pub(crate) is_kraft: bool,
    pub(crate) request: Message,
    pub(crate) response: Message,
}

pub(crate) struct Message {
    pub(crate) body: Struct,
    /// The structs within the body, each once.
    pub(crate) parts: Vec<Rc<Struct>>,
}

pub(crate) struct Struct {
    pub(crate) name: String,
    pub(crate) fields: Vec<Field>,
}

pub(crate) struct Field {
    pub(crate) name: String,
    /// The type of the field, or of its elements.
    pub(crate) element: Element,
    pub(crate) is_array: bool,
    pub(crate) versions: Versions,
    pub(crate) nullable_from: Option<i16>,
    pub(crate) tag: Option<u32>,
    pub(crate) default: Option<String>,
    pub(crate) is_ignorable: bool,
}

pub(crate) enum Element {
    Primitive(&'static Primitive),
    Struct(Rc<Struct>),
}

pub(crate) struct Primitive {
    /// Its name in a description.
    pub(crate) name: &'static str,
    pub(crate) rust_type: &'static str,
    pub(crate) layout: Layout,
}

#[derive(Clone, Copy)]
pub(crate) enum Layout {
    Bool,
    Fixed(usize),
    String,
    Bytes,
}

pub(crate) static PRIMITIVES: &[Primitive] = &[
    primitive("bool", "bool", Layout::Bool),
    primitive("i8", "i8", Layout::Fixed(1)),
    primitive("i16", "i16", Layout::Fixed(2)),
    primitive("u16", "u16", Layout::Fixed(2)),
    primitive("i32", "i32", Layout::Fixed(4)),
    primitive("i64", "i64", Layout::Fixed(8)),
    primitive("f64", "f64", Layout::Fixed(8)),
    primitive("uuid", "uuid::Uuid", Layout::Fixed(16)),
    primitive("string", "super::StrBytes", Layout::String),
    primitive("bytes", "bytes::Bytes", Layout::Bytes),
    primitive("BrokerId", "super::BrokerId", Layout::Fixed(4)),
    primitive("ProducerId", "super::ProducerId", Layout::Fixed(8)),
    primitive("TopicName", "super::TopicName", Layout::String),
    primitive("GroupId", "super::GroupId", Layout::String),
    primitive("TransactionalId", "super::TransactionalId", Layout::String),
];

const fn primitive(name: &'static str, rust_type: &'static str, layout: Layout) -> Primitive {
    Primitive { name, rust_type, layout }
}
