//! One row while it is added. A value goes into the latest slot of its parent, and replaces an earlier one there.

use uuid::Uuid;
use weir_schema::shape::Value;

use super::literals;
use super::tree::{Kind, Mark, ROW, Tree};
use crate::columns::Cells;
use crate::entry::BadRecord;
use crate::types::Primitive;

/// The memory that a row may take beyond the size of its record. Symbols of enums, defaults and nulls cost a payload
/// almost nothing.
const MAX_GROWTH_BYTES: usize = 16 << 20;
/// The most memory of any row. Positions in a column have 32 bits.
const MAX_ROW_BYTES: usize = 512 << 20;
/// The two levels that an item takes while its column is written.
const ITEM_BYTES: usize = 2 * size_of::<i16>();
const DAY_MICROS: i64 = 86_400_000_000;

/// Buffers that are kept from row to row.
#[derive(Default)]
pub(super) struct Scratch {
    /// The node and the index of each map in the row.
    maps: Vec<(usize, u32)>,
    keys: Vec<u32>,
}

pub(super) struct Row<'a> {
    pub(super) tree: &'a mut Tree,
    /// The cells of each node, in the row's batch.
    cells: &'a mut Vec<Cells>,
    scratch: &'a mut Scratch,
    start: Mark,
    size_bytes: usize,
    max_bytes: usize,
}

impl<'a> Row<'a> {
    pub(super) fn begin(
        tree: &'a mut Tree,
        cells: &'a mut Vec<Cells>,
        scratch: &'a mut Scratch,
        record_bytes: usize,
    ) -> Self {
        let max_bytes = (record_bytes + MAX_GROWTH_BYTES).min(MAX_ROW_BYTES);
        scratch.maps.clear();
        let mut row = Self { start: tree.mark(), tree, cells, scratch, size_bytes: ITEM_BYTES, max_bytes };
        row.follow_tree();
        let slot = row.cells[ROW].count();
        row.cells[ROW].fill(slot);
        row
    }

    /// Returns the size of a good row. A bad one is taken back, with the columns that it has made or widened.
    pub(super) fn end(mut self, outcome: Result<(), BadRecord>) -> Result<usize, BadRecord> {
        let outcome = outcome.and_then(|()| self.check_maps());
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

    /// Stores a value, if its column can hold it exactly. A decimal has the scale of its column.
    // Most callers know the kind of their value, so only its branch remains.
    #[inline(always)]
    pub(super) fn put(&mut self, node: usize, value: Value<'_>) -> Result<(), BadRecord> {
        let slot = self.clear(node);
        match self.tree[node]
            .kind
            .primitive()
            .and_then(|primitive| store(&mut self.cells[node], slot, primitive, value))
        {
            Some(bytes) => self.grow(bytes),
            None => Err(self.misfit(node)),
        }
    }

    #[cold]
    pub(super) fn misfit(&self, node: usize) -> BadRecord {
        let column = self.tree[node].kind.name();
        self.tree.refusal(node, &format!("has a value that its column of the type {column} cannot hold exactly"))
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
    fn too_large(&self) -> BadRecord {
        BadRecord(format!(
            "its row would take more than {} MiB: leave long lists out with --omit",
            self.max_bytes >> 20
        ))
    }

    /// Readers disagree about a repeated key, and some fail on the whole column.
    fn check_maps(&mut self) -> Result<(), BadRecord> {
        let Scratch { maps, keys } = self.scratch;
        maps.sort_unstable();
        maps.dedup();
        for &(map, index) in maps.iter().filter(|(map, index)| *index < self.cells[*map].count()) {
            let identity = |key: &u32| self.cells[self.tree[map].children[0]].identity(*key);
            keys.clear();
            keys.extend(self.cells[map].span(index));
            keys.sort_unstable_by_key(identity);
            if keys.windows(2).any(|pair| identity(&pair[0]) == identity(&pair[1])) {
                return Err(self.tree.refusal(map, "is a map that has a key twice"));
            }
        }
        Ok(())
    }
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
fn truncate(tree: &Tree, cells: &mut [Cells], node: usize, slot: u32) {
    if cells[node].reaches(slot) {
        cells[node].truncate(slot);
        let inner = cells[node].inner_slots();
        tree[node].children.iter().for_each(|child| truncate(tree, cells, *child, inner));
    }
}
