//! The last uploads of one partition. They tell `copies/backup/lost` the objects that a pointer has come to need, so a leader does
//! not read back the manifests and pages that it has just written. Pure.
//!
//! An upload is noted before its commit, and counts only if a pointer's manifest descends from it.

use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::Offset;

/// The most uploads that are remembered. The parts of earlier ones are found in the bucket.
const MAX_UPLOADS: usize = 16;

/// The object and the end offset of each of some parts, the oldest first.
pub(crate) type NewParts = Vec<(ObjectId, Offset)>;

#[derive(Default)]
pub(super) struct RecentUploads(Vec<Upload>);

struct Upload {
    previous: Option<Extent>,
    manifest: Extent,
    parts: NewParts,
}

impl RecentUploads {
    /// Notes that `manifest` is the `previous` one with these parts added.
    pub(super) fn note(&mut self, previous: Option<Extent>, manifest: Extent, parts: NewParts) {
        if self.0.len() == MAX_UPLOADS {
            self.0.remove(0);
        }
        self.0.push(Upload { previous, manifest, parts });
    }

    /// Returns the parts that were added between two manifests, and forgets the uploads up to `newer`. `None` unless the
    /// remembered uploads alone lead from `older` to `newer`.
    pub(super) fn take(&mut self, older: Option<Extent>, newer: Extent) -> Option<NewParts> {
        let last = self.0.iter().position(|upload| upload.manifest == newer)?;
        let mut sought = newer;
        let mut parts = Vec::new();
        for upload in self.0.drain(..=last).rev() {
            if upload.manifest != sought {
                continue;
            }
            parts.splice(..0, upload.parts);
            if upload.previous == older {
                return Some(parts);
            }
            sought = upload.previous?;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 0 is no manifest.
    fn manifest(number: u64) -> Option<Extent> {
        (number > 0).then_some(Extent { object: ObjectId { sweep: 0, random: number }, position: 0, length: 1 })
    }

    /// Each step from one manifest to another adds a part, whose object has the number of the new manifest.
    fn uploads(steps: impl IntoIterator<Item = (u64, u64)>) -> RecentUploads {
        let mut uploads = RecentUploads::default();
        for (previous, next) in steps {
            let next = manifest(next).unwrap();
            uploads.note(manifest(previous), next, vec![(next.object, Offset(0))]);
        }
        uploads
    }

    fn take(uploads: &mut RecentUploads, older: u64, newer: u64) -> Option<Vec<u64>> {
        let parts = uploads.take(manifest(older), manifest(newer).unwrap())?;
        Some(parts.iter().map(|(object, _)| object.random).collect())
    }

    #[test]
    fn a_rejected_upload_never_counts_and_a_pending_one_counts_after_its_commit() {
        let mut uploads = uploads([(0, 1), (1, 2), (1, 3), (3, 4)]);
        assert_eq!(take(&mut uploads, 0, 3), Some(vec![1, 3]));
        assert_eq!(take(&mut uploads, 3, 4), Some(vec![4]));
        assert!(uploads.0.is_empty());
    }

    #[test]
    fn a_manifest_of_a_splice_or_of_another_leader_must_be_read() {
        let mut uploads = uploads([(1, 2), (3, 4), (4, 5)]);
        assert_eq!(take(&mut uploads, 1, 3), None);
        assert_eq!(take(&mut uploads, 1, 4), None);
        assert_eq!(take(&mut uploads, 4, 5), Some(vec![5]));
    }

    #[test]
    fn only_the_last_uploads_are_remembered() {
        let mut uploads = uploads((0..100).zip(1..));
        assert_eq!(uploads.0.len(), MAX_UPLOADS);
        assert_eq!(take(&mut uploads, 0, 100), None);
    }
}
