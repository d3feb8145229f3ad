//! Compares the dead letters that a delivery has counted with those that their topic has: for a redrive, and after a restore.

use std::sync::Arc;

use weir_protocol::clock::now_ms;

use super::targets;
use crate::api::FoundLetters;
use crate::halt::Halt;
use crate::job::{Definition, Erasure, Fates, LostLetters, Node, Progress, Redrive};
use crate::letters::Journal;
use crate::settings::{Settings, Target};
use crate::tables::Contents;
use crate::{source, tables};

pub(super) struct Census {
    /// The redrive that takes the letters.
    pub(super) redrive: Redrive,
    pub(super) found: FoundLetters,
    /// The target as it was before the count.
    pub(super) contents: Contents,
}

/// Counts the letters since the redrive `previous`.
pub(super) async fn take(
    node: &Arc<Node>,
    definition: &Definition,
    settings: &Settings,
    previous: &Redrive,
) -> Result<Census, Halt> {
    if matches!(settings.target, Target::Table(_)) {
        // After a restore, only the table knows of the letters that were lost.
        tables::store_totals(node, definition, settings).await?;
    }
    // A letter is written before it is committed, and committed before it is counted. So they are read in reverse.
    let totals = Progress::load(&node.state, definition)?.counts;
    let fates = Fates::load(&node.state, definition)?;
    let contents = targets::contents(node, definition, settings).await?;
    let committed = contents.positions.iter().map(|(&input, position)| (input, position.offset)).collect();
    let mut redrive = previous.next(definition, &committed, contents.rollback, now_ms());
    redrive.void = Journal::void(&node.state, definition, &committed)?;
    // Any client may have written an unsigned letter. Only a table can keep it from doubling a record.
    redrive.takes_unsigned = definition.appends_rows()
        && totals.dead_letters > fates.signed
        && Erasure::load(&node.state, definition)?.is_none();
    redrive.covered = totals.dead_letters - fates.unusable(definition, totals);
    if redrive.follows_rollback {
        // The delivery has counted letters twice, so all that it has counted so far is covered.
        tables::store_totals(node, definition, settings).await?;
        redrive.covered = Progress::load(&node.state, definition)?.counts.dead_letters;
    }
    let (mut found, unread) = source::count_letters(node, definition, previous, &mut redrive).await?;
    if !redrive.follows_rollback {
        found.missing = missing(fates.awaiting(previous, definition, totals), &found, unread);
        let first_failures = (found.letters + previous.marked).saturating_sub(fates.failed_again(previous));
        redrive.covered = redrive.covered.max(previous.covered + first_failures);
    }
    Ok(Census { redrive, found, contents })
}

/// The number of `awaited` letters that are surely gone. Each offset that a partial count has left `unread` may have one.
fn missing(awaited: u64, found: &FoundLetters, unread: u64) -> u64 {
    awaited.saturating_sub(found.letters + found.repeated + found.unsigned + unread)
}

/// The missing letters that a restore may have lost. Unsigned ones do not count, or an upgrade would report a
/// restore of long ago.
fn lost_by_restore(found: &FoundLetters, fates: &Fates) -> u64 {
    found.missing.min(fates.signed)
}

/// Whether the cluster was restored since the letters were last counted.
pub(super) fn is_due(node: &Node, definition: &Definition) -> bool {
    LostLetters::load(&node.state, definition).is_ok_and(|lost| lost.restores < definition.restores)
}

/// Stores the number of letters that a restore has lost, for `weir health`.
pub(super) async fn count_lost(node: &Arc<Node>, definition: &Definition) -> Result<(), Halt> {
    let previous = Redrive::load(&node.state, definition)?;
    let census = take(node, definition, &definition.settings(&*node.host)?, &previous).await?;
    let count = lost_by_restore(&census.found, &Fates::load(&node.state, definition)?);
    let lost = LostLetters { restores: definition.restores, redrive: previous.number, count };
    node.state.update(|transaction| lost.store(transaction, definition)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partial_count_misses_only_the_letters_that_its_unread_offsets_cannot_hold() {
        let found = FoundLetters { letters: 60, is_partial: true, ..FoundLetters::default() };
        assert_eq!([10, 40, 90].map(|unread| missing(100, &found, unread)), [30, 0, 0]);
    }

    #[test]
    fn a_restore_is_not_blamed_for_the_letters_of_earlier_releases() {
        let found = FoundLetters { missing: 5, ..FoundLetters::default() };
        let lost = |signed| {
            let mut fates = Fates::default();
            fates.signed = signed;
            lost_by_restore(&found, &fates)
        };
        assert_eq!([0, 2, 9].map(lost), [0, 2, 5]);
    }
}
