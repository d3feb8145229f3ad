//! The partition specs under which Weir writes files: one transform of time, or no field at all.

use super::metadata::{FIRST_PARTITION_FIELD_ID, Metadata, PartitionField, PartitionSpec};
use crate::types::{Period, Schema, names};

impl PartitionSpec {
    /// The first spec of a table with these columns.
    pub fn by_time(schema: &Schema, period: Period) -> Self {
        let field = time_column(schema).map(|source_id| PartitionField {
            source_id,
            field_id: FIRST_PARTITION_FIELD_ID,
            name: field_name(period),
            transform: transform(period).to_owned(),
        });
        Self { spec_id: 0, fields: Vec::from_iter(field) }
    }

    /// Its period, if its only field is a transform of time.
    pub fn period(&self) -> Option<Period> {
        let [field] = &self.fields[..] else { return None };
        [Period::Hour, Period::Day, Period::Month, Period::Year]
            .into_iter()
            .find(|it| transform(*it) == field.transform)
    }

    /// Whether Weir can write manifests for it.
    pub fn is_writable(&self) -> bool {
        self.fields.is_empty() || self.period().is_some()
    }
}

impl Metadata {
    /// The spec with this id.
    pub fn spec_by_id(&self, id: i32) -> Option<&PartitionSpec> {
        self.partition_specs.iter().find(|spec| spec.spec_id == id)
    }

    /// The spec by the records' time: the default one, or an earlier one if another writer has changed that.
    pub fn spec_by_time(&self) -> Option<&PartitionSpec> {
        let column = time_column(self.schema())?;
        let mut specs = [self.spec()].into_iter().chain(self.partition_specs.iter().rev());
        specs.find(|spec| spec.period().is_some() && spec.fields[0].source_id == column)
    }

    /// The spec without fields, whose files may hold rows of any time.
    pub fn spec_without_fields(&self) -> Option<&PartitionSpec> {
        self.partition_specs.iter().find(|spec| spec.fields.is_empty())
    }
}

fn time_column(schema: &Schema) -> Option<i32> {
    schema.fields.iter().find(|field| field.source() == names::TIMESTAMP).map(|field| field.id)
}

pub(super) fn field_name(period: Period) -> String {
    format!("{}_{}", names::TIMESTAMP, transform(period))
}

fn transform(period: Period) -> &'static str {
    match period {
        Period::Hour => "hour",
        Period::Day => "day",
        Period::Month => "month",
        Period::Year => "year",
    }
}
