//! The account of a search over all its steps. The address of the next step carries the sums.

use maud::{Html, html};
use weir_admin::search::{Coverage, PartitionCoverage, Query};

use crate::link::Link;
use crate::problem::Problem;
use crate::ui::figures::counted;
use crate::ui::{Tone, parts};
use crate::visit::Visit;

pub(super) struct Progress {
    /// The account of the last step alone, with the unseen and incomparable fields of all steps.
    pub(super) step: Coverage,
    pub(super) found: u64,
    searched: u64,
    /// Offsets that were deleted, unreadable, or too many for the live view.
    skipped: u64,
    undecoded: u64,
    /// Offsets that open transactions hide.
    pub(super) hidden: u64,
}

impl Progress {
    /// Adds `step` to the sums in the address, and the offsets that the live view has `passed_over`.
    pub(super) fn after(visit: &Visit, mut step: Coverage, passed_over: u64) -> Result<Self, Problem> {
        if visit.field("judged").is_some() {
            step.note_unseen(Some(visit.values("unseen").map(str::to_owned).collect()));
        }
        step.incomparable.extend(visit.values("incomparable").map(str::to_owned));
        let sum =
            |name, more: u64| visit.parsed(name, str::parse).map(|before| more.saturating_add(before.unwrap_or(0)));
        Ok(Self {
            hidden: step.hidden(),
            found: sum("found", step.matches)?,
            searched: sum("searched", step.searched())?,
            skipped: sum("skipped", lost_offsets(&step).saturating_add(passed_over))?,
            undecoded: sum("undecoded", step.undecoded)?,
            step,
        })
    }

    pub(super) fn carried_by(&self, link: Link) -> Link {
        let Self { found, searched, skipped, undecoded, .. } = *self;
        let sums = [("found", found), ("searched", searched), ("skipped", skipped), ("undecoded", undecoded)];
        let link = match &self.step.unseen_fields {
            Some(names) => names.iter().fold(link.with("judged", 1), |link, name| link.and("unseen", name)),
            None => link,
        };
        let link = self.step.incomparable.iter().fold(link, |link, label| link.and("incomparable", label));
        sums.into_iter().filter(|(_, sum)| *sum > 0).fold(link, |link, (name, sum)| link.with(name, sum))
    }

    /// The gaps of the last step. Hidden offsets have a notice of their own.
    pub(super) fn gaps(&self) -> Vec<String> {
        let mut step = self.step.clone();
        step.partitions.iter_mut().for_each(|it| it.hidden = 0);
        step.gaps()
    }

    /// Whether the search has passed records without judging them in full.
    pub(super) fn has_gaps(&self) -> bool {
        self.undecoded > 0 || self.skipped > 0
    }

    pub(super) fn render(&self, query: &Query) -> Html {
        let Self { step, found, searched, skipped, undecoded, hidden } = self;
        let all = searched.saturating_add(step.remaining());
        let place = named(step.partitions.iter());
        html! {
            @if query.until.is_some() && *searched < all {
                (parts::meter(Tone::Plain, *searched as f64 / all as f64)) " "
            }
            strong { (counted(found, "record")) }
            @if query.until.is_none() {
                " in " (counted(searched, "new offset")) " of " (place) "."
                @if *searched < all { " Behind by " (counted(step.remaining(), "offset")) "." }
            } @else if step.is_complete() {
                " in " (counted(searched, "offset")) " of " (place)
                @if *hidden > 0 || *skipped > 0 { "." } @else { ": the whole range." }
            } @else if step.has_unknown_rest() {
                " so far. An unknown number of offsets is left in " (named(step.unfinished())) "."
            } @else {
                " so far. " (counted(step.remaining(), "offset")) " left in " (named(step.unfinished())) "."
            }
            @if has_failure(step) { " " (parts::badge(Tone::Warning, "not all partitions answer")) }
            @if *skipped > 0 { " " (parts::badge(Tone::Warning, &format!("{} skipped", counted(skipped, "offset")))) }
            @if *hidden > 0 { " An open transaction hides " (counted(hidden, "offset")) "." }
            @if *undecoded > 0 { " " (counted(undecoded, "record")) " could be searched only as bytes, without a match. Exports leave out such records too." }
            @if !step.throttled.is_zero() { " A quota slows the search down." }
        }
    }
}

/// `partition 2`, or `3 partitions`.
fn named<'a>(partitions: impl Iterator<Item = &'a PartitionCoverage>) -> String {
    match Vec::from_iter(partitions).as_slice() {
        [only] => format!("partition {}", only.partition),
        many => counted(many.len(), "partition"),
    }
}

/// Whether the search does not advance in some partition.
pub(super) fn has_failure(coverage: &Coverage) -> bool {
    coverage.partitions.iter().any(|partition| partition.failure.is_some())
}

/// The offsets that a search has passed without seeing their records.
pub(super) fn lost_offsets(coverage: &Coverage) -> u64 {
    coverage.partitions.iter().flat_map(|it| [it.deleted, it.unreadable]).fold(0, u64::saturating_add)
}
