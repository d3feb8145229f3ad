//! The logical types of Kafka Connect and Debezium: a name that gives a number, a string or a struct another meaning.
//!
//! Names whose plain type already is the right one are not listed: `Json`, `Uuid`, `Enum`, `Xml`, `Interval` and
//! `ZonedTime` are strings, `Bits` are bytes, and `Year` and `MicroDuration` are integers.

const MILLI_NANOS: i64 = 1_000_000;
const MICRO_NANOS: i64 = 1000;

/// The meaning of a value. The number in a variant is its unit, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logical {
    /// Days since 1970, or Protobuf's `google.type.Date`.
    Date,
    /// Units since midnight, or Protobuf's `google.type.TimeOfDay`.
    Time(i64),
    /// Units since 1970 in UTC.
    Timestamp(i64),
    /// Units since 1970 on a local clock.
    LocalTimestamp(i64),
    /// A time of ISO 8601 with an offset.
    ZonedTimestamp,
    /// A number, the bytes of its digits, or a struct of those bytes as `value` and a `scale`.
    Decimal {
        /// All digits, if they are declared.
        precision: Option<i32>,
        /// The digits after the point; `None` if each value has its own.
        scale: Option<i32>,
    },
}

impl Logical {
    /// The type with this name in a schema of Connect. `parameter` looks up a numeric parameter of that schema.
    pub fn named(name: &str, parameter: impl Fn(&str) -> Option<i32>) -> Option<Self> {
        Some(match name {
            "org.apache.kafka.connect.data.Date" | "io.debezium.time.Date" => Self::Date,
            "org.apache.kafka.connect.data.Time" | "io.debezium.time.Time" => Self::Time(MILLI_NANOS),
            "io.debezium.time.MicroTime" => Self::Time(MICRO_NANOS),
            "io.debezium.time.NanoTime" => Self::Time(1),
            "org.apache.kafka.connect.data.Timestamp" => Self::Timestamp(MILLI_NANOS),
            "io.debezium.time.Timestamp" => Self::LocalTimestamp(MILLI_NANOS),
            "io.debezium.time.MicroTimestamp" => Self::LocalTimestamp(MICRO_NANOS),
            "io.debezium.time.NanoTimestamp" => Self::LocalTimestamp(1),
            "io.debezium.time.ZonedTimestamp" | "io.debezium.time.IsoTimestamp" => Self::ZonedTimestamp,
            "org.apache.kafka.connect.data.Decimal" => {
                Self::Decimal { precision: parameter("connect.decimal.precision"), scale: Some(parameter("scale")?) }
            }
            "io.debezium.data.VariableScaleDecimal" => Self::Decimal { precision: None, scale: None },
            _ => return None,
        })
    }
}
