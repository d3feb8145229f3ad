//! The lost copies of a restored partition that is not tiered. Its replicas download every entry of its manifest, so the
//! partition is offline until each can be read.

use std::ops::Range;
use std::sync::Arc;

use bytes::BytesMut;
use weir_broker::partition::{Partition, PartitionKey};
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, Manifest, Part};
use weir_protocol::bucket::Extent;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::patch::{set_base_offset, set_partition_leader_epoch};
use weir_protocol::records::{EndTransactionMarker, batches};

use super::loss::{Cause, Loss, Piece, losses, without};
use super::objects::{Objects, unless_lost};
use super::output::covering;
use super::repair::{Order, Repaired};
use super::salvage::batches_within;
use super::sources::Sources;
use super::survey::manifest_of;
use super::{Losses, RepairError};
use crate::backup::copies::scan;
use crate::backup::head::{Copied, Uncommitted};

/// The entry by which a replica finds a copy. It needs only the offsets and the place.
pub(crate) fn copy_entry(offsets: Range<Offset>, at: Extent) -> Entry {
    Entry { at, bytes: at.length.into(), ..Entry::placeholder(offsets, LeaderEpoch::NONE, -1) }
}

/// Probes the object of each copy, and reads the copies that are among `suspects` or in a corrupt object.
pub(crate) async fn survey_copies(
    objects: &Objects<'_>,
    copies: Vec<Entry>,
    suspects: &[Range<Offset>],
) -> Result<Vec<Piece>, BucketError> {
    let mut pieces = Vec::with_capacity(copies.len());
    for copy in copies {
        let is_suspect = suspects.iter().any(|it| it.start < copy.end && copy.start < it.end)
            || objects.probe(Folder::Copies, copy.at.object).await?.is_some();
        let error = if is_suspect { unless_lost(objects.get(Folder::Copies, copy.at).await)?.err() } else { None };
        pieces.push(error.map_or(Piece::Sound(copy), |error| Piece::Lost(Loss::of(copy, Cause::Batches(error)))));
    }
    Ok(pieces)
}

/// Replaces lost copies by those of earlier backups, as far as they have the same offsets.
pub(crate) async fn salvage_copies(
    sources: &mut Sources<'_>,
    key: PartitionKey,
    mut pieces: Vec<Piece>,
) -> Result<Vec<Piece>, BucketError> {
    let mut number = 0;
    while pieces.iter().any(|piece| piece.loss().is_some()) && number < sources.backups().await? {
        let earlier = sources.saved(number, key).await?.map(|saved| saved.copies).unwrap_or_default();
        take_twins(sources.objects, &mut pieces, &earlier).await?;
        if let Some(continued) = continued_by(sources.objects, &pieces, &earlier).await? {
            pieces = continued;
        }
        number += 1;
    }
    Ok(pieces)
}

/// Takes the `earlier` copies that have the very batches of a lost one, as before a repack.
async fn take_twins(objects: &Objects<'_>, pieces: &mut [Piece], earlier: &[Copied]) -> Result<(), BucketError> {
    for piece in pieces {
        let Some(lost) = piece.loss().and_then(|loss| loss.entry) else { continue };
        let twin = earlier.iter().find(|it| (it.start, it.end, it.at.length) == (lost.start, lost.end, lost.at.length));
        if let Some(twin) = twin
            && unless_lost(objects.get(Folder::Copies, twin.at).await)?.is_ok()
        {
            *piece = Piece::Sound(copy_entry(twin.start..twin.end, twin.at));
        }
    }
    Ok(())
}

/// The pieces with the `earlier` copies in their place from the first loss on, if that is safe.
///
/// An earlier copy can contain deleted keys and aborted records whose tombstones and markers compaction has since removed from the
/// later pieces. So the earlier copies are used up to their end, and only if compaction has removed nothing beyond that end.
async fn continued_by(
    objects: &Objects<'_>,
    pieces: &[Piece],
    earlier: &[Copied],
) -> Result<Option<Vec<Piece>>, BucketError> {
    let Some((place, from)) = pieces.iter().enumerate().find_map(|(at, it)| Some((at, it.loss()?.offsets.start)))
    else {
        return Ok(None);
    };
    let taken = &earlier[earlier.partition_point(|copy| copy.end <= from)..];
    let (Some(first), Some(last)) = (taken.first(), taken.last()) else { return Ok(None) };
    if from < first.start || pieces.last().is_some_and(|piece| piece.end() < last.end) {
        return Ok(None);
    }
    let mut continued = pieces[..place].to_vec();
    for copy in taken {
        if unless_lost(objects.get(Folder::Copies, copy.at).await)?.is_err() {
            return Ok(None);
        }
        continued.push(Piece::Sound(copy_entry(copy.start.max(from)..copy.end, copy.at)));
    }
    for piece in pieces.iter().filter(|piece| piece.end() > last.end) {
        let entry = piece.to_entry();
        let entry = copy_entry(entry.start.max(last.end)..entry.end, entry.at);
        if let Piece::Lost(loss) = piece {
            continued.push(Piece::Lost(Loss { entry: Some(entry), ..loss.narrowed(entry.start..entry.end) }));
            continue;
        }
        let Ok(bytes) = unless_lost(objects.get(Folder::Copies, entry.at).await)? else { return Ok(None) };
        let mut headers = batches(&bytes).map_while(Result::ok).map(|(header, _)| header);
        // After an unclean election, the earlier backup may end with other records.
        let is_other_log =
            headers.any(|it| it.next_offset() == last.end.get() && it.partition_leader_epoch != last.last_epoch.get());
        let scanned = scan(entry.start, std::iter::empty(), &batches_within(&bytes, &(entry.start..entry.end)));
        if is_other_log || scanned.map_or(true, |it| it.has_gap) {
            return Ok(None);
        }
        continued.push(Piece::Sound(entry));
    }
    Ok(Some(continued))
}

/// The batch that aborts a transaction. Its higher epoch keeps a producer that still runs from going on with it.
pub(crate) fn abort_marker(open: &Uncommitted, offset: Offset, epoch: LeaderEpoch, time_ms: i64) -> BytesMut {
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
    let producer_epoch = open.producer_epoch.get().saturating_add(1);
    let mut batch = marker.to_batch(open.producer_id.get(), producer_epoch, time_ms).expect("a batch of one record");
    set_base_offset(&mut batch, offset.get());
    set_partition_leader_epoch(&mut batch, epoch.get());
    batch
}

impl Losses {
    pub(super) async fn repair_restored(
        &self,
        sources: &mut Sources<'_>,
        partition: &Arc<Partition>,
        order: Order<'_>,
    ) -> Result<Repaired, RepairError> {
        let key = partition.key();
        let objects = sources.objects;
        let Some(pointer) = partition.pointer().filter(|_| partition.awaits_bucket()) else {
            return Ok(Repaired::default());
        };
        let mut pieces = match manifest_of(objects, key, &pointer).await? {
            Ok(manifest) => survey_copies(objects, manifest.entries, order.suspects).await?,
            Err(error) => {
                let all = Entry::placeholder(pointer.start.offset..pointer.end.offset, LeaderEpoch::NONE, -1);
                vec![Piece::Lost(Loss::of(all, Cause::Listing(error)))]
            }
        };
        let found = losses(&pieces);
        if found.is_empty() || !self.may_repair() {
            return Ok(Repaired { lost: found, ..Repaired::default() });
        }
        if order.searches {
            pieces = salvage_copies(sources, key, pieces).await?;
        }
        let recovered = without(&found, &losses(&pieces));
        let mut output = self.output(objects);
        let mut skipped = Vec::new();
        let mut next = 0;
        while let Some(piece) = pieces.get(next) {
            if let Some(loss) = piece.loss().filter(|it| order.gives_up(&it.offsets, pointer.start.offset)).cloned()
                && let still_open = open_at(sources, key, loss.offsets.end).await?
                && let Some(batches) = in_place_of(objects, &pieces[..next], &loss.offsets, &still_open).await?
            {
                let at = output.add_copies(loss.entry.map_or(0, |it| it.at.object.sweep), batches.freeze()).await?;
                pieces[next] = Piece::Sound(copy_entry(loss.offsets.clone(), at));
                skipped.push(loss);
            }
            next += 1;
        }
        if !recovered.is_empty() || !skipped.is_empty() {
            let entries = pieces.iter().map(Piece::to_entry).collect();
            let manifest = Manifest { entries, ..Manifest::new(key.0, key.1) }.encode();
            let at = output.finish(vec![manifest]).await?[0];
            let after = covering(pointer.start.offset, pointer.end.offset, Some(at));
            self.replace_pointer(partition, Some(pointer), after).await?;
        }
        Ok(Repaired { lost: losses(&pieces), recovered, skipped })
    }
}

/// The transactions that a backup lists as open at the end of a copy; none if no backup has such a copy.
async fn open_at(sources: &mut Sources<'_>, key: PartitionKey, end: Offset) -> Result<Vec<Uncommitted>, BucketError> {
    for number in 0..sources.backups().await? {
        let copies = sources.saved(number, key).await?.map(|saved| saved.copies).unwrap_or_default();
        if let Some(copy) = copies.iter().find(|copy| copy.end == end) {
            return Ok(copy.open().collect());
        }
    }
    Ok(Vec::new())
}

/// The batches for the `offsets` of a lost copy. They abort the transactions that are open before it and not `still_open` after
/// it: the producer's next commit would otherwise show records that the lost marker has aborted. `None` if they do not fit.
async fn in_place_of(
    objects: &Objects<'_>,
    before: &[Piece],
    offsets: &Range<Offset>,
    still_open: &[Uncommitted],
) -> Result<Option<BytesMut>, BucketError> {
    let mut open = Vec::<Uncommitted>::new();
    let mut epoch = LeaderEpoch(0);
    for piece in before {
        let Piece::Sound(copy) = piece else { continue };
        let bytes = objects.get(Folder::Copies, copy.at).await?;
        if let Ok(scanned) = scan(copy.start, open.iter().copied(), &bytes) {
            epoch = epoch.max(scanned.last_epoch);
            open = scanned.transactions.into_iter().filter(|it| it.marker == Offset::NONE).collect();
        }
    }
    open.retain(|it| still_open.iter().all(|still| still.first_offset != it.first_offset));
    if open.len() as i64 > offsets.end - offsets.start {
        return Ok(None);
    }
    let mut batches = BytesMut::new();
    let mut next = offsets.start;
    for open in &open {
        batches.extend_from_slice(&abort_marker(open, next, epoch, now_ms()));
        next = next + 1;
    }
    if next < offsets.end {
        batches.extend_from_slice(Part::hole(next, offsets.end, epoch, now_ms()).batches());
    }
    Ok(Some(batches))
}
