//! A table's columns as Parquet's types (appendix A of Iceberg's specification). Elements, keys and values have ids too.

use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as PhysicalType};
use parquet::errors::Result;
use parquet::schema::types::{PrimitiveTypeBuilder, Type as Node, TypePtr};

use crate::types::{Field, Physical, Primitive, Schema, Type};

pub(super) fn message(schema: &Schema) -> Result<TypePtr> {
    Ok(Node::group_type_builder("table").with_fields(nodes(&schema.fields)?).build()?.into())
}

fn nodes(fields: &[Field]) -> Result<Vec<TypePtr>> {
    fields.iter().filter(|field| has_leaf(field)).map(|field| Ok(node(field)?.into())).collect()
}

/// Another engine may drop the last field of a struct, and Parquet has no empty groups.
fn has_leaf(field: &Field) -> bool {
    matches!(field.kind, Type::Primitive(_)) || field.kind.children().iter().any(has_leaf)
}

fn node(field: &Field) -> Result<Node> {
    let repetition = if field.required { Repetition::REQUIRED } else { Repetition::OPTIONAL };
    let group = Node::group_type_builder(&field.name).with_repetition(repetition).with_id(Some(field.id));
    let children = nodes(field.kind.children())?;
    let (logical, middle) = match field.kind {
        Type::Primitive(primitive) => {
            return leaf(&field.name, primitive).with_repetition(repetition).with_id(Some(field.id)).build();
        }
        Type::Struct(_) => return group.with_fields(children).build(),
        Type::List(_) => (LogicalType::List, "list"),
        Type::Map(_) => (LogicalType::Map, "key_value"),
    };
    let middle =
        Node::group_type_builder(middle).with_repetition(Repetition::REPEATED).with_fields(children).build()?;
    group.with_logical_type(Some(logical)).with_fields(vec![middle.into()]).build()
}

fn leaf(name: &str, primitive: Primitive) -> PrimitiveTypeBuilder<'_> {
    let of = |physical| Node::primitive_type_builder(name, physical);
    let mut leaf = match primitive.physical() {
        Physical::Boolean => of(PhysicalType::BOOLEAN),
        Physical::Int => of(PhysicalType::INT32),
        Physical::Long => of(PhysicalType::INT64),
        Physical::Float => of(PhysicalType::FLOAT),
        Physical::Double => of(PhysicalType::DOUBLE),
        Physical::Bytes => of(PhysicalType::BYTE_ARRAY),
        Physical::Fixed(length) => of(PhysicalType::FIXED_LEN_BYTE_ARRAY).with_length(length as i32),
    };
    let logical = match primitive {
        Primitive::Decimal { precision, scale } => {
            leaf = leaf.with_precision(precision.into()).with_scale(scale.into());
            LogicalType::decimal(scale.into(), precision.into())
        }
        Primitive::Date => LogicalType::Date,
        Primitive::Time => LogicalType::time(false, TimeUnit::MICROS),
        Primitive::Timestamp => LogicalType::timestamp(false, TimeUnit::MICROS),
        Primitive::Timestamptz => LogicalType::timestamp(true, TimeUnit::MICROS),
        Primitive::String => LogicalType::String,
        Primitive::Uuid => LogicalType::Uuid,
        _ => return leaf,
    };
    leaf.with_logical_type(Some(logical))
}

/// The digits of a decimal, from its big-endian two's complement.
pub(super) fn unscaled(bytes: &[u8]) -> i128 {
    let sign = bytes.first().map_or(0, |first| first.cast_signed() >> 7);
    bytes.iter().fold(sign.into(), |digits: i128, byte| digits << 8 | i128::from(*byte))
}
