//! Links, which copy other clusters. The pages only show them: `weir link` makes the changes.
//!
//! | file | owns |
//! |---|---|
//! | `list` | all links |
//! | `overview` | one link, with its problems, its topics and the things that it leaves behind |
//!
//! A description quotes the source's names and errors, so each of its texts is a stranger's.

pub(crate) mod list;
pub(crate) mod overview;

use maud::Markup;
use weir_private::links::{CopyState, LinkDescription, LinkState, LinkedTopic};

use crate::ui::{Tone, figures, parts};

/// The silence of a paused link's source, before the link's last look, from which the source counts as away.
const MAX_SILENCE_MS: u64 = 10_000;

fn state(link: &LinkDescription) -> Markup {
    let tone = match link.state {
        LinkState::Paused | LinkState::Promoted => Tone::Plain,
        LinkState::Copying => Tone::Good,
        LinkState::Unreachable | LinkState::Troubled => Tone::Bad,
    };
    parts::badge(tone, link.state.name())
}

/// The number of its topics that take writes.
fn promoted(link: &LinkDescription) -> usize {
    link.topics.iter().filter(|topic| topic.state == CopyState::Promoted).count()
}

/// Whether the source may have records that the link has not seen. A paused link never has the state `Unreachable`.
fn is_source_away(link: &LinkDescription) -> bool {
    let limit_ms = link.age_ms.unwrap_or(0).saturating_add(MAX_SILENCE_MS);
    let is_silent = link.last_contact_ms.is_none_or(|ms| ms > limit_ms);
    link.state == LinkState::Unreachable || (link.state == LinkState::Paused && is_silent)
}

/// The lag in some topics of a link.
fn lag_in(link: &LinkDescription, topics: &[LinkedTopic]) -> String {
    let is_whole = topics.iter().flat_map(|topic| &topic.partitions).all(|it| it.lag.is_some());
    known_lag(topics.iter().map(|topic| topic.lag).fold(0, u64::saturating_add), is_whole && !is_source_away(link))
}

fn known_lag(offsets: u64, is_exact: bool) -> String {
    match (offsets, is_exact) {
        (_, true) => figures::count(offsets),
        (0, false) => "unknown".to_owned(),
        (_, false) => format!("at least {}", figures::count(offsets)),
    }
}
