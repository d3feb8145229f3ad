//! Definition and repetition levels (Melnik et al., "Dremel", 2010), computed from the outermost field inwards.

use super::Cells;

/// The levels of a path so far. The entries at `max_definition` are the slots of the next field, in order.
pub(super) struct Levels {
    pub(super) definitions: Vec<i16>,
    pub(super) repetitions: Vec<i16>,
    slots: usize,
    max_definition: i16,
    max_repetition: i16,
}

impl Levels {
    pub(super) fn new(rows: usize) -> Self {
        Self { definitions: vec![0; rows], repetitions: Vec::new(), slots: rows, max_definition: 0, max_repetition: 0 }
    }

    /// Raises the definition level of each slot that is filled.
    pub(super) fn enter_optional(&mut self, cells: &Cells) {
        let outer = self.max_definition;
        let runs = cells.runs();
        if self.slots == self.definitions.len() {
            runs.for_each(|run| self.definitions[run].fill(outer + 1));
        } else if self.slots == cells.count() as usize {
            self.definitions.iter_mut().for_each(|level| *level += i16::from(*level == outer));
        } else {
            let mut slots = self.definitions.iter_mut().filter(|level| **level == outer);
            let mut passed = 0;
            for run in runs {
                slots.by_ref().skip(run.start - passed).take(run.len()).for_each(|level| *level += 1);
                passed = run.end;
            }
        }
        self.slots = cells.count() as usize;
        self.max_definition += 1;
    }

    /// Replaces each list that has items by one entry for each item.
    pub(super) fn enter_repeated(&mut self, cells: &Cells) {
        let outer = self.max_definition;
        self.slots = cells.inner_slots() as usize;
        self.max_definition += 1;
        self.max_repetition += 1;
        self.repetitions.resize(self.definitions.len(), 0);
        if self.slots == 0 {
            return;
        }
        let room = self.definitions.len() + self.slots;
        // All entries begin as later items, so that each list takes one step whatever its length.
        let (mut definitions, mut repetitions) = (vec![self.max_definition; room], vec![self.max_repetition; room]);
        let (mut lengths, mut at) = ((0..cells.count()).map(|index| cells.span(index).len()), 0);
        for (&definition, &repetition) in self.definitions.iter().zip(&self.repetitions) {
            let items = if definition == outer { lengths.next().unwrap_or(0) } else { 0 };
            repetitions[at] = repetition;
            if items == 0 {
                definitions[at] = definition;
            }
            at += items.max(1);
        }
        definitions.truncate(at);
        repetitions.truncate(at);
        (self.definitions, self.repetitions) = (definitions, repetitions);
    }
}
