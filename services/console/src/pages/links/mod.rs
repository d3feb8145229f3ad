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

use maud::Html;
use weir_admin::links::Lag;
use weir_private::links::{CopyState, LinkDescription, LinkState, LinkedTopic};

use crate::ui::{Tone, figures, parts};

fn state(link: &LinkDescription) -> Html {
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

/// The lag in some topics of a link.
fn lag_in(link: &LinkDescription, topics: &[LinkedTopic]) -> String {
    Lag::of_topics(link, topics).words(figures::count)
}
