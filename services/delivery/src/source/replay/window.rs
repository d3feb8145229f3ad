//! The next letters of a redrive that fit the memory, one for each record, by partition and offset.
//!
//! Each window costs one scan of the redrive's letters. If superseded letters are skipped, it also costs one scan of
//! the topic, from its oldest record on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_admin::queues::later::{LaterRecords, Standing};
use weir_client::host::Caller;
use weir_client::{Client, OffsetSpec};
use weir_protocol::records::Record;
use weir_table::entry::content_bytes;

use super::keys::Keys;
use super::{ErasedLetters, unsigned};
use crate::halt::Halt;
use crate::job::{Definition, Erasure, Fate, Marks, Node, Offsets, Redrive, Selection};
use crate::letters::{Restored, Signer, detached};
use crate::settings::Settings;
use crate::source::scan::Log;

/// The memory of a letter beside its content: its slot, and its key's entry in the check.
const SLOT_BYTES: usize = 256;

pub(super) enum Slot {
    Record(Record),
    /// The record was too large for a copy.
    Pointer {
        timestamp: i64,
    },
    Skipped(Fate),
}

impl Slot {
    pub(super) fn size_bytes(&self) -> usize {
        SLOT_BYTES + if let Self::Record(record) = self { content_bytes(record) } else { 0 }
    }
}

#[derive(Default)]
pub(super) struct Window {
    slots: BTreeMap<(i32, i64), Slot>,
    /// The slots whose letters have no signature.
    unsigned: BTreeSet<(i32, i64)>,
    size_bytes: usize,
    /// Its start in each partition.
    from: Offsets,
    /// The first letter that did not fit.
    until: Option<(i32, i64)>,
}

impl Window {
    pub(super) fn covers(&self, partition: i32, offset: i64) -> bool {
        self.from.get(&partition).is_some_and(|from| offset >= *from)
            && self.until.is_none_or(|until| (partition, offset) < until)
    }

    /// The offset at which it ends in a partition that it covers, if that has later letters.
    pub(super) fn end_in(&self, partition: i32) -> Option<i64> {
        self.until.filter(|until| until.0 == partition).map(|until| until.1)
    }

    pub(super) fn slots_from(&self, partition: i32, offset: i64) -> impl Iterator<Item = (i64, &Slot)> {
        self.slots.range((partition, offset)..=(partition, i64::MAX)).map(|(&(_, offset), slot)| (offset, slot))
    }

    pub(super) fn count(&self, fate: Fate) -> u64 {
        self.slots.values().filter(|slot| matches!(slot, Slot::Skipped(found) if *found == fate)).count() as u64
    }

    /// The start of the next window, if letters are left.
    pub(super) fn rest(mut self) -> Option<Offsets> {
        let (partition, offset) = self.until?;
        self.from.insert(partition, offset);
        Some(self.from.split_off(&partition))
    }

    /// Keeps the first letters that fit, and at least one. A pointer's record may take all the memory.
    ///
    /// A later letter for the same offset replaces the earlier one, because a truncated log has another record there.
    /// An unsigned letter never replaces another letter.
    fn add(&mut self, Restored { partition, record, has_copy }: Restored, is_signed: bool, max_bytes: usize) {
        let place = (partition, record.offset);
        if !self.covers(partition, record.offset) || (!is_signed && self.slots.contains_key(&place)) {
            return;
        }
        if is_signed {
            self.unsigned.remove(&place);
        } else {
            self.unsigned.insert(place);
        }
        let charge = |slot: &Slot| if let Slot::Pointer { .. } = slot { max_bytes } else { slot.size_bytes() };
        let slot =
            if has_copy { Slot::Record(detached(&record)) } else { Slot::Pointer { timestamp: record.timestamp } };
        self.size_bytes += charge(&slot);
        self.size_bytes -= self.slots.insert(place, slot).as_ref().map_or(0, charge);
        while self.size_bytes > max_bytes && self.slots.len() > 1 {
            let (place, slot) = self.slots.pop_last().expect("it has several");
            self.size_bytes -= charge(&slot);
            self.unsigned.remove(&place);
            self.until = Some(place);
        }
    }

    fn records(&self) -> impl Iterator<Item = (i32, &Record)> {
        self.slots.iter().filter_map(|(&(partition, _), slot)| match slot {
            Slot::Record(record) => Some((partition, record)),
            _ => None,
        })
    }
}

/// Fills the windows of one redrive.
pub(super) struct Selector<'a> {
    pub(super) node: &'a Arc<Node>,
    pub(super) definition: &'a Definition,
    pub(super) settings: &'a Settings,
    /// The user who reads the delivery's topic.
    pub(super) caller: &'a dyn Caller,
    pub(super) redrive: &'a Redrive,
}

impl Selector<'_> {
    pub(super) async fn load(&self, from: Offsets, max_bytes: usize) -> Result<Window, Halt> {
        let Self { node, definition, redrive, .. } = *self;
        let mut window = Window { from, ..Window::default() };
        self.add_letters(&mut window, max_bytes).await?;
        self.confirm_unsigned(&mut window).await?;
        self.add_rescanned(&mut window, max_bytes).await?;
        self.follow_pointers(&mut window).await?;
        let erased = ErasedLetters::load(&node.state, definition)?;
        for (&(partition, _), slot) in &mut window.slots {
            if matches!(slot, Slot::Record(record) if erased.has(partition, record)) {
                *slot = Slot::Skipped(Fate::Removed);
            }
        }
        if redrive.skips_superseded {
            self.skip_superseded(&mut window).await?;
        }
        Ok(window)
    }

    async fn add_letters(&self, window: &mut Window, max_bytes: usize) -> Result<(), Halt> {
        let Self { node, definition, redrive, .. } = *self;
        if redrive.ranges.is_empty() {
            return Ok(());
        }
        let Some(log) = Log::of_letters(node, &redrive.topic, Some(redrive.topic_id)).await? else { return Ok(()) };
        let signer = Signer::load(&node.state, definition)?;
        let marks = Marks::load(&node.state, definition)?;
        let mut scan = log.scan(redrive.ranges.clone());
        while let Some(chunk) = scan.next().await? {
            for entry in &chunk.entries {
                let signed = signer.open(&entry.record);
                let is_signed = signed.is_some();
                let opened = signed.or_else(|| unsigned::open(&entry.record, definition, redrive));
                let Some((stamp, letter)) = opened else { continue };
                let is_taken = redrive.select(stamp, letter.partition, letter.record.offset) == Selection::Taken
                    && !marks.hides(stamp.id(letter.partition, letter.record.offset), redrive);
                if is_taken || redrive.is_retry {
                    window.add(letter, is_signed, max_bytes);
                }
            }
        }
        Ok(())
    }

    /// A letter keeps its slot, because a truncated log has another record at its offset.
    async fn add_rescanned(&self, window: &mut Window, max_bytes: usize) -> Result<(), Halt> {
        for (&partition, range) in &self.redrive.rescan {
            let Some(start) = window.from.get(&partition).map(|from| range.start.max(*from)) else { continue };
            if start >= range.end || !window.covers(partition, start) {
                continue;
            }
            let log = self.open_topic().await?;
            let mut scan = log.scan([(partition, start..range.end)]);
            while let Some(chunk) = scan.next().await? {
                let copies = chunk.entries.into_iter().map(|entry| (entry.record, true));
                for (record, has_copy) in copies.chain(chunk.letters.into_iter().map(|it| (it.record, false))) {
                    if matches!(window.slots.get(&(partition, record.offset)), None | Some(Slot::Skipped(_))) {
                        window.add(Restored { partition, record, has_copy }, true, max_bytes);
                    }
                }
                if !window.covers(partition, chunk.next.offset) {
                    break;
                }
            }
        }
        Ok(())
    }

    /// An erasure, which a stopped redrive allows, has not checked the keys of unsigned letters.
    async fn confirm_unsigned(&self, window: &mut Window) -> Result<(), Halt> {
        if window.unsigned.is_empty() {
            return Ok(());
        }
        let (places, fate) = if Erasure::load(&self.node.state, self.definition)?.is_some() {
            (window.unsigned.iter().copied().collect(), Fate::Removed)
        } else {
            let records = window.records().map(|(partition, record)| ((partition, record.offset), record.clone()));
            let records = records.filter(|(place, _)| window.unsigned.contains(place)).collect();
            (unsigned::unconfirmed(&self.open_topic().await?, records).await?, Fate::Unavailable)
        };
        window.slots.extend(places.into_iter().map(|place| (place, Slot::Skipped(fate))));
        Ok(())
    }

    /// A record that is still too large keeps its pointer.
    async fn follow_pointers(&self, window: &mut Window) -> Result<(), Halt> {
        for (&(partition, offset), slot) in &mut window.slots {
            let Slot::Pointer { timestamp } = *slot else { continue };
            let log = self.open_topic().await?;
            let chunk = log.scan([(partition, offset..offset + 1)]).next().await?;
            if chunk.as_ref().is_none_or(|chunk| chunk.letters.is_empty()) {
                let found = chunk.and_then(|mut chunk| chunk.entries.pop()).map(|entry| entry.record);
                let found = found.filter(|record| record.timestamp == timestamp);
                *slot = found.map_or(Slot::Skipped(Fate::Unavailable), Slot::Record);
            }
        }
        Ok(())
    }

    async fn skip_superseded(&self, window: &mut Window) -> Result<(), Halt> {
        let Self { node, definition, settings, caller, .. } = *self;
        let keyed = window.records().filter(|(_, record)| record.key.is_some());
        let (partitions, mut letters): (Vec<_>, Vec<_>) = keyed.map(|(at, record)| (at, record.clone())).unzip();
        let Some(oldest_ms) = letters.iter().map(|letter| letter.timestamp).min() else { return Ok(()) };
        // In a mirror, a key stays the same when its bytes change with its schema.
        let keys = definition.is_mirror().then(|| Keys::new(node, definition, settings, caller)).transpose()?;
        if let Some(keys) = &keys {
            keys.canonicalize(&mut letters).await?;
        }
        let log = self.open_topic().await?;
        // A key moves with its bytes, or when the topic gains partitions, which may have happened before a new start.
        let may_have_moved =
            keys.is_some() || log.ends.len() > definition.start.range(0..).count() || definition.round > 0;
        let mut later = LaterRecords::new(may_have_moved);
        partitions.iter().zip(&letters).for_each(|(&partition, letter)| later.watch(partition, letter.offset, letter));
        let mut from = later.starts().clone();
        if may_have_moved {
            for (partition, offset) in log.offsets(OffsetSpec::Timestamp(oldest_ms.max(0))).await? {
                from.entry(partition).and_modify(|known| *known = offset.min(*known)).or_insert(offset);
            }
        }
        let mut scan = log.scan(from.into_iter().map(|(partition, from)| (partition, from..i64::MAX)));
        while let Some(chunk) = scan.next().await? {
            let mut records: Vec<_> =
                chunk.entries.into_iter().chain(chunk.dropped).map(|entry| entry.record).collect();
            if let Some(keys) = &keys {
                keys.canonicalize(&mut records).await?;
            }
            records.iter().for_each(|record| later.see(chunk.partition, record));
        }
        // Retention may have overtaken the scan, so the starts are read after it.
        let log_starts = log.offsets(OffsetSpec::Earliest).await?;
        for (partition, letter) in partitions.into_iter().zip(letters) {
            let log_start = log_starts.get(&partition).copied().unwrap_or(i64::MAX);
            let fate = match later.judge(partition, letter.offset, &letter, log_start) {
                Standing::Current => continue,
                Standing::Superseded => Fate::Superseded,
                Standing::Unknown => Fate::Unverifiable,
            };
            window.slots.insert((partition, letter.offset), Slot::Skipped(fate));
        }
        Ok(())
    }

    async fn open_topic(&self) -> Result<Log, Halt> {
        Log::of_delivery(self.node, self.definition, Client::new(self.caller.client())).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn letter(partition: i32, offset: i64, has_copy: bool) -> Restored {
        let record = Record { offset, timestamp: 0, key: None, value: None, headers: Vec::new() };
        Restored { partition, record, has_copy }
    }

    #[test]
    fn windows_give_each_record_once_and_in_order_within_their_memory() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut letters: Vec<_> = (0..300).map(|_| (random.i32(0..3), random.i64(0..60))).collect();
        let mut from: Offsets = (0..3).map(|partition| (partition, 0)).collect();
        let mut given = Vec::new();
        while !from.is_empty() {
            let mut window = Window { from: from.clone(), ..Window::default() };
            for &(partition, offset) in &letters {
                window.add(letter(partition, offset, offset % 20 != 0), true, 7 * SLOT_BYTES);
            }
            assert!((1..=7).contains(&window.slots.len()));
            from.retain(|&partition, offset| {
                if !window.covers(partition, *offset) {
                    return true;
                }
                given.extend(window.slots_from(partition, *offset).map(|(offset, _)| (partition, offset)));
                window.end_in(partition).inspect(|end| *offset = *end).is_some()
            });
        }
        letters.sort_unstable();
        letters.dedup();
        assert_eq!(given, letters);
    }
}
