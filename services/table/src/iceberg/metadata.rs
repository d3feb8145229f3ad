//! The metadata file of a table.
//!
//! Fields that Weir has no use for are skipped. That loses nothing: only the tables of Weir's own catalog are written from
//! this type, and another catalog gets [updates](super::update).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::types::Schema;

/// The version of Iceberg's format that Weir writes.
pub const FORMAT_VERSION: u8 = 2;
/// The branch that readers see.
pub const MAIN: &str = "main";
/// The id of a table's first partition field.
pub const FIRST_PARTITION_FIELD_ID: i32 = 1000;

/// The properties of a table, or the summary of a snapshot.
pub type Properties = BTreeMap<String, String>;

/// One version of a table.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Metadata {
    /// The version of Iceberg's format.
    pub format_version: u8,
    /// Tells the table from another of the same name.
    pub table_uuid: Uuid,
    /// The URL of its folder.
    pub location: String,
    /// The highest sequence number that a snapshot has had.
    #[serde(default)]
    pub last_sequence_number: i64,
    /// The time of this version.
    pub last_updated_ms: i64,
    /// The highest id that a field has had.
    pub last_column_id: i32,
    /// The present schema, and those of the snapshots.
    pub schemas: Vec<Schema>,
    /// The id of the present one.
    pub current_schema_id: i32,
    /// Each way in which it has been partitioned.
    pub partition_specs: Vec<PartitionSpec>,
    /// The id of the one for new files.
    pub default_spec_id: i32,
    pub(super) last_partition_id: i32,
    /// Its settings.
    #[serde(default)]
    pub properties: Properties,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) current_snapshot_id: Option<i64>,
    /// The snapshots that have not expired, in any order.
    #[serde(default)]
    pub snapshots: Vec<Snapshot>,
    /// The branches and tags.
    #[serde(default)]
    pub refs: BTreeMap<String, Reference>,
    #[serde(default)]
    pub(super) snapshot_log: Vec<SnapshotLogEntry>,
    /// The last versions before this one, oldest first.
    #[serde(default)]
    pub metadata_log: Vec<MetadataLogEntry>,
    #[serde(skip_deserializing)]
    sort_orders: [Unsorted; 1],
    #[serde(skip_deserializing)]
    default_sort_order_id: i32,
}

/// A table that is to be made. The catalog may give its fields other ids.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct NewTable {
    /// Its columns.
    pub schema: Schema,
    /// Its partitions.
    pub partition_spec: PartitionSpec,
    /// Its settings.
    pub properties: Properties,
}

impl Metadata {
    /// The first version of a table.
    pub fn new(table: NewTable, table_uuid: Uuid, location: String, now_ms: i64) -> Self {
        let NewTable { schema, partition_spec, properties } = table;
        let last_partition_id = partition_spec.fields.iter().map(|field| field.field_id).max();
        Self {
            format_version: FORMAT_VERSION,
            table_uuid,
            location,
            last_sequence_number: 0,
            last_updated_ms: now_ms,
            last_column_id: schema.highest_id(),
            current_schema_id: schema.schema_id,
            schemas: vec![schema],
            default_spec_id: partition_spec.spec_id,
            partition_specs: vec![partition_spec],
            last_partition_id: last_partition_id.unwrap_or(FIRST_PARTITION_FIELD_ID - 1),
            properties,
            current_snapshot_id: None,
            snapshots: Vec::new(),
            refs: BTreeMap::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
            sort_orders: Default::default(),
            default_sort_order_id: 0,
        }
    }

    /// Reads a metadata file, and checks that it has the schema, the partitions and the snapshot that it names.
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        let table: Self = serde_json::from_slice(json).map_err(|error| error.to_string())?;
        if table.format_version != FORMAT_VERSION {
            return Err(format!("it has format {} of Iceberg, and Weir writes {FORMAT_VERSION}", table.format_version));
        }
        let is_whole = table.schemas.iter().any(|schema| schema.schema_id == table.current_schema_id)
            && table.partition_specs.iter().any(|spec| spec.spec_id == table.default_spec_id)
            && table.current_snapshot_id().is_none_or(|id| table.snapshot(id).is_some());
        is_whole.then_some(table).ok_or_else(|| "it lacks its current schema, partition spec or snapshot".to_owned())
    }

    /// The content of its file.
    pub fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("all keys are strings")
    }

    /// The present columns.
    pub fn schema(&self) -> &Schema {
        self.schemas.iter().find(|schema| schema.schema_id == self.current_schema_id).expect("`parse` checks it")
    }

    /// The partitions of new files.
    pub fn spec(&self) -> &PartitionSpec {
        self.partition_specs.iter().find(|spec| spec.spec_id == self.default_spec_id).expect("`parse` checks it")
    }

    /// Whether snapshots may expire and files be deleted. This is Iceberg's switch for tables that share their files.
    pub fn may_be_cleaned(&self) -> bool {
        self.properties.get("gc.enabled").is_none_or(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The id of the head of [`MAIN`].
    pub fn current_snapshot_id(&self) -> Option<i64> {
        // Java writes -1 for none.
        self.refs.get(MAIN).map(|main| main.snapshot_id).or(self.current_snapshot_id.filter(|id| *id != -1))
    }

    /// The head of [`MAIN`].
    pub fn current_snapshot(&self) -> Option<&Snapshot> {
        self.snapshot(self.current_snapshot_id()?)
    }

    /// The sequence number of that head, or 0.
    pub fn current_sequence(&self) -> i64 {
        self.current_snapshot().map_or(0, |snapshot| snapshot.sequence_number)
    }

    /// The snapshot with this id, unless it has expired.
    pub fn snapshot(&self, id: i64) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|snapshot| snapshot.snapshot_id == id)
    }
}

/// A way to divide rows into partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PartitionSpec {
    /// Its id in the table.
    pub spec_id: i32,
    /// The values that name a partition.
    pub fields: Vec<PartitionField>,
}

/// One of the values that name a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PartitionField {
    /// The id of its column.
    pub source_id: i32,
    /// Its id in manifests.
    pub field_id: i32,
    /// Its name.
    pub name: String,
    /// The function of the column, such as `day`.
    pub transform: String,
}

/// The files of a table at one time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Snapshot {
    /// Its id in the table.
    pub snapshot_id: i64,
    /// The snapshot that it was made from, which may have expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent_snapshot_id: Option<i64>,
    /// Its place in the order of commits.
    #[serde(default)]
    pub sequence_number: i64,
    /// The time of its commit.
    pub timestamp_ms: i64,
    /// The URL of its manifest list.
    pub manifest_list: String,
    /// Its `operation` and its counts.
    #[serde(default)]
    pub summary: Properties,
    /// The table's schema at its commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_id: Option<i32>,
}

/// A branch or a tag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Reference {
    /// The snapshot that it names.
    pub snapshot_id: i64,
    /// `branch` or `tag`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The number of a branch's last snapshots that never expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_snapshots_to_keep: Option<i32>,
    /// The age at which its other snapshots expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_snapshot_age_ms: Option<i64>,
}

/// An earlier metadata file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct MetadataLogEntry {
    /// Its URL.
    pub metadata_file: String,
    /// The time of its version.
    pub timestamp_ms: i64,
}

/// A change of the head of [`MAIN`]. Readers travel in time by these.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct SnapshotLogEntry {
    pub(super) snapshot_id: i64,
    pub(super) timestamp_ms: i64,
}

/// The sort order without fields.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
struct Unsorted {
    order_id: i32,
    fields: [(); 0],
}
