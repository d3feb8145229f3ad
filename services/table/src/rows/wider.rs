//! Wider types for the columns that have missed numbers. Unlike a table, a query can read its records again.

use super::Rows;
use super::tree::{Kind, ROW};
use crate::types::{Field, Primitive, Schema, Type};

const WHOLE: Primitive = Primitive::Decimal { precision: Primitive::MAX_PRECISION, scale: 0 };
/// The largest scale that leaves room for every integer of 64 bits.
const SCALE: u8 = 18;

impl Rows {
    /// The next wider type for each column of `schema` that has missed a number of these rows. `None` if there is no such column.
    pub fn wider(&self, schema: &Schema) -> Option<Schema> {
        let mut wider = schema.clone();
        self.widen_fields(ROW, &mut wider.fields).then_some(wider)
    }

    fn widen_fields(&self, parent: usize, fields: &mut [Field]) -> bool {
        let mut is_changed = false;
        for field in fields {
            let Some(node) = self.tree.child(parent, field.source()) else { continue };
            let found = self.misfits.numbers(node).and_then(Kind::primitive);
            let is_widened = match &mut field.kind {
                Type::Primitive(has) => {
                    found.and_then(|found| next_type(*has, found)).inspect(|next| *has = *next).is_some()
                }
                nested => self.widen_fields(node, nested.children_mut()),
            };
            if is_widened {
                field.forget_misfits();
                is_changed = true;
            }
        }
        is_changed
    }
}

/// No type follows from itself, so repeated widening ends.
fn next_type(has: Primitive, found: Primitive) -> Option<Primitive> {
    use Primitive::{Decimal, Double, Float, Int, Long};
    match has {
        Int | Long if found != has => Some(found),
        Float => Some(Double),
        Double if found != Double => Some(WHOLE),
        Decimal { scale: 0, .. } if has != WHOLE && found != Double => Some(WHOLE),
        Decimal { scale: ..SCALE, .. } => Some(Decimal { precision: Primitive::MAX_PRECISION, scale: SCALE }),
        _ => None,
    }
}
