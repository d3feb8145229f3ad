//! The parts of a backup's copy, and the transactions that it aborts.

use std::ops::Range;

use weir_broker::durability::tiering::copy_key;
use weir_bucket::BucketError;
use weir_bucket::layout::{Aborted, Manifest};
use weir_protocol::ids::Offset;

use super::loss::Piece;
use super::objects::Objects;
use super::survey::{Survey, manifest_of};
use crate::backup::bare::{BareCopy, unlisted_aborts};
use crate::backup::head::Saved;

/// Surveys the copy of a partition. `extend` says how far beyond [`Survey::of`].
pub(crate) async fn survey_copy<'a>(
    objects: &'a Objects<'a>,
    saved: &Saved,
    extend: impl FnOnce(Survey<'a>, &Manifest) -> Survey<'a>,
) -> Result<Vec<Piece>, BucketError> {
    let Some(copy) = saved.copy() else { return Ok(Vec::new()) };
    let key = copy_key(saved.key());
    let manifest = if saved.copied.is_some() {
        manifest_of(objects, key, &copy.pointer).await?
    } else {
        Ok(Manifest { entries: saved.bare.iter().map(BareCopy::entry).collect(), ..Manifest::new(key.0, key.1) })
    };
    let mut survey = Survey::of(objects, &copy.pointer);
    if let Ok(manifest) = &manifest {
        survey = extend(survey, manifest);
    }
    Ok(survey.run(&copy.pointer, manifest).await?.pieces)
}

/// All parts of the copy of a partition. It reads none, so only those under a lost manifest or page are lost.
pub(crate) async fn parts_of_copy(objects: &Objects<'_>, saved: &Saved) -> Result<Vec<Piece>, BucketError> {
    survey_copy(objects, saved, |survey, _| survey.of_parts()).await
}

/// The transactions that the copy of a tiered log aborts.
pub(crate) async fn aborted_in_tail(objects: &Objects<'_>, saved: &Saved) -> Result<Vec<Aborted>, BucketError> {
    let mut all = unlisted_aborts(objects, &saved.bare).await?;
    all.extend(saved.copy().into_iter().flat_map(|copy| copy.transactions));
    let aborted = all.into_iter().filter(|it| !it.is_open());
    Ok(aborted
        .map(|it| Aborted { producer_id: it.producer_id, first_offset: it.first_offset, last_offset: it.marker })
        .collect())
}

/// The transactions that have records or their marker among `offsets`.
pub(crate) fn overlapping(aborted: &[Aborted], offsets: &Range<Offset>) -> Vec<Aborted> {
    aborted.iter().filter(|it| it.first_offset < offsets.end && it.last_offset >= offsets.start).copied().collect()
}
