//! The partition specs under which Weir writes files, and the partition of a file.

use weir_schema::avro::{write_bytes, write_long};

use super::avro::Datum;
use super::metadata::{Metadata, PartitionSpec};
use super::transform::{Scalar, Transform};
use crate::types::{Field, Leaf, Period, Physical, Primitive, Type, names};

/// The values of a spec's fields, which all rows of a file share. The default is that of the spec without fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Partition(pub(super) Vec<Option<Scalar<'static>>>);

impl Partition {
    /// The partition of a spec that has a [period](PartitionSpec::period).
    pub fn of_period(period: i32) -> Self {
        Self(vec![Some(Scalar::Number(period.into()))])
    }

    /// The inverse of [`Self::of_period`].
    pub fn period(&self) -> Option<i32> {
        if let [Some(Scalar::Number(period))] = self.0[..] { period.try_into().ok() } else { None }
    }

    pub(super) fn read(fields: &[(i32, Datum<'_>)]) -> Self {
        let value = |(_, datum): &(i32, Datum<'_>)| match datum {
            Datum::Number(number) => Some(Scalar::Number(*number)),
            Datum::Bytes(bytes) => Some(Scalar::Bytes(bytes.to_vec().into())),
            _ => None,
        };
        Self(fields.iter().map(value).collect())
    }

    /// Appends its Avro. `None` if it does not have these types.
    pub(super) fn write(&self, types: &[Primitive], out: &mut Vec<u8>) -> Option<()> {
        for (index, primitive) in types.iter().enumerate() {
            let value = self.0.get(index)?;
            write_long(value.is_some().into(), out);
            match (value, primitive.physical()) {
                (None, _) => {}
                (Some(Scalar::Number(number)), Physical::Int | Physical::Long) => write_long(*number, out),
                (Some(Scalar::Bytes(bytes)), Physical::Bytes) => write_bytes(bytes, out),
                (Some(Scalar::Bytes(bytes)), Physical::Boolean) if bytes.len() == 1 => out.extend_from_slice(bytes),
                _ => return None,
            }
        }
        Some(())
    }
}

impl PartitionSpec {
    /// Its period, if its only field is a transform of time. The column may be any: see [`Metadata::spec_by_time`].
    pub fn period(&self) -> Option<Period> {
        let [field] = &self.fields[..] else { return None };
        if let Transform::Time(period) = Transform::parse(&field.transform)? { Some(period) } else { None }
    }
}

impl Metadata {
    /// The spec with this id.
    pub fn spec_by_id(&self, id: i32) -> Option<&PartitionSpec> {
        self.partition_specs.iter().find(|spec| spec.spec_id == id)
    }

    /// The spec by the records' time, if new rows go there: the default one, or an earlier one if another writer has
    /// changed the default to partitions that Weir cannot write, or to none.
    pub fn spec_by_time(&self) -> Option<&PartitionSpec> {
        let column = self.schema().fields.iter().find(|field| field.source() == names::TIMESTAMP)?.id;
        let is_by_time = |spec: &&PartitionSpec| spec.period().is_some() && spec.fields[0].source_id == column;
        if self.sources(self.spec()).is_some_and(|sources| !sources.is_empty()) {
            return Some(self.spec()).filter(is_by_time);
        }
        self.partition_specs.iter().rfind(is_by_time)
    }

    /// The spec without fields, whose files may hold any rows.
    pub fn spec_without_fields(&self) -> Option<&PartitionSpec> {
        self.partition_specs.iter().find(|spec| spec.fields.is_empty())
    }

    /// Whether Weir can write manifests for the spec with this id.
    pub fn is_writable(&self, spec_id: i32) -> bool {
        self.spec_by_id(spec_id).is_some_and(|spec| self.partition_types(spec).is_some())
    }

    /// The types of a spec's fields, if Weir can write them.
    pub(super) fn partition_types(&self, spec: &PartitionSpec) -> Option<Vec<Primitive>> {
        // A period has its type even if its column was dropped.
        if let Some(period) = spec.period() {
            return Some(vec![Transform::Time(period).result(Primitive::Timestamptz)]);
        }
        Some(self.sources(spec)?.iter().map(|(transform, leaf)| transform.result(leaf.primitive)).collect())
    }

    /// The transform and the column of each field, if Weir can compute all.
    pub(super) fn sources(&self, spec: &PartitionSpec) -> Option<Vec<(Transform, Leaf<'_>)>> {
        let sources = spec.fields.iter().map(|field| {
            let transform = Transform::parse(&field.transform)?;
            let leaf = find_leaf(&self.schema().fields, field.source_id)?;
            transform.sources().contains(&leaf.primitive).then_some((transform, leaf))
        });
        sources.collect()
    }
}

/// Looks only outside lists and maps.
fn find_leaf(fields: &[Field], id: i32) -> Option<Leaf<'_>> {
    fields.iter().find_map(|field| {
        let mut leaf = match &field.kind {
            Type::Primitive(primitive) if field.id == id => Leaf { id, primitive: *primitive, path: Vec::new() },
            Type::Struct(inner) => find_leaf(inner, id)?,
            _ => return None,
        };
        leaf.path.insert(0, field);
        Some(leaf)
    })
}
