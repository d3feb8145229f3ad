//! One row while it is added. A value goes into the latest slot of its parent, and replaces an earlier one there.

use std::borrow::Cow;

use uuid::Uuid;
use weir_schema::shape::Value;

use super::literals;
use super::misfits::Misfit;
use super::rest::Rest;
use super::tree::{Kind, Mark, ROW, Tree};
use crate::columns::Cells;
use crate::entry::BadRecord;
use crate::types::{DAY_MICROS, Primitive, names};

/// The memory that a row may take beyond the size of its record. Symbols of enums, defaults and nulls cost a payload
/// almost nothing.
const MAX_GROWTH_BYTES: usize = 16 << 20;
/// The most memory of any row. Positions in a column have 32 bits.
const MAX_ROW_BYTES: usize = 512 << 20;
/// The two levels that an item takes while its column is written.
const ITEM_BYTES: usize = 2 * size_of::<i16>();
/// The most single values that a row keeps in `_rest`. Each takes far more memory than its text until the row ends.
const MAX_KEPT_VALUES: usize = 100_000;

/// The part of a value that goes into `_rest` without a try at its columns. A failed reading may call for the next.
#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
pub(super) enum Bypass {
    #[default]
    Nothing,
    /// A map has a key that is repeated, or that its column cannot hold.
    Maps,
    /// The row has become too large.
    Everything,
}

/// Buffers that are kept from row to row.
#[derive(Default)]
pub(super) struct Scratch {
    /// The node and the index of each map in the row.
    maps: Vec<(usize, u32)>,
    keys: Vec<u32>,
    rest: Rest,
    /// The values of the latest row that were not of their column's type.
    pub(super) misfits: Vec<Misfit>,
    /// The way in which the latest row could be read after all, if it has failed.
    pub(super) remedy: Bypass,
}

pub(super) struct Row<'a> {
    pub(super) tree: &'a mut Tree,
    /// The cells of each node, in the row's batch.
    cells: &'a mut Vec<Cells>,
    scratch: &'a mut Scratch,
    start: Mark,
    size_bytes: usize,
    max_bytes: usize,
    noted: usize,
    pub(super) bypass: Bypass,
}

impl<'a> Row<'a> {
    pub(super) fn begin(
        tree: &'a mut Tree,
        cells: &'a mut Vec<Cells>,
        scratch: &'a mut Scratch,
        record_bytes: usize,
        bypass: Bypass,
    ) -> Self {
        let max_bytes = (record_bytes + MAX_GROWTH_BYTES).min(MAX_ROW_BYTES);
        scratch.maps.clear();
        scratch.misfits.clear();
        scratch.rest.clear();
        scratch.remedy = Bypass::Nothing;
        let mut row =
            Self { start: tree.mark(), tree, cells, scratch, size_bytes: ITEM_BYTES, max_bytes, noted: 0, bypass };
        row.follow_tree();
        let slot = row.cells[ROW].count();
        row.cells[ROW].fill(slot);
        row
    }

    /// Returns the size of a good row. A bad one is taken back, with the columns that it has made or widened.
    pub(super) fn end(mut self, outcome: Result<(), BadRecord>) -> Result<usize, BadRecord> {
        let outcome = outcome.and_then(|()| self.check_maps()).and_then(|()| self.store_rest());
        if outcome.is_err() {
            self.go_back(self.start);
            let slot = self.cells[ROW].count() - 1;
            truncate(self.tree, self.cells, ROW, slot);
        }
        outcome.map(|()| self.size_bytes)
    }

    /// Must be called after nodes are added.
    #[inline]
    pub(super) fn follow_tree(&mut self) {
        self.cells.resize_with(self.tree.mark().nodes, Cells::default);
    }

    /// Removes the columns that were added after `mark`.
    pub(super) fn go_back(&mut self, mark: Mark) {
        self.tree.go_back(mark);
        self.follow_tree();
    }

    #[inline]
    pub(super) fn has(&self, node: usize) -> bool {
        node == ROW || self.cells[node].reaches(self.slot(node))
    }

    /// Makes `node` null, and returns its slot.
    #[inline]
    pub(super) fn clear(&mut self, node: usize) -> u32 {
        let slot = self.slot(node);
        if self.cells[node].reaches(slot) {
            truncate(self.tree, self.cells, node, slot);
        }
        slot
    }

    /// Begins a struct, list or map, or continues the one that is there.
    #[inline]
    pub(super) fn open(&mut self, node: usize) {
        if self.has(node) {
            return;
        }
        let (slot, kind) = (self.slot(node), self.tree[node].kind);
        let cells = &mut self.cells[node];
        if kind == Kind::Map {
            self.scratch.maps.push((node, cells.count()));
        }
        self.size_bytes += if kind == Kind::Struct { cells.fill(slot) } else { cells.fill_list(slot) };
    }

    /// Begins an item of an open list, or an entry of an open map.
    #[inline]
    pub(super) fn item(&mut self, node: usize) -> Result<(), BadRecord> {
        self.cells[node].add_item();
        self.grow(ITEM_BYTES)
    }

    /// Stores a value if its column can hold it exactly, and returns whether it can. A decimal has its column's scale.
    // Most callers know the kind of their value, so only its branch remains.
    #[inline(always)]
    pub(super) fn try_put(&mut self, node: usize, value: Value<'_>) -> Result<bool, BadRecord> {
        let slot = self.clear(node);
        let primitive = self.tree[node].kind.primitive();
        match primitive.and_then(|primitive| store(&mut self.cells[node], slot, primitive, value)) {
            Some(bytes) => self.grow(bytes).map(|()| true),
            None => Ok(false),
        }
    }

    /// Stores a value in one of Weir's own columns.
    #[inline(always)]
    pub(super) fn put(&mut self, node: usize, value: Value<'_>) -> Result<(), BadRecord> {
        if self.try_put(node, value)? { Ok(()) } else { Err(self.changed_column(node)) }
    }

    #[cold]
    fn changed_column(&self, node: usize) -> BadRecord {
        BadRecord(format!("the column {:?} no longer has the type that Weir gave it", self.tree.path(node)))
    }

    /// Keeps the current value of `node` in `_rest`.
    pub(super) fn keep(&mut self, node: usize, json: &str) -> Result<(), BadRecord> {
        self.keep_at(node, None, json)
    }

    /// Keeps a field of the struct `parent` that has no column in `_rest`, and counts it.
    pub(super) fn keep_field(&mut self, parent: usize, source: &str, json: &str) -> Result<(), BadRecord> {
        self.note(Misfit::NoColumn { parent });
        self.keep_at(parent, Some(source), json)
    }

    /// Keeps a field whose value tells no type, such as `[]`. It is not counted, because it calls for no remedy.
    pub(super) fn keep_untyped(&mut self, parent: usize, source: &str, json: &str) -> Result<(), BadRecord> {
        self.keep_at(parent, Some(source), json)
    }

    /// Keeps the record's whole value in `_rest`, and counts it.
    pub(super) fn keep_all(&mut self, json: &str) -> Result<(), BadRecord> {
        self.note(Misfit::NoColumn { parent: ROW });
        self.keep_at(ROW, None, json)
    }

    #[cold]
    fn keep_at(&mut self, node: usize, field: Option<&str>, json: &str) -> Result<(), BadRecord> {
        if self.scratch.rest.len() >= MAX_KEPT_VALUES {
            return Err(self.too_large());
        }
        self.scratch.rest.insert(&place(self.tree, self.cells, node, field), json);
        Ok(())
    }

    /// Whether `_rest` has the current value of `node`, or of its `field`.
    #[inline]
    pub(super) fn has_kept(&self, node: usize, field: Option<&str>) -> bool {
        self.scratch.rest.len() > 0 && self.scratch.rest.contains(&place(self.tree, self.cells, node, field))
    }

    pub(super) fn note(&mut self, misfit: Misfit) {
        self.noted += 1;
        if self.scratch.misfits.len() < MAX_KEPT_VALUES {
            self.scratch.misfits.push(misfit);
        }
    }

    /// The number of notes so far, with those beyond the limit.
    pub(super) fn misfit_mark(&self) -> usize {
        self.noted
    }

    /// Forgets the notes after a [mark](Self::misfit_mark), whose columns are taken back.
    pub(super) fn forget_misfits(&mut self, mark: usize) {
        self.noted = mark;
        self.scratch.misfits.truncate(mark);
    }

    fn store_rest(&mut self) -> Result<(), BadRecord> {
        let Some(json) = self.scratch.rest.to_json() else { return Ok(()) };
        let node = self.own_column(names::REST_SOURCE, Primitive::String);
        self.put(node, Value::Text(&json))
    }

    /// Finds or adds a column of Weir's that a table gets with its first use.
    pub(super) fn own_column(&mut self, source: &str, primitive: Primitive) -> usize {
        let found = self.tree.child(ROW, source);
        let node = found.unwrap_or_else(|| self.tree.insert(ROW, source, Kind::Primitive(primitive)));
        self.follow_tree();
        node
    }

    /// Ends this reading of the row in favour of one that keeps its maps in `_rest`.
    #[cold]
    pub(super) fn unfit_map(&mut self) -> BadRecord {
        self.scratch.remedy = Bypass::Maps;
        BadRecord("a map has a key that its column cannot hold".to_owned())
    }

    #[inline]
    fn slot(&self, node: usize) -> u32 {
        self.cells[self.tree[node].parent].inner_slots() - 1
    }

    #[inline]
    fn grow(&mut self, bytes: usize) -> Result<(), BadRecord> {
        self.size_bytes += bytes;
        if self.size_bytes > self.max_bytes { Err(self.too_large()) } else { Ok(()) }
    }

    #[cold]
    fn too_large(&mut self) -> BadRecord {
        self.scratch.remedy = Bypass::Everything;
        BadRecord(format!(
            "its row would take more than {} MiB: leave long lists out with --omit",
            self.max_bytes >> 20
        ))
    }

    /// Readers disagree about a repeated key, and some fail on the whole column.
    fn check_maps(&mut self) -> Result<(), BadRecord> {
        let Scratch { maps, keys, .. } = self.scratch;
        maps.sort_unstable();
        maps.dedup();
        let mut has_repeated_key = false;
        for &(map, index) in maps.iter().filter(|(map, index)| *index < self.cells[*map].count()) {
            let identity = |key: &u32| self.cells[self.tree[map].children[0]].identity(*key);
            keys.clear();
            keys.extend(self.cells[map].span(index));
            keys.sort_unstable_by_key(identity);
            has_repeated_key |= keys.windows(2).any(|pair| identity(&pair[0]) == identity(&pair[1]));
        }
        if has_repeated_key { Err(self.unfit_map()) } else { Ok(()) }
    }
}

/// The names, indexes and keys that lead to the current value of `node`, or of its `field`.
fn place<'a>(tree: &'a Tree, cells: &'a [Cells], mut node: usize, field: Option<&'a str>) -> Vec<Cow<'a, str>> {
    let name = |parent, source: &'a str| Cow::from(if parent == ROW { names::outer_field(source) } else { source });
    let mut steps = Vec::from_iter(field.map(|source| name(node, source)));
    while node != ROW {
        let parent = tree[node].parent;
        steps.push(match tree[parent].kind {
            Kind::List => (cells[parent].span(cells[parent].count() - 1).len() - 1).to_string().into(),
            Kind::Map => {
                let key = tree[parent].children[0];
                let (word, bytes) = cells[key].identity(cells[key].count() - 1);
                match (tree[key].kind.primitive(), <[u8; 16]>::try_from(bytes)) {
                    (Some(Primitive::Boolean), _) => (word != 0).to_string().into(),
                    (Some(Primitive::Decimal { .. }), Ok(digits)) => i128::from_be_bytes(digits).to_string().into(),
                    (Some(Primitive::String | Primitive::Binary), _) => String::from_utf8_lossy(bytes),
                    _ => word.to_string().into(),
                }
            }
            _ => name(parent, &tree[node].source),
        });
        node = parent;
    }
    steps.reverse();
    steps
}

/// Whether a column of the type `has` takes values of another type, as far as each fits.
pub(super) fn converts(has: Primitive, from: Primitive) -> bool {
    use Primitive::{Binary, Decimal, Double, Fixed, Int, Long, String, Uuid};
    matches!(
        (has, from),
        (Double | Decimal { scale: 0, .. }, Int | Long) | (Binary | Uuid, String) | (Fixed(_), Binary)
    )
}

#[inline(always)]
fn store(cells: &mut Cells, slot: u32, primitive: Primitive, value: Value<'_>) -> Option<usize> {
    let word = match (value, primitive) {
        (Value::Text(bytes), Primitive::String | Primitive::Binary) | (Value::Bytes(bytes), Primitive::Binary) => {
            return Some(cells.fill_bytes(slot, bytes));
        }
        (Value::Boolean(truth), Primitive::Boolean) => truth.into(),
        (Value::Integer(number), Primitive::Long | Primitive::Timestamp | Primitive::Timestamptz) => number,
        (Value::Integer(number), Primitive::Int | Primitive::Date) => i32::try_from(number).ok()?.into(),
        (Value::Integer(number @ 0..DAY_MICROS), Primitive::Time) => number,
        (Value::Integer(number), Primitive::Double) => literals::exact_double(number.into())?.to_bits() as i64,
        (Value::Real(number), Primitive::Float | Primitive::Double) => number.to_bits() as i64,
        _ => return store_fixed(cells, slot, primitive, value),
    };
    Some(cells.fill_word(slot, word))
}

fn store_fixed(cells: &mut Cells, slot: u32, primitive: Primitive, value: Value<'_>) -> Option<usize> {
    let decimal = |digits: i128, precision: u8| {
        (digits.unsigned_abs() < 10_u128.pow(precision.into())).then(|| digits.to_be_bytes())
    };
    let bytes: &[u8] = match (value, primitive) {
        (Value::Decimal(digits), Primitive::Decimal { precision, .. }) => &decimal(digits, precision)?,
        (Value::Integer(number), Primitive::Decimal { precision, scale: 0 }) => &decimal(number.into(), precision)?,
        (Value::Text(text), Primitive::Uuid) => &Uuid::try_parse_ascii(text).ok()?.into_bytes(),
        (Value::Bytes(bytes), Primitive::Fixed(length)) if bytes.len() == length as usize => bytes,
        _ => return None,
    };
    Some(cells.fill_bytes(slot, bytes))
}

/// Empties the slots of `node` from `slot` on, with all that is inside them.
#[cold]
pub(super) fn truncate(tree: &Tree, cells: &mut [Cells], node: usize, slot: u32) {
    if cells[node].reaches(slot) {
        cells[node].truncate(slot);
        let inner = cells[node].inner_slots();
        tree[node].children.iter().for_each(|child| truncate(tree, cells, *child, inner));
    }
}
