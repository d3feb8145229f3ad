//! A manifest: files of one partition spec, each with the commit that has added it.

use weir_schema::avro::{write_bytes, write_long};

use super::avro::{self, Datum, Unreadable, Writer, put_optional};
use super::data_file::{Content, DataFile};
use super::manifest_list::Manifest;
use super::merging::Size;
use super::metadata::PartitionSpec;
use super::partition::Partition;
use super::schemas;
use super::transform::Scalar;
use crate::parquet::DELETED_FILE_ID;
use crate::types::{Primitive, Schema};

const MAX_ENTRIES: usize = 500_000;

/// A file's state in the snapshot that has written the manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Existing = 0,
    Added = 1,
    Deleted = 2,
}

/// A file in a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestEntry {
    pub(super) status: Status,
    /// The snapshot that has added or deleted it.
    pub(super) snapshot_id: i64,
    /// The age of its rows. Only deletes with this sequence number or a higher one apply to them.
    pub sequence: i64,
    /// The sequence number of the commit that has added it. Early writers of format 2 left it out.
    pub(super) file_sequence: Option<i64>,
    /// The file.
    pub file: DataFile,
}

impl ManifestEntry {
    /// Whether the file is part of the snapshots that list the manifest.
    pub fn is_live(&self) -> bool {
        self.status != Status::Deleted
    }
}

/// Reads a manifest of any writer. Added files inherit their numbers from `listed`.
pub fn read(file: &[u8], listed: &Manifest) -> Result<Vec<ManifestEntry>, Unreadable> {
    let mut entries = Vec::new();
    avro::read(file, &mut |it| {
        let statuses = [Status::Existing, Status::Added, Status::Deleted];
        let status = *statuses.get(it.number::<usize>(0)?).ok_or(Unreadable::Field(0))?;
        entries.push(ManifestEntry {
            status,
            snapshot_id: it.optional(1)?.unwrap_or(listed.snapshot_id),
            sequence: it.optional(3)?.unwrap_or(listed.sequence),
            file_sequence: it.optional(4)?.or((status == Status::Added).then_some(listed.sequence)),
            file: read_file(it.field(2), listed.spec_id)?,
        });
        if entries.len() > MAX_ENTRIES { Err(Unreadable::TooLarge) } else { Ok(()) }
    })?;
    // A file that is cut between two blocks is valid Avro, and its lost entries would count as garbage.
    let is_whole = entries.iter().filter(|entry| entry.is_live()).count() >= listed.live_files();
    if is_whole { Ok(entries) } else { Err(Unreadable::Malformed("end")) }
}

fn read_file(file: &Datum<'_>, spec_id: i32) -> Result<DataFile, Unreadable> {
    let Datum::Record(partition) = file.field(102) else { return Err(Unreadable::Field(102)) };
    let contents = [Content::Data, Content::PositionDeletes, Content::EqualityDeletes];
    let content = *contents.get(file.optional::<usize>(134)?.unwrap_or(0)).ok_or(Unreadable::Field(134))?;
    let is_readable = content == Content::PositionDeletes && file.text(101)?.eq_ignore_ascii_case("parquet");
    Ok(DataFile {
        content,
        target: is_readable.then(|| target(file)).flatten().map(str::to_owned),
        url: file.text(100)?.to_owned(),
        format: file.text(101)?.to_owned(),
        spec_id,
        partition: Partition::read(partition),
        size: Size { rows: file.number(103)?, bytes: file.number(104)? },
        details: file.encode(&schemas::FILE_DETAILS)?,
    })
}

/// The data file that all rows of a position delete file name, by its `referenced_data_file` or by equal bounds.
fn target<'a>(file: &Datum<'a>) -> Option<&'a str> {
    let bound = |map: i32, key: i32| {
        let Datum::Array(pairs) = file.field(map) else { return None };
        pairs.iter().find(|pair| pair.number(key) == Ok(DELETED_FILE_ID))?.text(key + 1).ok()
    };
    file.text(143).ok().or_else(|| bound(125, 126).filter(|lower| bound(128, 129) == Some(*lower)))
}

/// Writes the data files, or the delete files, of a writable spec. Added files get no sequence numbers, so the result serves
/// each attempt to commit. `None` if a file's partition does not have the `types` of the spec.
pub(super) fn write(
    schema: &Schema,
    spec: &PartitionSpec,
    types: &[Primitive],
    entries: &[ManifestEntry],
) -> Option<Vec<u8>> {
    let metadata = [
        ("format-version", "2"),
        ("content", if entries.iter().any(|entry| entry.file.holds_deletes()) { "deletes" } else { "data" }),
        ("schema", &serde_json::to_string(schema).expect("all keys are strings")),
        ("schema-id", &schema.schema_id.to_string()),
        ("partition-spec", &serde_json::to_string(&spec.fields).expect("all keys are strings")),
        ("partition-spec-id", &spec.spec_id.to_string()),
    ];
    let mut writer = Writer::new(&schemas::manifest(spec, types), &metadata);
    for ManifestEntry { status, snapshot_id, sequence, file_sequence, file } in entries {
        let out = writer.record();
        write_long(*status as i64, out);
        put_optional(out, Some(*snapshot_id));
        put_optional(out, (*status != Status::Added).then_some(*sequence));
        put_optional(out, *file_sequence);
        write_long(file.content as i64, out);
        write_bytes(file.url.as_bytes(), out);
        write_bytes(file.format.as_bytes(), out);
        file.partition.write(types, out)?;
        write_long(file.size.rows as i64, out);
        write_long(file.size.bytes as i64, out);
        out.extend(&file.details);
    }
    Some(writer.finish())
}

/// Encodes the range of the partitions of `entries` for the list. Readers skip manifests by it.
pub(super) fn details(types: &[Primitive], entries: &[ManifestEntry]) -> Vec<u8> {
    let range = |(index, primitive): (usize, &Primitive)| {
        let values = || entries.iter().map(|entry| entry.file.partition.0.get(index).and_then(Option::as_ref));
        let encode = |value: &Scalar<'_>| match value {
            Scalar::Number(number) if *primitive == Primitive::Long => number.to_le_bytes().to_vec(),
            Scalar::Number(number) => (*number as i32).to_le_bytes().to_vec(),
            Scalar::Bytes(bytes) => bytes.to_vec(),
        };
        let has_null = values().any(|value| value.is_none());
        [Some(vec![has_null.into()]), values().flatten().min().map(encode), values().flatten().max().map(encode)]
    };
    let ranges: Vec<_> = types.iter().enumerate().map(range).collect();
    let summaries = ranges.iter().map(|range| {
        let [has_null, lower, upper] = range.each_ref().map(|it| it.as_deref().map_or(Datum::Null, Datum::Bytes));
        Datum::Record(vec![(509, has_null), (518, Datum::Bytes(&[0])), (510, lower), (511, upper)])
    });
    let details = Datum::Record(vec![(507, Datum::Array(summaries.collect()))]);
    details.encode(&schemas::MANIFEST_DETAILS).expect("the fields are those of the schema")
}
