//! [`RequestKind`] and [`ResponseKind`]: a message of any API.

use anyhow::Result;
use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};

use super::{ApiKey, Decodable, Encodable};

/// The methods are generic over their buffer, so a codec is compiled only into the crates that use it.
macro_rules! kind {
    ($kind:ident $($api:ident($message:ident),)*) => {
        /// A message of any API.
        #[derive(Clone, Debug, PartialEq)]
        #[non_exhaustive]
        pub enum $kind {
            $(
                #[doc = concat!("A [`super::", stringify!($message), "`].")]
                $api(super::$message),
            )*
        }

        impl $kind {
            /// Decodes a body. The bytes must have been admitted.
            pub fn decode(key: ApiKey, body: &mut impl ByteBuf, version: i16) -> Result<Self> {
                match key {
                    $(ApiKey::$api => super::$message::decode(body, version).map(Self::$api),)*
                }
            }

            /// Encodes the body.
            pub fn encode(&self, out: &mut impl ByteBufMut, version: i16) -> Result<()> {
                match self {
                    $(Self::$api(message) => message.encode(out, version),)*
                }
            }
        }

        $(impl From<super::$message> for $kind {
            fn from(message: super::$message) -> Self {
                Self::$api(message)
            }
        })*
    };
}

include!(concat!(env!("OUT_DIR"), "/kinds.rs"));
