//! A commit as the REST protocol has it: requirements and updates. Weir's own catalog applies it with [`Commit::apply`].
//!
//! Each update brings the requirements that guard it, so a caller cannot forget one.

use serde::Serialize;
use uuid::Uuid;

use super::metadata::{
    MAIN, Metadata, MetadataLogEntry, PartitionSpec, Properties, Reference, Snapshot, SnapshotLogEntry,
};
use crate::types::Schema;

/// The most earlier metadata files that a table names.
pub const MAX_METADATA_LOG: usize = 100;
/// Stands for the id that the catalog gives the schema or the spec of the same commit.
const LAST_ADDED: i32 = -1;

/// A change of a table, which happens whole or not at all.
#[derive(Clone, Debug, Serialize)]
pub struct Commit {
    requirements: Vec<Requirement>,
    updates: Vec<Update>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "type", rename_all_fields = "kebab-case")]
enum Requirement {
    #[serde(rename = "assert-table-uuid")]
    Table { uuid: Uuid },
    #[serde(rename = "assert-ref-snapshot-id")]
    Head { r#ref: String, snapshot_id: Option<i64> },
    #[serde(rename = "assert-current-schema-id")]
    Schema { current_schema_id: i32 },
    #[serde(rename = "assert-last-assigned-field-id")]
    LastField { last_assigned_field_id: i32 },
    #[serde(rename = "assert-default-spec-id")]
    Spec { default_spec_id: i32 },
    #[serde(rename = "assert-last-assigned-partition-id")]
    LastPartitionField { last_assigned_partition_id: i32 },
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
enum Update {
    AddSchema {
        schema: Schema,
        last_column_id: i32,
    },
    SetCurrentSchema {
        schema_id: i32,
    },
    RemoveSchemas {
        schema_ids: Vec<i32>,
    },
    AddSpec {
        spec: PartitionSpec,
    },
    SetDefaultSpec {
        spec_id: i32,
    },
    AddSnapshot {
        snapshot: Snapshot,
    },
    SetSnapshotRef {
        ref_name: &'static str,
        #[serde(flatten)]
        reference: Reference,
    },
    /// Java before 1.9 takes only one id in an update.
    RemoveSnapshots {
        snapshot_ids: [i64; 1],
    },
    SetProperties {
        updates: Properties,
    },
}

impl Commit {
    /// Makes `schema` the present one, if the columns are still those of `base`.
    pub fn of_schema(base: &Metadata, mut schema: Schema) -> Self {
        schema.schema_id = base.schemas.iter().map(|known| known.schema_id.saturating_add(1)).max().unwrap_or(0);
        Self {
            requirements: vec![
                Requirement::Table { uuid: base.table_uuid },
                Requirement::Schema { current_schema_id: base.current_schema_id },
                Requirement::LastField { last_assigned_field_id: base.last_column_id },
            ],
            updates: vec![
                Update::AddSchema { last_column_id: base.last_column_id.max(schema.highest_id()), schema },
                Update::SetCurrentSchema { schema_id: LAST_ADDED },
            ],
        }
    }

    /// Adds the spec without fields, unless the table has it by then. The default spec stays.
    pub fn of_spec_without_fields(base: &Metadata) -> Self {
        let spec_id = base.next_spec_id();
        let updates = vec![Update::AddSpec { spec: PartitionSpec { spec_id, fields: Vec::new() } }];
        Self { requirements: vec![Requirement::Table { uuid: base.table_uuid }], updates }
    }

    /// Adds `spec` as the default, if the columns and the partitions are still those of `base`.
    pub fn of_default_spec(base: &Metadata, spec: PartitionSpec) -> Self {
        Self {
            requirements: vec![
                Requirement::Table { uuid: base.table_uuid },
                Requirement::Schema { current_schema_id: base.current_schema_id },
                Requirement::Spec { default_spec_id: base.default_spec_id },
                Requirement::LastPartitionField { last_assigned_partition_id: base.last_partition_id },
            ],
            updates: vec![Update::AddSpec { spec }, Update::SetDefaultSpec { spec_id: LAST_ADDED }],
        }
    }

    /// Makes `snapshot` the head and sets `properties`, if the head is still that of `base`. No requirement can name a
    /// property, so properties change only together with the head.
    pub fn of_snapshot(base: &Metadata, snapshot: Snapshot, properties: Properties) -> Self {
        let before = base.refs.get(MAIN).cloned().unwrap_or_default();
        let reference = Reference { snapshot_id: snapshot.snapshot_id, kind: "branch".to_owned(), ..before };
        let mut commit = Self::on_head(base);
        commit.updates = vec![Update::AddSnapshot { snapshot }, Update::SetSnapshotRef { ref_name: MAIN, reference }];
        commit.updates.extend((!properties.is_empty()).then_some(Update::SetProperties { updates: properties }));
        commit
    }

    /// Removes snapshots, if no branch or tag of `base` has moved.
    pub fn of_expiry(base: &Metadata, snapshot_ids: &[i64]) -> Self {
        let updates = snapshot_ids.iter().map(|id| Update::RemoveSnapshots { snapshot_ids: [*id] }).collect();
        Self { updates, ..Self::on_all_references(base) }
    }

    /// Removes schemas, if no branch or tag of `base` has moved and its columns are the same. Older catalogs refuse it.
    pub fn of_schema_removal(base: &Metadata, schema_ids: Vec<i32>) -> Self {
        let mut commit = Self { updates: vec![Update::RemoveSchemas { schema_ids }], ..Self::on_all_references(base) };
        commit.requirements.push(Requirement::Schema { current_schema_id: base.current_schema_id });
        commit
    }

    fn on_all_references(base: &Metadata) -> Self {
        let mut commit = Self::on_head(base);
        for (name, other) in base.refs.iter().filter(|(name, _)| *name != MAIN) {
            commit.requirements.push(Requirement::Head { r#ref: name.clone(), snapshot_id: Some(other.snapshot_id) });
        }
        commit
    }

    fn on_head(base: &Metadata) -> Self {
        let head = Requirement::Head { r#ref: MAIN.to_owned(), snapshot_id: base.current_snapshot_id() };
        Self { requirements: vec![Requirement::Table { uuid: base.table_uuid }, head], updates: Vec::new() }
    }

    /// The version after `table`, whose file is at `url`. `None` if a requirement fails.
    pub fn apply(&self, table: &Metadata, url: &str, now_ms: i64) -> Option<Metadata> {
        let mut next = self.requirements.iter().all(|requirement| requirement.holds(table)).then(|| table.clone())?;
        // The clocks of nodes differ, and Java refuses a table whose logs are out of order.
        next.last_updated_ms = now_ms.max(table.last_updated_ms);
        self.updates.iter().for_each(|update| update.clone().apply(&mut next));

        let is_used = |id| id == next.current_schema_id || next.snapshots.iter().any(|it| it.schema_id == Some(id));
        next.schemas.retain(|schema| is_used(schema.schema_id));
        next.metadata_log.push(MetadataLogEntry { metadata_file: url.to_owned(), timestamp_ms: table.last_updated_ms });
        next.metadata_log.drain(..next.metadata_log.len().saturating_sub(MAX_METADATA_LOG));
        Some(next)
    }
}

impl Requirement {
    fn holds(&self, table: &Metadata) -> bool {
        match self {
            Self::Table { uuid } => table.table_uuid == *uuid,
            Self::Head { r#ref, snapshot_id } => table.refs.get(r#ref).map(|it| it.snapshot_id) == *snapshot_id,
            Self::Schema { current_schema_id } => table.current_schema_id == *current_schema_id,
            Self::LastField { last_assigned_field_id } => table.last_column_id == *last_assigned_field_id,
            Self::Spec { default_spec_id } => table.default_spec_id == *default_spec_id,
            Self::LastPartitionField { last_assigned_partition_id: id } => table.last_partition_id == *id,
        }
    }
}

impl Update {
    fn apply(self, table: &mut Metadata) {
        match self {
            Self::AddSchema { schema, last_column_id } => {
                table.last_column_id = last_column_id;
                table.schemas.push(schema);
            }
            Self::SetCurrentSchema { .. } => table.current_schema_id = table.schemas[table.schemas.len() - 1].schema_id,
            Self::RemoveSchemas { schema_ids } => table.schemas.retain(|it| !schema_ids.contains(&it.schema_id)),
            Self::AddSpec { spec } if table.partition_specs.contains(&spec) => {}
            Self::AddSpec { spec } => {
                table.last_partition_id =
                    spec.fields.iter().map(|it| it.field_id).fold(table.last_partition_id, i32::max);
                table.partition_specs.push(spec);
            }
            Self::SetDefaultSpec { .. } => {
                table.default_spec_id = table.partition_specs[table.partition_specs.len() - 1].spec_id;
            }
            Self::AddSnapshot { mut snapshot } => {
                // The schema that its writer saw may have been replaced and removed since.
                snapshot.schema_id = Some(table.current_schema_id);
                table.last_sequence_number = snapshot.sequence_number;
                table.last_updated_ms = table.last_updated_ms.max(snapshot.timestamp_ms);
                table.snapshots.push(snapshot);
            }
            Self::SetSnapshotRef { ref_name, reference } => {
                let snapshot_id = reference.snapshot_id;
                let made_ms = table.snapshot(snapshot_id).map(|snapshot| snapshot.timestamp_ms);
                let timestamp_ms = made_ms.max(table.snapshot_log.last().map(|last| last.timestamp_ms)).unwrap_or(0);
                table.snapshot_log.push(SnapshotLogEntry { snapshot_id, timestamp_ms });
                table.current_snapshot_id = Some(snapshot_id);
                table.refs.insert(ref_name.to_owned(), reference);
            }
            Self::RemoveSnapshots { snapshot_ids: [id] } => {
                table.snapshots.retain(|snapshot| snapshot.snapshot_id != id);
                // With a hole in the log, a reader would get an older snapshot for the time of this one.
                let through = table.snapshot_log.iter().rposition(|entry| entry.snapshot_id == id);
                table.snapshot_log.drain(..through.map_or(0, |index| index + 1));
            }
            Self::SetProperties { updates } => table.properties.extend(updates),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::metadata::NewTable;
    use super::*;

    fn schema(columns: i32) -> Schema {
        let field = |id| format!(r#"{{"id":{id},"name":"c{id}","required":false,"type":"long"}}"#);
        let fields = (1..=columns).map(field).collect::<Vec<_>>().join(",");
        serde_json::from_str(&format!(r#"{{"type":"struct","schema-id":0,"fields":[{fields}]}}"#)).unwrap()
    }

    fn table(uuid: u128) -> Metadata {
        let partition_spec = PartitionSpec { spec_id: 0, fields: Vec::new() };
        let new = NewTable { schema: schema(1), partition_spec, properties: Properties::new() };
        Metadata::new(new, Uuid::from_u128(uuid), "file:///t".to_owned(), 0)
    }

    fn append(base: &Metadata, timestamp_ms: i64) -> Commit {
        let id = base.last_sequence_number + 1;
        let text = format!(
            r#"{{"snapshot-id":{id},"sequence-number":{id},"timestamp-ms":{timestamp_ms},"manifest-list":""}}"#
        );
        Commit::of_snapshot(base, serde_json::from_str(&text).unwrap(), Properties::new())
    }

    fn after(commit: &Commit, base: &Metadata) -> Option<Metadata> {
        commit.apply(base, "before", 0).map(|next| Metadata::parse(&next.to_json()).unwrap())
    }

    #[test]
    fn a_commit_applies_once_and_only_to_its_table() {
        let base = table(1);
        for commit in [append(&base, 0), Commit::of_schema(&base, schema(2))] {
            assert!(after(&commit, &after(&commit, &base).unwrap()).is_none());
            assert!(after(&commit, &table(2)).is_none());
        }
    }

    #[test]
    fn an_append_passes_a_new_column_and_names_a_schema_that_exists() {
        let base = table(1);
        let wider = after(&Commit::of_schema(&base, schema(2)), &base).unwrap();
        let next = after(&append(&base, 0), &wider).unwrap();
        assert_eq!((next.schemas.len(), next.last_column_id), (1, 2));
        assert_eq!(next.current_snapshot().unwrap().schema_id, Some(next.schemas[0].schema_id));
    }

    #[test]
    fn the_logs_stay_in_order_bounded_and_without_a_hole() {
        let grown = (0..120).fold(table(1), |base, n| after(&append(&base, n % 7 * 100_000), &base).unwrap());
        assert!(grown.snapshot_log.is_sorted_by_key(|entry| entry.timestamp_ms));
        assert!(grown.metadata_log.is_sorted_by_key(|entry| entry.timestamp_ms));
        let next = after(&Commit::of_expiry(&grown, &[50]), &grown).unwrap();
        assert_eq!((next.metadata_log.len(), next.snapshots.len()), (MAX_METADATA_LOG, 119));
        assert_eq!(next.snapshot_log[0].snapshot_id, 51);
    }

    #[test]
    fn damaged_metadata_is_refused_or_usable() {
        let (base, mut random) = (table(1), fastrand::Rng::with_seed(1));
        let json = after(&append(&base, 0), &base).unwrap().to_json();
        for _ in 0..3000 {
            let mut damaged = json.clone();
            damaged[random.usize(..json.len())] = random.u8(b'0'..=b'9');
            if let Ok(table) = Metadata::parse(&damaged) {
                assert_eq!(table.schema().fields.len() + table.spec().fields.len(), 1);
                assert!(table.current_snapshot().is_some());
            }
        }
    }
}
