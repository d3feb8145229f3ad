//! The plan of each schema that records have named.

use std::sync::Arc;

use weir_schema::shape::ROOT;
use weir_schema::{Format, Schema, Walker};

use super::plan::{self, Target};
use super::tree::Tree;
use crate::entry::BadRecord;
use crate::mask::{NAMES_BRANCH, Rule};

/// The most plans, and the most shapes in all of them. The oldest plans make room.
const MAX_PLANS: usize = 256;
const MAX_SHAPES: usize = 40_000;
/// An estimate of the memory for one shape.
pub(super) const SHAPE_BYTES: usize = 200;

#[derive(Default)]
pub(super) struct Plans {
    plans: Vec<Plan>,
    shapes: usize,
    /// The plan that was bound for the current record, and so may name columns that go with that record.
    unsettled: Option<usize>,
}

struct Plan {
    schema: Arc<Schema>,
    message: Vec<u32>,
    reading: usize,
    is_event: bool,
    walker: Result<Walker, BadRecord>,
    targets: Option<Result<Vec<Target>, BadRecord>>,
}

impl Plans {
    /// Returns the walker for a payload and the targets of its shapes. [`Self::settle`] must follow.
    pub(super) fn bound(
        &mut self,
        schema: &Arc<Schema>,
        message: &[u32],
        payload: &[u8],
        is_event: bool,
        tree: &mut Tree,
        rule: &Rule,
    ) -> Result<(&Walker, &[Target]), BadRecord> {
        let reading = Walker::reading(schema, message, payload);
        let is_same = |plan: &Plan| {
            Arc::ptr_eq(&plan.schema, schema)
                && plan.message == message
                && plan.reading == reading
                && plan.is_event == is_event
        };
        let place =
            self.plans.iter().rposition(is_same).unwrap_or_else(|| self.add(schema, message, reading, is_event));
        let Plan { walker, targets, .. } = &mut self.plans[place];
        let walker = walker.as_ref().map_err(Clone::clone)?;
        let targets = targets.get_or_insert_with(|| {
            if rule.names_branch(schema, &[]) {
                return Err(BadRecord(format!("the value cannot be masked: {NAMES_BRANCH}")));
            }
            self.unsettled = Some(place);
            let content = plan::content(walker.shapes(), is_event).unwrap_or(ROOT);
            Ok(plan::bind(tree, walker.shapes(), content, rule, schema.format() == Format::Json))
        });
        Ok((walker, targets.as_ref().map_err(Clone::clone)?))
    }

    /// Notes whether the changes to the tree since the last call were kept.
    #[inline]
    pub(super) fn settle(&mut self, are_kept: bool) {
        if let Some(place) = self.unsettled.take().filter(|_| !are_kept) {
            self.plans[place].targets = None;
        }
    }

    /// Forgets all targets, after columns were taken back.
    pub(super) fn unbind(&mut self) {
        self.plans.iter_mut().for_each(|plan| plan.targets = None);
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.shapes * SHAPE_BYTES
    }

    fn add(&mut self, schema: &Arc<Schema>, message: &[u32], reading: usize, is_event: bool) -> usize {
        let shapes = |plan: &Plan| plan.walker.as_ref().map_or(0, |walker| walker.shapes().len());
        while self.plans.len() >= MAX_PLANS || self.shapes > MAX_SHAPES {
            self.shapes -= shapes(&self.plans.remove(0));
        }
        let walker = Walker::new(schema, message, reading)
            .map_err(|cause| BadRecord(format!("it cannot be turned into columns: {cause}")));
        let plan = Plan { schema: schema.clone(), message: message.to_vec(), reading, is_event, walker, targets: None };
        self.shapes += shapes(&plan);
        self.plans.push(plan);
        self.plans.len() - 1
    }
}
