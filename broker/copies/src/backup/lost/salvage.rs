//! Finds lost records elsewhere, and puts them in the place of their loss.
//!
//! The bucket may also hold other records with the same offsets. `lineage` keeps those of other histories out, and leader
//! epochs tell those of a leader before an unclean election apart.

use std::collections::BinaryHeap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use weir_broker::durability::tiering::on_disk;
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{Aborted, CHUNK_BYTES, Entry, Part};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batches;
use weir_storage::log::Log;

use super::copy::{aborted_in_tail, overlapping, parts_of_copy};
use super::loss::{Cause, Loss, Piece};
use super::objects::unless_lost;
use super::output::Output;
use super::sources::Sources;
use super::survey::{Survey, manifest_of};
use crate::backup::head::Saved;

/// Metadata that have gone back in time may lack this many leader epochs. A restore skips many more.
const MAX_UNKNOWN_EPOCHS: i32 = 10_000;

/// The loss of a piece of a tiered log's copy. Other objects may have its records, because the former cluster may have uploaded
/// them after the backup. Its epoch keeps any record from before an earlier restore from passing for one of them.
pub(crate) fn lost_in_tail(loss: Loss) -> Loss {
    Loss { entry: None, epoch: LeaderEpoch(loss.epoch.get().saturating_sub(MAX_UNKNOWN_EPOCHS)), ..loss }
}

/// The search for the lost records of one partition.
pub(crate) struct Salvage<'s, 'a> {
    pub(crate) sources: &'s mut Sources<'a>,
    pub(crate) output: &'s mut Output<'a>,
    pub(crate) key: PartitionKey,
    /// The partition's leader epoch in the metadata.
    pub(crate) leader_epoch: LeaderEpoch,
    /// The leader's log.
    pub(crate) log: Option<Arc<Log>>,
    /// Whether no sweep runs. Otherwise a part that nothing names may be deleted at any moment, and is therefore copied.
    pub(crate) is_sweep_held: bool,
    /// Whether the records are known to have been in the tiered log. Otherwise a backup's copy may hold them although they
    /// were deleted before the topic was tiered.
    pub(crate) takes_copies: bool,
    /// The transactions that a restore aborts, whatever the former cluster did after the backup.
    pub(crate) closed: &'s [Aborted],
}

/// A source's offer for some offsets.
struct Offer {
    entry: Entry,
    /// The end of the records that it may give.
    end: Offset,
}

#[derive(Clone, Copy)]
enum SearchPlace {
    Manifest(usize),
    Copies(usize),
    Contents,
}

impl Salvage<'_, '_> {
    /// Replaces the losses among `pieces` as far as their records are found.
    pub(crate) async fn run(&mut self, pieces: Vec<Piece>) -> Result<Vec<Piece>, BucketError> {
        let mut pieces = self.search_disk(pieces).await?;
        if pieces.iter().all(|piece| piece.loss().is_none()) {
            return Ok(pieces);
        }
        let backups = self.sources.backups().await?;
        let in_backups = (0..backups).flat_map(|number| [SearchPlace::Manifest(number), SearchPlace::Copies(number)]);
        for source in in_backups.chain([SearchPlace::Contents]).collect::<Vec<_>>() {
            let mut filled = Vec::with_capacity(pieces.len());
            let mut since_sweep = 0;
            for piece in pieces {
                match piece {
                    Piece::Sound(entry) => {
                        since_sweep = entry.at.object.sweep;
                        filled.push(piece);
                    }
                    Piece::Lost(loss) => filled.extend(self.search(source, loss, since_sweep).await?),
                }
            }
            pieces = filled;
        }
        Ok(pieces)
    }

    async fn search_disk(&mut self, pieces: Vec<Piece>) -> Result<Vec<Piece>, BucketError> {
        let Some(log) = self.log.clone() else { return Ok(pieces) };
        let mut filled = Vec::with_capacity(pieces.len());
        for piece in pieces {
            let Some(loss) = piece.loss().filter(|loss| loss.offsets.end > log.log_start_offset()).cloned() else {
                filled.push(piece);
                continue;
            };
            let Range { start, end } = loss.offsets;
            let first = start.max(log.log_start_offset());
            let mut found = Vec::new();
            let mut from = first;
            while from < end {
                let log = log.clone();
                // Damage on the disk is the scrub's concern.
                let export = on_disk(move || log.export(from, end, CHUNK_BYTES).ok().flatten()).await.flatten();
                let Some(export) = export else { break };
                let aborted = export.aborted.iter().map(|it| Aborted {
                    producer_id: it.producer_id,
                    first_offset: it.first_offset,
                    last_offset: it.last_offset,
                });
                let aborted: Vec<_> = aborted.collect();
                let Ok(part) = Part::new(from, export.batches, aborted, loss.newest_ms) else { break };
                from = part.end;
                found.push(Piece::Sound(self.output.add(self.key, part).await?));
            }
            if found.is_empty() {
                filled.push(piece);
                continue;
            }
            filled.extend((start < first).then(|| Piece::Lost(loss.narrowed(start..first))));
            filled.extend(found);
            filled.extend((from < end).then(|| Piece::Lost(loss.narrowed(from..end))));
        }
        Ok(filled)
    }

    async fn search(&mut self, source: SearchPlace, loss: Loss, since_sweep: u32) -> Result<Vec<Piece>, BucketError> {
        let objects = self.sources.objects;
        let within = loss.offsets.clone();
        let mut tail = None;
        let mut offers = Vec::new();
        match source {
            SearchPlace::Manifest(number) => {
                let pointer = self.sources.saved(number, self.key).await?.and_then(|saved| saved.pointer);
                if let Some(pointer) = pointer.filter(|it| it.start.offset < within.end && within.start < it.end.offset)
                {
                    let manifest = manifest_of(objects, self.key, &pointer).await?;
                    let max_level = if self.may_name(&loss) { 0 } else { u8::MAX };
                    let within = within.start.max(pointer.start.offset)..within.end;
                    let survey = Survey {
                        probes_after: within.start,
                        within,
                        max_level,
                        expands: true,
                        ..Survey::of(objects, &pointer)
                    };
                    for piece in survey.run(&pointer, manifest).await?.pieces {
                        if let Piece::Sound(entry) = piece {
                            offers.push(Offer { entry, end: entry.end });
                        }
                    }
                }
            }
            SearchPlace::Copies(_) if !self.takes_copies => {}
            SearchPlace::Copies(number) => {
                let saved = self.sources.saved(number, self.key).await?;
                // Only the copy of a tiered log tells its aborted transactions.
                let saved = saved.filter(|it| it.copied.as_ref().is_none_or(|copy| copy.is_tail));
                if let Some(saved) = saved.filter(|it| it.start < within.end && within.start < it.end) {
                    offers = offers_of(&saved, parts_of_copy(objects, &saved).await?);
                    tail = Some(aborted_in_tail(objects, &saved).await?);
                }
            }
            // A committed part has a twin only before it was merged, and the backups name that one.
            SearchPlace::Contents if matches!(loss.cause, Cause::Batches(_)) && loss.entry.is_some() => {}
            SearchPlace::Contents => {
                // The disk goes on after a gap, and a restore's hole lies before the backup's end.
                let precedes_branch = matches!(loss.cause, Cause::Gap | Cause::Hole);
                for entry in self.sources.parts(self.key, within, since_sweep, precedes_branch).await? {
                    let end = self.sources.own_end(self.key, &entry).await?;
                    offers.extend((entry.start < end).then_some(Offer { entry, end }));
                }
            }
        }
        let max_epoch = LeaderEpoch(self.leader_epoch.get().saturating_add(MAX_UNKNOWN_EPOCHS));
        offers.retain(|offer| offer.entry.first_epoch <= max_epoch);
        self.place(loss, offers, tail.as_deref()).await
    }

    /// Whether the manifest may name an object in which the records of `loss` are found. The sweep deletes nothing that an
    /// unreadable manifest or page may list.
    fn may_name(&self, loss: &Loss) -> bool {
        matches!(loss.cause, Cause::Listing(_)) || (loss.cause == Cause::Gap && self.is_sweep_held)
    }

    /// `tail` has the aborted transactions if the offers are parts of a backup's copy.
    async fn place(
        &mut self,
        loss: Loss,
        offers: Vec<Offer>,
        tail: Option<&[Aborted]>,
    ) -> Result<Vec<Piece>, BucketError> {
        let entries: Vec<_> = offers.iter().map(|offer| Entry { end: offer.end, ..offer.entry }).collect();
        let mut pieces = Vec::new();
        let mut from = loss.offsets.start;
        let mut epoch = loss.epoch;
        for (number, offsets) in choose(&entries, loss.offsets.clone(), loss.epoch) {
            let entry = offers[number].entry;
            let is_whole = offsets.end == entry.end && (entry.level == 0 || offsets.start == entry.start);
            let found = if tail.is_none() && is_whole && self.may_name(&loss) {
                Some(Entry { start: offsets.start, newest_ms: entry.newest_ms.max(loss.newest_ms), ..entry })
            } else if entry.level == 0 {
                self.copy(entry, tail, offsets.clone(), loss.newest_ms).await?
            } else {
                None
            };
            let Some(found) = found else { continue };
            if from < found.start {
                pieces.push(Piece::Lost(Loss { epoch, ..loss.narrowed(from..found.start) }));
            }
            from = found.end;
            epoch = epoch.max(found.first_epoch);
            pieces.push(Piece::Sound(found));
        }
        if from < loss.offsets.end {
            pieces.push(Piece::Lost(Loss { epoch, ..loss.narrowed(from..loss.offsets.end) }));
        }
        Ok(pieces)
    }

    /// Stores the batches with `offsets` of a part as a new one.
    async fn copy(
        &mut self,
        entry: Entry,
        tail: Option<&[Aborted]>,
        offsets: Range<Offset>,
        time_ms: i64,
    ) -> Result<Option<Entry>, BucketError> {
        let objects = self.sources.objects;
        let read = match tail {
            Some(aborted) => objects.batches(&entry).await.map(|bytes| (bytes, overlapping(aborted, &offsets))),
            None => objects.part(&entry).await.map(|part| (part.batches().clone(), part.aborted().to_vec())),
        };
        let Ok((bytes, mut aborted)) = unless_lost(read)? else { return Ok(None) };
        let is_closed = |own: &Aborted| {
            self.closed.iter().any(|it| it.producer_id == own.producer_id && it.first_offset <= own.last_offset)
        };
        aborted.retain(|own| !is_closed(own));
        aborted.extend(self.closed);
        let aborted = overlapping(&aborted, &offsets);
        match Part::new(offsets.start, batches_within(&bytes, &offsets), aborted, time_ms) {
            Ok(part) if part.start < part.end => Ok(Some(self.output.add(self.key, part).await?)),
            _ => Ok(None),
        }
    }
}

/// The `parts` of a backup's copy, up to the first transaction whose outcome it does not tell.
fn offers_of(saved: &Saved, parts: Vec<Piece>) -> Vec<Offer> {
    let stable = saved.open().iter().map(|it| it.first_offset).min().unwrap_or(saved.end);
    let offer = |piece| match piece {
        Piece::Sound(entry) if entry.start < stable => Some(Offer { entry, end: entry.end.min(stable) }),
        _ => None,
    };
    parts.into_iter().filter_map(offer).collect()
}

/// The batches that end after the start of `offsets`, and not after their end.
pub(crate) fn batches_within(bytes: &Bytes, offsets: &Range<Offset>) -> Bytes {
    let size_up_to = |end: Offset| -> usize {
        let whole = batches(bytes).map_while(Result::ok);
        whole.take_while(|(header, _)| header.next_offset() <= end.get()).map(|(_, batch)| batch.len()).sum()
    };
    bytes.slice(size_up_to(offsets.start)..size_up_to(offsets.end))
}

/// Covers as much of `wanted` as `offers` can, and returns the number of each chosen offer with its offsets.
///
/// A later leader epoch replaces an earlier one, and a later object an earlier one. Epochs never fall along a log, and the
/// first is not below `epoch`.
pub(super) fn choose(offers: &[Entry], wanted: Range<Offset>, epoch: LeaderEpoch) -> Vec<(usize, Range<Offset>)> {
    let mut ahead: Vec<_> = offers.iter().enumerate().collect();
    ahead.sort_unstable_by_key(|(number, offer)| std::cmp::Reverse((offer.start, *number)));
    let mut begun = BinaryHeap::new();
    let mut chosen = Vec::new();
    let mut floor = (wanted.start, epoch);
    let mut from = wanted.start;
    while from < wanted.end {
        while let Some((number, offer)) = ahead.pop_if(|(_, offer)| offer.start <= from) {
            begun.push((offer.first_epoch, offer.at.object.sweep, offer.end, number));
        }
        let Some((first_epoch, _, end, number)) = begun.pop() else {
            from = ahead.last().map_or(wanted.end, |(_, next)| next.start);
            continue;
        };
        // An offer that begins before the floor may have reached its epoch, unless a restore came between.
        let slack = if offers[number].start < floor.0 { MAX_UNKNOWN_EPOCHS } else { 0 };
        if end <= from || first_epoch.get().saturating_add(slack) < floor.1.get() {
            continue;
        }
        let mut within = ahead.iter().rev().map(|(_, offer)| offer).take_while(|offer| offer.start < end);
        let end = within.find(|offer| offer.first_epoch > first_epoch).map_or(end, |later| later.start).min(wanted.end);
        chosen.push((number, from..end));
        floor = (from, first_epoch.max(floor.1));
        from = end;
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Offers are start, end, leader epoch and sweep number.
    fn chosen(offers: &[(i64, i64, i32, u32)], wanted: Range<i64>, epoch: i32) -> Vec<(usize, i64, i64)> {
        let entry = |&(start, end, epoch, sweep): &(i64, i64, i32, u32)| {
            let mut entry = Entry::placeholder(Offset(start)..Offset(end), LeaderEpoch(epoch), 0);
            entry.at.object.sweep = sweep;
            entry
        };
        let offers: Vec<_> = offers.iter().map(entry).collect();
        let chosen = choose(&offers, Offset(wanted.start)..Offset(wanted.end), LeaderEpoch(epoch));
        chosen.into_iter().map(|(number, offsets)| (number, offsets.start.get(), offsets.end.get())).collect()
    }

    #[test]
    fn offers_are_cut_to_the_loss_and_offsets_without_one_stay_lost() {
        assert_eq!(chosen(&[(30, 50, 0, 0), (0, 20, 0, 0)], 10..40, 0), [(1, 10, 20), (0, 30, 40)]);
    }

    #[test]
    fn the_records_of_a_former_cluster_never_replace_those_after_a_restore() {
        let former = [(0, 120, 0, 5), (120, 130, 0, 5), (130, 140, 0, 5)];
        let restored = [(100, 110, 100_000, 1_005), (130, 135, 100_000, 1_005)];
        let all = [&former[..], &restored].concat();
        assert_eq!(chosen(&all, 0..135, 0), [(0, 0, 100), (3, 100, 110), (4, 130, 135)]);
        assert_eq!(chosen(&former, 120..130, 100_000), []);
    }
}
