//! The macros that make structs and codec for an API that is marked `codec=own`. The build script writes their calls.
//!
//! The generated structs have the form of the codec crate's messages, so no caller can tell the two apart.

/// A struct. A field is given as `name builder: type = default, versions`, then whether it is ignorable, or its tag.
macro_rules! own_struct {
    (
        $name:ident
        inline { $($field:ident $with:ident: $type:ty = $default:expr, $versions:expr, $is_ignorable:literal;)* }
        tagged { $($tagged:ident $with_tagged:ident: $tagged_type:ty = $untagged:expr, $tagged_in:expr, $tag:literal;)* }
    ) => {
        own_fields!($name, $($field $with: $type = $default,)* $($tagged $with_tagged: $tagged_type = $untagged,)*);

        const _: () = {
            use $crate::codec::{ReadError, Sink};
            use $crate::messages::value::{Input, Output, Value};

            impl Value for $name {
                fn read(input: &mut Input<'_>, _field: &'static str) -> Result<Self, ReadError> {
                    let mut value = Self {
                        $($field: if input.is_in($versions) { Value::read(input, stringify!($field))? } else { $default },)*
                        $($tagged: $untagged,)*
                        unknown_tagged_fields: Default::default(),
                    };
                    for _ in 0..input.reader.tag_count()? {
                        let (tag, bytes) = input.reader.tagged_field()?;
                        $(if tag == $tag && input.is_in($tagged_in) {
                            value.$tagged = input.tagged(bytes, stringify!($tagged))?;
                            continue;
                        })*
                        value.unknown_tagged_fields.insert(tag as i32, input.share(bytes));
                    }
                    Ok(value)
                }

                fn write(&self, out: &mut Output<impl Sink>) {
                    $(if out.is_in($versions) {
                        self.$field.write(out);
                    } else if !$is_ignorable && self.$field.differs_from($default) {
                        out.lacks(stringify!($field));
                    })*
                    if out.writer.is_flexible() {
                        $(let $tagged = out.is_in($tagged_in) && self.$tagged.differs_from($untagged);)*
                        out.writer.uvarint(self.unknown_tagged_fields.len() as u32 $(+ u32::from($tagged))*);
                        $(if $tagged {
                            out.tagged($tag, &self.$tagged);
                        })*
                        out.unknown(&self.unknown_tagged_fields);
                    }
                }
            }
        };
    };
}

/// The struct itself, its defaults and its builder methods.
macro_rules! own_fields {
    ($name:ident, $($field:ident $with:ident: $type:ty = $default:expr,)*) => {
        /// A struct of Kafka's protocol. `apis/` describes its fields and their versions.
        #[derive(Clone, Debug, PartialEq)]
        #[non_exhaustive]
        #[allow(missing_docs)]
        pub struct $name {
            $(pub $field: $type,)*
            pub unknown_tagged_fields: std::collections::BTreeMap<i32, bytes::Bytes>,
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $default,)* unknown_tagged_fields: Default::default() }
            }
        }

        #[allow(missing_docs)]
        impl $name {
            $(
                #[inline]
                pub fn $with(mut self, value: $type) -> Self {
                    self.$field = value;
                    self
                }
            )*

            #[inline]
            pub fn with_unknown_tagged_fields(mut self, fields: std::collections::BTreeMap<i32, bytes::Bytes>) -> Self {
                self.unknown_tagged_fields = fields;
                self
            }

            #[inline]
            pub fn with_unknown_tagged_field(mut self, tag: i32, value: bytes::Bytes) -> Self {
                self.unknown_tagged_fields.insert(tag, value);
                self
            }
        }
    };
}

/// The codec crate's traits for the request and the response of an API.
macro_rules! own_api {
    ($api:ident, $request:ident, $response:ident, $first:literal..=$last:literal, $flexible_from:literal) => {
        own_api!(@message $request, $api, request_header_version, $first, $last, $flexible_from);
        own_api!(@message $response, $api, response_header_version, $first, $last, $flexible_from);

        impl Request for $request {
            const KEY: i16 = ApiKey::$api as i16;
            type Response = $response;
        }
    };
    (@message $name:ident, $api:ident, $header_version:ident, $first:literal, $last:literal, $flexible_from:literal) => {
        impl Message for $name {
            const VERSIONS: VersionRange = VersionRange { min: $first, max: $last };
            const DEPRECATED_VERSIONS: Option<VersionRange> = None;
        }

        impl HeaderVersion for $name {
            fn header_version(version: i16) -> i16 {
                ApiKey::$api.$header_version(version)
            }
        }

        impl Encodable for $name {
            fn encode<B: buf::ByteBufMut>(&self, out: &mut B, version: i16) -> anyhow::Result<()> {
                value::encode(self, out, version, $flexible_from).map(drop)
            }

            fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                Ok(value::encode(self, $crate::codec::ByteCount::default(), version, $flexible_from)?.0)
            }
        }

        impl Decodable for $name {
            fn decode<B: buf::ByteBuf>(body: &mut B, version: i16) -> anyhow::Result<Self> {
                value::decode(body, version, $flexible_from)
            }
        }
    };
}
