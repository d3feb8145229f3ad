//! The manifest list: the manifests of one snapshot.

use weir_schema::avro::{write_bytes, write_long};

use super::avro::{self, Unreadable, Writer};
use super::metadata::Snapshot;
use super::schemas;

const MAX_MANIFESTS: usize = 100_000;

/// A manifest, as a list describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// Its URL.
    pub url: String,
    /// Its length.
    pub bytes: u64,
    /// The partition spec of its files.
    pub spec_id: i32,
    /// Whether its files hold deletes, and not rows.
    pub holds_deletes: bool,
    /// The sequence number of the snapshot that has added it.
    pub sequence: i64,
    /// The lowest sequence number of its live files.
    pub(super) min_sequence: i64,
    /// The snapshot that has added it.
    pub snapshot_id: i64,
    /// The counts of added, existing and deleted files.
    pub(super) files: [u32; 3],
    /// The rows in those files.
    pub(super) rows: [u64; 3],
    /// Encoded as [`schemas::MANIFEST_DETAILS`].
    pub(super) details: Vec<u8>,
}

impl Manifest {
    /// The number of its files that are part of the table.
    pub fn live_files(&self) -> usize {
        self.files[0] as usize + self.files[1] as usize
    }

    /// Whether it names files that its snapshot has removed.
    pub fn has_removed_files(&self) -> bool {
        self.files[2] > 0
    }
}

/// Reads a list of any writer.
pub fn read(file: &[u8]) -> Result<Vec<Manifest>, Unreadable> {
    let mut manifests = Vec::new();
    avro::read(file, &mut |it| {
        manifests.push(Manifest {
            url: it.text(500)?.to_owned(),
            bytes: it.number(501)?,
            spec_id: it.number(502)?,
            holds_deletes: it.number::<i32>(517)? != 0,
            sequence: it.number(515)?,
            min_sequence: it.number(516)?,
            snapshot_id: it.number(503)?,
            files: [it.number(504)?, it.number(505)?, it.number(506)?],
            rows: [it.number(512)?, it.number(513)?, it.number(514)?],
            details: it.encode(&schemas::MANIFEST_DETAILS)?,
        });
        if manifests.len() > MAX_MANIFESTS { Err(Unreadable::TooLarge) } else { Ok(()) }
    })?;
    Ok(manifests)
}

pub(super) fn write(snapshot: &Snapshot, manifests: &[Manifest]) -> Vec<u8> {
    let metadata = [
        ("format-version", "2"),
        ("snapshot-id", &snapshot.snapshot_id.to_string()),
        ("parent-snapshot-id", &snapshot.parent_snapshot_id.map_or("null".to_owned(), |id| id.to_string())),
        ("sequence-number", &snapshot.sequence_number.to_string()),
    ];
    let mut writer = Writer::new(&schemas::manifest_list(), &metadata);
    for it in manifests {
        let out = writer.record();
        write_bytes(it.url.as_bytes(), out);
        let head =
            [it.bytes as i64, it.spec_id.into(), it.holds_deletes.into(), it.sequence, it.min_sequence, it.snapshot_id];
        for number in head.into_iter().chain(it.files.map(i64::from)).chain(it.rows.map(|rows| rows as i64)) {
            write_long(number, out);
        }
        out.extend(&it.details);
    }
    writer.finish()
}
