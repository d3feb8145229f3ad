//! Divides the offsets of a manifest into entries that can be read, and losses. A page without a loss stays one entry.

use std::ops::Range;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, LayoutError, Manifest};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::Offset;

use super::loss::{Cause, Loss, Piece};
use super::objects::{Objects, unless_lost};

/// The extent and the depth of a survey. Flagged parts are always read.
pub(crate) struct Survey<'a> {
    pub(crate) objects: &'a Objects<'a>,
    /// Entries outside of these offsets are left out.
    pub(crate) within: Range<Offset>,
    /// Pages up to this level are opened.
    pub(crate) max_level: u8,
    /// The objects of the entries that end after this offset are probed.
    pub(crate) probes_after: Offset,
    /// The parts with these offsets are read.
    pub(crate) reads: &'a [Range<Offset>],
    /// Whether an opened page is replaced by its entries even if they are sound.
    pub(crate) expands: bool,
    /// The survey ends once it has this many pieces.
    pub(crate) max_pieces: usize,
}

/// The outcome of a survey.
#[derive(Default)]
pub(crate) struct Surveyed {
    pub(crate) pieces: Vec<Piece>,
    /// Whether the manifest must change even if nothing is salvaged: a flag is set or cleared.
    pub(crate) is_changed: bool,
    /// The snapshot of the producers in the manifest.
    pub(crate) producers: Bytes,
    /// Each object that was met, with the end of its entry.
    pub(crate) met: Vec<(ObjectId, Offset)>,
}

/// Reads the manifest of a pointer. The inner error tells that it is lost.
pub(crate) async fn manifest_of(
    objects: &Objects<'_>,
    key: PartitionKey,
    pointer: &BucketPointer,
) -> Result<Result<Manifest, BucketError>, BucketError> {
    let Some(at) = pointer.end.manifest else { return Ok(Ok(Manifest::new(key.0, key.1))) };
    Ok(unless_lost(objects.manifest(key, at).await)?.and_then(|manifest| {
        if manifest.entries.last().map_or(pointer.is_empty(), |last| last.end == pointer.end.offset) {
            return Ok(manifest);
        }
        let error = LayoutError::Contradictory("a manifest does not end at its pointer");
        Err(error.in_object(objects.name(Folder::Manifests, at.object)))
    }))
}

impl<'a> Survey<'a> {
    /// A survey of what `pointer` covers that opens no page and probes no object.
    pub(crate) fn of(objects: &'a Objects<'a>, pointer: &BucketPointer) -> Self {
        let within = pointer.start.offset..pointer.end.offset;
        Self {
            objects,
            probes_after: within.end,
            within,
            max_level: 0,
            reads: &[],
            expands: false,
            max_pieces: usize::MAX,
        }
    }

    /// The same, but it replaces every page by its parts.
    pub(crate) fn of_parts(self) -> Self {
        Self { max_level: u8::MAX, expands: true, ..self }
    }

    /// The same, but it probes the object of every entry that it meets.
    pub(crate) fn probing(self) -> Self {
        Self { probes_after: Offset::NONE, ..self }
    }

    /// Surveys the outcome of [`manifest_of`].
    pub(crate) async fn run(
        &self,
        pointer: &BucketPointer,
        manifest: Result<Manifest, BucketError>,
    ) -> Result<Surveyed, BucketError> {
        let mut surveyed = Surveyed::default();
        match manifest {
            Ok(manifest) => {
                surveyed.producers = manifest.producers;
                self.visit_all(manifest.entries, &mut surveyed).await?;
            }
            Err(_) if pointer.is_empty() => {}
            Err(error) => surveyed.pieces.push(Piece::Lost(Loss {
                offsets: pointer.start.offset..pointer.end.offset,
                cause: Cause::Listing(error),
                entry: None,
                epoch: pointer.start.epoch,
                newest_ms: pointer.end.newest_ms,
            })),
        }
        Ok(surveyed)
    }

    fn visit_all<'b>(&'b self, entries: Vec<Entry>, into: &'b mut Surveyed) -> BoxFuture<'b, Result<(), BucketError>> {
        Box::pin(async move {
            for entry in entries {
                if into.pieces.len() >= self.max_pieces {
                    break;
                }
                if entry.start.max(self.within.start) >= entry.end.min(self.within.end) {
                    continue;
                }
                if !entry.is_placeholder() {
                    into.met.push((entry.at.object, entry.end));
                }
                if entry.level == 0 {
                    let piece = self.visit_part(entry).await?;
                    into.is_changed |= entry.is_flagged() == piece.loss().is_none();
                    into.pieces.push(piece);
                } else {
                    self.visit_page(entry, into).await?;
                }
            }
            Ok(())
        })
    }

    async fn visit_part(&self, part: Entry) -> Result<Piece, BucketError> {
        if part.is_placeholder() {
            return Ok(Piece::Lost(Loss::of(part, Cause::NotFound)));
        }
        if part.is_flagged() && part.is_hole() {
            return Ok(Piece::Lost(Loss::of(part, Cause::Hole)));
        }
        if !part.is_flagged() && !self.is_suspect(&part).await? {
            return Ok(Piece::Sound(part));
        }
        Ok(match unless_lost(self.objects.batches(&part).await)? {
            Ok(_) => Piece::Sound(if part.is_flagged() { part.unflagged() } else { part }),
            Err(error) => Piece::Lost(Loss::of(part, Cause::Batches(error))),
        })
    }

    async fn visit_page(&self, page: Entry, into: &mut Surveyed) -> Result<(), BucketError> {
        let is_inside = self.within.start <= page.start && page.end <= self.within.end;
        let is_opened = page.level <= self.max_level || (self.expands && !is_inside) || self.is_suspect(&page).await?;
        if !is_opened {
            into.pieces.push(Piece::Sound(page));
            return Ok(());
        }
        let entries = match unless_lost(self.objects.page(&page).await)? {
            Ok(entries) => entries,
            Err(error) => {
                let loss = Loss::of(page, Cause::Listing(error));
                into.pieces.push(Piece::Lost(loss.narrowed(page.start.max(self.within.start)..page.end)));
                return Ok(());
            }
        };
        let first = into.pieces.len();
        let was_changed = std::mem::take(&mut into.is_changed);
        self.visit_all(entries, into).await?;
        if !self.expands && !into.is_changed && into.pieces[first..].iter().all(|piece| piece.loss().is_none()) {
            into.pieces.truncate(first);
            into.pieces.push(Piece::Sound(page));
        }
        into.is_changed |= was_changed;
        Ok(())
    }

    async fn is_suspect(&self, entry: &Entry) -> Result<bool, BucketError> {
        if self.reads.iter().any(|offsets| offsets.start < entry.end && entry.start < offsets.end) {
            return Ok(true);
        }
        Ok(entry.end > self.probes_after && self.objects.probe(entry.folder(), entry.at.object).await?.is_some())
    }
}
