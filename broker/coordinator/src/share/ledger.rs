//! The unfinished records of a share partition.
//!
//! They lie in pages of [`PAGE_OFFSETS`] offsets. A page is the unit of every search and of every write, so a million
//! records that wait cost the others nothing. An index of each state names the pages that have it.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::ops::Range;

use weir_private::settlement::key_hash;
use weir_protocol::ids::Offset;

/// Offsets in a page. It is a part of the stored format.
pub(super) const PAGE_OFFSETS: i64 = 1024;

/// A member, as one leader numbers them.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct MemberNumber(pub u32);

/// Stands for a record's key. Two keys with one hash share their order, which breaks no promise.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct KeyHash(pub(super) NonZeroU32);

impl KeyHash {
    /// The hash of a key.
    pub fn of(key: &[u8]) -> Self {
        Self(key_hash(key))
    }
}

/// The reason why a record is given up.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Cause {
    /// A member has rejected it.
    Rejected,
    /// It has had all its deliveries.
    DeliveryLimit,
}

/// The state of an unfinished record.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum State {
    Available,
    /// Until a time of the monotonic clock.
    Held {
        member: MemberNumber,
        until_ms: i64,
    },
    /// Until a time of the wall clock.
    Delayed {
        until_ms: i64,
    },
    /// Behind an earlier record with its key, and then until a time of the wall clock.
    Blocked {
        until_ms: i64,
    },
    Dying(Cause),
}

/// A [`State`] without its data.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    Available,
    Held,
    Delayed,
    Blocked,
    Dying,
}

const KINDS: usize = 5;

impl State {
    /// The state of a record that may be delivered from `until_ms` on.
    pub(super) fn from_time(until_ms: i64, wall_ms: i64) -> Self {
        if until_ms > wall_ms { Self::Delayed { until_ms } } else { Self::Available }
    }

    /// Its kind, and the time at which it ends by itself, or 0.
    fn kind(self) -> (Kind, i64) {
        match self {
            Self::Available => (Kind::Available, 0),
            Self::Held { until_ms, .. } => (Kind::Held, until_ms),
            Self::Delayed { until_ms } => (Kind::Delayed, until_ms),
            Self::Blocked { .. } => (Kind::Blocked, 0),
            Self::Dying(_) => (Kind::Dying, 0),
        }
    }
}

/// An unfinished record.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Entry {
    pub(super) state: State,
    /// Set if the group keeps the order by key.
    pub(super) key: Option<KeyHash>,
    /// Deliveries that have ended.
    pub(super) deliveries: u8,
    /// Its place in its page.
    pub(super) index: u16,
}

impl Entry {
    pub(super) fn new(offset: Offset, state: State, key: Option<KeyHash>) -> Self {
        Self { state, key, deliveries: 0, index: (offset.get() % PAGE_OFFSETS) as u16 }
    }
}

/// The fate of an entry after a change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Fate {
    Unfinished,
    Finished,
}

#[derive(Debug, Default)]
struct Page {
    /// By index; never empty.
    entries: Vec<Entry>,
    /// For each kind, the number of entries and their earliest time.
    summary: [(usize, i64); KINDS],
}

/// The pages, by their numbers.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    pages: BTreeMap<i64, Page>,
    /// For each kind, the pages that have it, by their earliest time.
    pages_with: [BTreeSet<(i64, i64)>; KINDS],
    counts: [usize; KINDS],
    changed: BTreeSet<i64>,
}

pub(super) fn page_of(offset: Offset) -> i64 {
    offset.get() / PAGE_OFFSETS
}

pub(super) fn offsets_of(page: i64) -> Range<Offset> {
    Offset(page * PAGE_OFFSETS)..Offset((page * PAGE_OFFSETS).saturating_add(PAGE_OFFSETS))
}

fn offset_of(page: i64, entry: &Entry) -> Offset {
    Offset(page * PAGE_OFFSETS + i64::from(entry.index))
}

impl Ledger {
    pub(super) fn len(&self) -> usize {
        self.counts.iter().sum()
    }

    pub(super) fn page_count(&self) -> usize {
        self.pages.len()
    }

    /// The number of pages that wait for a write, with those that are gone.
    pub(super) fn changed_count(&self) -> usize {
        self.changed.len()
    }

    pub(super) fn count(&self, kind: Kind) -> usize {
        self.counts[kind as usize]
    }

    /// The entries from `from` on, in order.
    pub(super) fn entries(&self, from: Offset) -> impl Iterator<Item = (Offset, &Entry)> {
        self.pages.range(page_of(from)..).flat_map(move |(&number, page)| {
            let first = page.entries.partition_point(|entry| offset_of(number, entry) < from);
            page.entries[first..].iter().map(move |entry| (offset_of(number, entry), entry))
        })
    }

    pub(super) fn get(&self, offset: Offset) -> Option<&Entry> {
        let page = self.page(page_of(offset));
        page.get(page.binary_search_by_key(&(offset.get() % PAGE_OFFSETS), |entry| entry.index.into()).ok()?)
    }

    /// The entries from `from` on of a kind without a time, in order.
    pub(super) fn entries_of(&self, kind: Kind, from: Offset) -> impl Iterator<Item = (Offset, &Entry)> {
        let pages = self.pages_with[kind as usize].range((0, page_of(from))..);
        let entries =
            pages.flat_map(|&(_, number)| self.page(number).iter().map(move |it| (offset_of(number, it), it)));
        entries.filter(move |(offset, entry)| *offset >= from && entry.state.kind().0 as usize == kind as usize)
    }

    /// The earliest time of an entry of this kind.
    pub(super) fn earliest_ms(&self, kind: Kind) -> Option<i64> {
        self.pages_with[kind as usize].first().map(|(time_ms, _)| *time_ms)
    }

    /// The pages with an entry of this kind whose time is `time_ms` or earlier.
    pub(super) fn pages_due(&self, kind: Kind, time_ms: i64) -> Vec<i64> {
        self.pages_with[kind as usize].range(..=(time_ms, i64::MAX)).map(|(_, number)| *number).collect()
    }

    /// The entries of a page; none if there is no such page.
    pub(super) fn page(&self, number: i64) -> &[Entry] {
        self.pages.get(&number).map_or(&[], |page| &page.entries)
    }

    /// Adds entries that lie beyond all others, in order.
    pub(super) fn append(&mut self, entries: &[(Offset, Entry)]) {
        for of_page in entries.chunk_by(|one, next| page_of(one.0) == page_of(next.0)) {
            let number = page_of(of_page[0].0);
            if let Some(mut last) = self.pages.last_entry().filter(|last| *last.key() < number) {
                last.get_mut().entries.shrink_to_fit();
            }
            self.edit(number, |entries| entries.extend(of_page.iter().map(|(_, entry)| *entry)));
        }
    }

    /// Adds entries at offsets that have none, in order.
    pub(super) fn insert(&mut self, entries: &[(Offset, Entry)]) {
        for of_page in entries.chunk_by(|one, next| page_of(one.0) == page_of(next.0)) {
            self.edit(page_of(of_page[0].0), |entries| {
                entries.reserve_exact(of_page.len());
                entries.extend(of_page.iter().map(|(_, entry)| *entry));
                entries.sort_unstable_by_key(|entry| entry.index);
            });
        }
    }

    /// Lets `change` decide on each entry at these offsets, in order.
    pub(super) fn update(&mut self, offsets: Range<Offset>, mut change: impl FnMut(Offset, &mut Entry) -> Fate) {
        if offsets.is_empty() {
            return;
        }
        let pages = self.pages.range(page_of(offsets.start)..=page_of(offsets.end + -1));
        for number in pages.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.edit(number, |entries| {
                entries.retain_mut(|entry| {
                    let offset = offset_of(number, entry);
                    !offsets.contains(&offset) || change(offset, entry) == Fate::Unfinished
                });
            });
        }
    }

    /// [`Ledger::update`] for single offsets, which are sorted.
    pub(super) fn update_each(&mut self, offsets: &[Offset], mut change: impl FnMut(Offset, &mut Entry) -> Fate) {
        for of_page in offsets.chunk_by(|one, next| page_of(*one) == page_of(*next)) {
            self.update(of_page[0]..of_page[of_page.len() - 1] + 1, |offset, entry| {
                if of_page.binary_search(&offset).is_ok() { change(offset, entry) } else { Fate::Unfinished }
            });
        }
    }

    /// Notes a page as changed, whether or not it exists.
    pub(super) fn touch(&mut self, number: i64) {
        self.changed.insert(number);
    }

    /// The pages that have changed since the last call.
    pub(super) fn take_changed(&mut self) -> BTreeSet<i64> {
        std::mem::take(&mut self.changed)
    }

    /// Changes a page, and keeps the indexes right.
    fn edit(&mut self, number: i64, edit: impl FnOnce(&mut Vec<Entry>)) {
        let page = self.pages.entry(number).or_default();
        edit(&mut page.entries);
        let mut summary = [(0, i64::MAX); KINDS];
        for (kind, time_ms) in page.entries.iter().map(|entry| entry.state.kind()) {
            let (count, earliest_ms) = &mut summary[kind as usize];
            (*count, *earliest_ms) = (*count + 1, time_ms.min(*earliest_ms));
        }
        for (kind, (old, new)) in page.summary.into_iter().zip(summary).enumerate().filter(|(_, (old, new))| old != new)
        {
            self.counts[kind] = self.counts[kind] - old.0 + new.0;
            self.pages_with[kind].remove(&(old.1, number));
            self.pages_with[kind].extend((new.0 > 0).then_some((new.1, number)));
        }
        page.summary = summary;
        if page.entries.is_empty() {
            self.pages.remove(&number);
        } else if page.entries.len() < page.entries.capacity() / 2 {
            page.entries.shrink_to_fit();
        }
        self.changed.insert(number);
    }

    /// The bytes of the pages and their indexes, if the nodes of each tree are half full.
    #[cfg(test)]
    pub(super) fn size_bytes(&self) -> usize {
        let entries: usize = self.pages.values().map(|page| page.entries.capacity()).sum();
        let indexed = self.pages_with.iter().map(BTreeSet::len).sum::<usize>() + self.changed.len();
        entries * size_of::<Entry>()
            + 2 * (self.pages.len() * size_of::<(i64, Page)>() + indexed * size_of::<(i64, i64)>())
    }
}
