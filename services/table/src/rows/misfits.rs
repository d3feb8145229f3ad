//! Counts the values that were not of their column's type, and tells which type most values of a column have had.

use std::collections::BTreeMap;

use super::tree::{Kind, ROW, Tree};
use crate::types::{Declared, Primitive, names};

const DOUBLE: Kind = Kind::Primitive(Primitive::Double);
const LONG: Kind = Kind::Primitive(Primitive::Long);
/// The scale that is advised for a decimal column which has missed a fraction.
const ADVISED_SCALE: u8 = 18;

/// One such value. `found` is the type that a new column would get for it.
#[derive(Clone, Copy)]
pub(super) enum Misfit {
    /// It is in `_rest`, and its column is null.
    Kept { node: usize, found: Kind },
    /// The same for `[]` or `{}`, which has no say in the column's type.
    Empty { node: usize },
    /// It is in its column of strings, as text.
    AsText { node: usize, found: Kind },
    /// It is in `_rest`, because it can get no column in this struct.
    NoColumn { parent: usize },
}

/// How well the values of one field have fitted its column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fit {
    /// The type of the column. `None` for the values that have no column.
    pub column: Option<String>,
    /// The values in the column.
    pub stored: u64,
    /// The values in `_rest`.
    pub missed: u64,
    /// A type for `--column` that would hold the latter.
    pub wanted: Option<String>,
    /// The path for that type, if it is that of an object around the field.
    pub wanted_at: Option<String>,
}

/// The counts by node.
#[derive(Clone, Default)]
pub(super) struct Misfits(BTreeMap<usize, Count>);

#[derive(Clone, Default)]
struct Count {
    kept: u64,
    empty: u64,
    as_text: u64,
    no_column: u64,
    /// The number of values of each other type. All numbers count as one type.
    found: Vec<(Kind, u64)>,
}

impl Misfits {
    pub(super) fn add(&mut self, misfit: Misfit) {
        let (Misfit::Kept { node, .. }
        | Misfit::AsText { node, .. }
        | Misfit::Empty { node }
        | Misfit::NoColumn { parent: node }) = misfit;
        let count = self.0.entry(node).or_default();
        let (total, found) = match misfit {
            Misfit::Kept { found, .. } => (&mut count.kept, found),
            Misfit::AsText { found, .. } => (&mut count.as_text, found),
            Misfit::Empty { .. } => return count.empty += 1,
            Misfit::NoColumn { .. } => return count.no_column += 1,
        };
        *total += 1;
        match count.found.iter_mut().find(|(known, _)| *known == found || is_number(*known) && is_number(found)) {
            Some((known, values)) => {
                *known = if *known == DOUBLE || found == LONG { *known } else { found };
                *values += 1;
            }
            None => count.found.push((found, 1)),
        }
    }

    pub(super) fn nodes(&self) -> Vec<usize> {
        self.0.keys().copied().collect()
    }

    /// Whether a value of this column has gone to `_rest` instead.
    pub(super) fn has_kept(&self, node: usize) -> bool {
        self.0.get(&node).is_some_and(|count| count.kept + count.empty > 0)
    }

    /// The type of a node's numbers that have not fitted.
    pub(super) fn numbers(&self, node: usize) -> Option<Kind> {
        self.0.get(&node)?.found.iter().map(|(kind, _)| *kind).find(|kind| is_number(*kind))
    }

    /// The type that more values have had than that of the column, which holds `stored`.
    pub(super) fn majority(&self, node: usize, stored: u64) -> Option<Kind> {
        let count = self.0.get(&node)?;
        let (kind, values) = count.commonest()?;
        (values > stored.saturating_sub(count.as_text)).then_some(kind)
    }

    /// The fit of each field that has had values, by its path. `*` stands for the fields without a column.
    pub(super) fn fits(&self, tree: &Tree, stored: impl Fn(usize) -> u64) -> BTreeMap<String, Fit> {
        let mut fits = BTreeMap::<String, Fit>::new();
        let none = Count::default();
        for node in ROW..tree.mark().nodes {
            let count = self.0.get(&node).unwrap_or(&none);
            if count.no_column > 0 {
                let fit = fits.entry(tree.path_of(node, "*")).or_default();
                fit.missed += count.no_column;
                fit.wanted_at = declarable_path(tree, node);
                fit.wanted = fit.wanted_at.as_ref().map(|_| Kind::Json.name().into_owned());
            }
            let is_ours = node == ROW || tree[node].parent == ROW && names::is_ours(&tree[node].source);
            if is_ours || count.kept + stored(node) == 0 {
                continue;
            }
            // A list or map shares its path with its content, and only a whole field can be declared.
            let is_field = tree[tree[node].parent].kind == Kind::Struct;
            let fit = fits.entry(tree.path(node)).or_default();
            fit.column.get_or_insert_with(|| tree[node].kind.name().into_owned());
            fit.stored += if matches!(tree[node].kind, Kind::List | Kind::Map) { 0 } else { stored(node) };
            fit.missed += count.kept;
            if count.kept > 0
                && let Some(path) = declarable_path(tree, node)
            {
                fit.wanted_at = Some(path).filter(|path| *path != tree.path(node));
                let wanted =
                    if is_field && fit.wanted_at.is_none() { count.wanted(tree[node].kind) } else { Kind::Json };
                fit.wanted = Some(wanted.name().into_owned());
            }
        }
        fits
    }
}

/// The path of `node` if `--column` takes it, or else the nearest such path around it.
fn declarable_path(tree: &Tree, node: usize) -> Option<String> {
    let nodes = std::iter::successors(Some(node), |node| Some(tree[*node].parent)).take_while(|node| *node != ROW);
    nodes.map(|node| tree.path(node)).find(|path| Declared::is_path(path) && !path.contains(char::is_control))
}

impl Count {
    fn commonest(&self) -> Option<(Kind, u64)> {
        self.found.iter().copied().max_by_key(|(_, values)| *values)
    }

    /// A type that holds the values of the column `has` as well as the others.
    fn wanted(&self, has: Kind) -> Kind {
        match self.found[..] {
            // A double would round an amount.
            [(DOUBLE, _)] if let Kind::Primitive(Primitive::Decimal { scale: scale @ 1.., .. }) = has => {
                let wider = Primitive::Decimal { precision: Primitive::MAX_PRECISION, scale: ADVISED_SCALE };
                Kind::Primitive(if scale < ADVISED_SCALE { wider } else { Primitive::String })
            }
            [(found, _)] if found != has && is_number(found) && is_number(has) => found,
            _ if self.found.iter().all(|(kind, _)| kind.primitive().is_some()) && has.primitive().is_some() => {
                Kind::Primitive(Primitive::String)
            }
            _ => Kind::Json,
        }
    }
}

pub(super) fn is_number(kind: Kind) -> bool {
    use Primitive::{Decimal, Double, Float, Int, Long};
    matches!(kind, Kind::Primitive(Int | Long | Float | Double | Decimal { .. }))
}
