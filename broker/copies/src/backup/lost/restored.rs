//! The lost parts of a restored partition that is not tiered. Its replicas download every part of its manifest, so the
//! partition is offline until each can be read.

use std::ops::Range;
use std::sync::Arc;

use bytes::BytesMut;
use weir_broker::durability::tiering::copy_key;
use weir_broker::partition::{Partition, PartitionKey};
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Manifest, Part};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::patch::{set_base_offset, set_partition_leader_epoch};
use weir_protocol::records::{EndTransactionMarker, batches};

use super::copy::parts_of_copy;
use super::loss::{Cause, Loss, Piece, losses, without};
use super::objects::{Objects, unless_lost};
use super::output::covering;
use super::repair::{Order, Repaired};
use super::salvage::{batches_within, choose};
use super::sources::Sources;
use super::survey::{Survey, manifest_of};
use super::{Losses, RepairError};
use crate::backup::bare;
use crate::backup::head::{Saved, Uncommitted};
use crate::backup::scan::scan;

/// Finds the parts below the lost manifest or page of a copy again, by the tables of contents.
///
/// Parts of earlier and later copies have the same offsets, and compaction may have dropped a tombstone from one of them whose
/// record another one has. So the parts count only if they lack no record.
pub(crate) async fn relisted(
    sources: &mut Sources<'_>,
    saved: &Saved,
    pieces: Vec<Piece>,
) -> Result<Vec<Piece>, BucketError> {
    let Some(copy) = saved.copy().filter(|_| !sources.lineage.is_linked(saved.topic_id)) else { return Ok(pieces) };
    let mut listed = Vec::new();
    for piece in pieces {
        let Some(offsets) =
            piece.loss().filter(|it| matches!(it.cause, Cause::Listing(_))).map(|it| it.offsets.clone())
        else {
            listed.push(piece);
            continue;
        };
        let mut offers = sources.parts(copy_key(saved.key()), offsets.clone(), 0, false).await?;
        offers.retain(|part| part.end <= offsets.end && part.first_epoch <= copy.pointer.end.epoch);
        let mut found = Vec::new();
        let mut end = offsets.start;
        for (number, taken) in choose(&offers, offsets.clone(), LeaderEpoch::NONE) {
            let part = Entry { start: taken.start, ..offers[number] };
            let batches = unless_lost(sources.objects.batches(&part).await)?;
            let is_whole =
                batches.is_ok_and(|it| scan(part.start, std::iter::empty(), &it).is_ok_and(|it| !it.has_gap));
            if !is_whole || taken != (end..part.end) {
                break;
            }
            end = part.end;
            found.push(Piece::Sound(part));
        }
        listed.extend(if end == offsets.end { found } else { vec![piece] });
    }
    Ok(listed)
}

/// Replaces lost parts by those of earlier backups, as far as they have the same offsets. No piece is a page.
pub(crate) async fn salvage_copy(
    sources: &mut Sources<'_>,
    key: PartitionKey,
    mut pieces: Vec<Piece>,
) -> Result<Vec<Piece>, BucketError> {
    let objects = sources.objects;
    let mut number = 0;
    while pieces.iter().any(|piece| piece.loss().is_some()) && number < sources.backups().await? {
        if let Some(saved) = sources.saved(number, key).await?
            && let Some(copy) = saved.copy()
        {
            let earlier: Vec<_> = parts_of_copy(objects, &saved).await?.iter().map(Piece::to_entry).collect();
            take_twins(objects, &mut pieces, &earlier).await?;
            if let Some(continued) = continued_by(objects, &pieces, &earlier, copy.pointer.end.epoch).await? {
                pieces = continued;
            }
        }
        number += 1;
    }
    Ok(pieces)
}

async fn can_read(objects: &Objects<'_>, part: &Entry) -> Result<bool, BucketError> {
    Ok(part.level == 0 && !part.is_placeholder() && unless_lost(objects.batches(part).await)?.is_ok())
}

/// Takes the `earlier` parts that have the very batches of a lost one, as before a rewrite.
async fn take_twins(objects: &Objects<'_>, pieces: &mut [Piece], earlier: &[Entry]) -> Result<(), BucketError> {
    for piece in pieces {
        let Some(lost) = piece.loss().and_then(|loss| loss.entry) else { continue };
        let twin = earlier.iter().find(|it| (it.start, it.end, it.at.length) == (lost.start, lost.end, lost.at.length));
        if let Some(twin) = twin
            && can_read(objects, twin).await?
        {
            *piece = Piece::Sound(*twin);
        }
    }
    Ok(())
}

/// The pieces with the `earlier` parts in their place from the first loss on, if that is safe. The last of those parts ends in
/// `last_epoch`.
///
/// An earlier copy can contain deleted keys and aborted records whose tombstones and markers compaction has since removed from the
/// later pieces. So it is used up to its end, and only if compaction has removed nothing beyond that end.
async fn continued_by(
    objects: &Objects<'_>,
    pieces: &[Piece],
    earlier: &[Entry],
    last_epoch: LeaderEpoch,
) -> Result<Option<Vec<Piece>>, BucketError> {
    let Some((place, from)) = pieces.iter().enumerate().find_map(|(at, it)| Some((at, it.loss()?.offsets.start)))
    else {
        return Ok(None);
    };
    let taken = &earlier[earlier.partition_point(|part| part.end <= from)..];
    let (Some(first), Some(last)) = (taken.first(), taken.last()) else { return Ok(None) };
    if from < first.start || pieces.last().is_some_and(|piece| piece.end() < last.end) {
        return Ok(None);
    }
    let mut continued = pieces[..place].to_vec();
    for part in taken {
        if !can_read(objects, part).await? {
            return Ok(None);
        }
        continued.push(Piece::Sound(Entry { start: part.start.max(from), ..*part }));
    }
    for piece in pieces.iter().filter(|piece| piece.end() > last.end) {
        let whole = piece.to_entry();
        let entry = Entry { start: whole.start.max(last.end), ..whole };
        if let Piece::Lost(loss) = piece {
            let part = Some(entry).filter(|entry| entry.level == 0 && !entry.is_placeholder());
            continued.push(Piece::Lost(Loss { entry: part, ..loss.narrowed(entry.start..entry.end) }));
            continue;
        }
        let Ok(bytes) = unless_lost(objects.batches(&entry).await)? else { return Ok(None) };
        let mut headers = batches(&bytes).map_while(Result::ok).map(|(header, _)| header);
        // After an unclean election, the earlier backup may end with other records.
        let is_other_log =
            headers.any(|it| it.next_offset() == last.end.get() && it.partition_leader_epoch != last_epoch.get());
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
        let survey = Survey { reads: order.suspects, ..Survey::of(objects, &pointer) }.of_parts().probing();
        let mut pieces = survey.run(&pointer, manifest_of(objects, key, &pointer).await?).await?.pieces;
        let found = losses(&pieces);
        if found.is_empty() || !self.may_repair() {
            return Ok(Repaired { lost: found, ..Repaired::default() });
        }
        if order.searches {
            pieces = salvage_copy(sources, key, pieces).await?;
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
                let part =
                    Part::new(loss.offsets.start, batches.freeze(), Vec::new(), now_ms()).expect("whole batches");
                pieces[next] = Piece::Sound(output.add(key, part).await?);
                // The next loss reads it.
                output.flush().await?;
                skipped.push(loss);
            }
            next += 1;
        }
        if !recovered.is_empty() || !skipped.is_empty() {
            let entries = pieces.iter().map(Piece::to_entry).collect();
            let mut manifest = Manifest { entries, ..Manifest::new(key.0, key.1) };
            output.add_pages(&mut manifest);
            let at = output.finish(vec![manifest.encode()]).await?[0];
            let after = covering(pointer.start.offset, pointer.end.offset, Some(at));
            self.replace_pointer(partition, Some(pointer), after).await?;
        }
        Ok(Repaired { lost: losses(&pieces), recovered, skipped })
    }
}

/// The transactions that a backup lists as open at `end`; none if no backup's copy ends there.
async fn open_at(sources: &mut Sources<'_>, key: PartitionKey, end: Offset) -> Result<Vec<Uncommitted>, BucketError> {
    for number in 0..sources.backups().await? {
        let Some(saved) = sources.saved(number, key).await? else { continue };
        let copy = saved.copy().filter(|copy| copy.pointer.end.offset == end);
        if let Some(open) = copy.map(|copy| copy.open().collect()).or_else(|| bare::open_at(&saved.bare, end)) {
            return Ok(open);
        }
    }
    Ok(Vec::new())
}

/// The batches for the `offsets` of a lost part. They abort the transactions that are open before it and not `still_open` after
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
        let Piece::Sound(part) = piece else { continue };
        let bytes = objects.batches(part).await?;
        if let Ok(scanned) = scan(part.start, open.iter().copied(), &bytes) {
            epoch = epoch.max(scanned.last_epoch);
            open = scanned.transactions.into_iter().filter(Uncommitted::is_open).collect();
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
