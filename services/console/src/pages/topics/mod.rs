//! Topics.
//!
//! | file | owns |
//! |---|---|
//! | `survey`, `readers` | the brokers' figures of one topic; the groups that read topics |
//! | `sums` | a topic's offset count and sizes, exact or as lower bounds |
//! | `list` | all topics |
//! | `settings`, `storage` | the tab of settings; the parts about retention, compaction and the bucket |
//! | `backup` | whether backups copy a topic |
//! | `overview`, `partitions` | two more tabs |
//! | `setting_fields` | the inputs for settings, which two forms share |
//! | `create`, `change`, `grow`, `replicas`, `trim`, `delete` | the actions |

mod backup;
pub(crate) mod change;
pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod grow;
pub(crate) mod list;
pub(crate) mod overview;
pub(crate) mod partitions;
mod readers;
pub(crate) mod replicas;
mod setting_fields;
pub(crate) mod settings;
mod storage;
mod sums;
mod survey;
pub(crate) mod trim;

use maud::{Html, html};
use weir_admin::text::nearest::did_you_mean;
use weir_admin::topics::lookup;
use weir_client::TopicMetadata;
use weir_client::host::Resource;
use weir_private::topics::{State, Topic};
use weir_protocol::acl::Operation;

use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Page, Tone, parts};
use crate::visit::Visit;

/// The last segment of its path, its label, and the right that it needs.
const TABS: [(&str, &str, Operation); 3] = [
    ("records", "Records", Operation::Read),
    ("partitions", "Partitions", Operation::Describe),
    ("settings", "Settings", Operation::DescribeConfigs),
];
/// Likewise.
const ACTIONS: [(&str, &str, Operation); 4] = [
    ("write", "Write a record", Operation::Write),
    ("change", "Change", Operation::AlterConfigs),
    ("trim", "Trim", Operation::Delete),
    ("delete", "Delete", Operation::Delete),
];
/// A topic with one of these in its name gets a tab for dead letters.
const DEAD_LETTER_WORDS: [&str; 4] = ["dlq", "dlt", "dead", "error"];

/// The heading, tabs and buttons of the path's topic. `tab` is the last segment of a tab's path; the first has none.
pub(crate) fn page(visit: &Visit, tab: &str) -> Page {
    let name = visit.name("topic");
    let mut page = Page::new(name).below("Topics", visit.link("topics")).tab("Overview", link(visit), tab.is_empty());
    for (segment, label, operation) in TABS {
        if visit.caller.may(operation, Resource::Topic(name)) {
            page = page.tab(label, link(visit).join(segment), tab == segment);
        }
    }
    if visit.caller.may(Operation::Describe, Resource::Cluster) {
        page = page.tab("ACLs", link(visit).join("acls"), tab == "acls");
    }
    let is_current = tab == "dead-letters";
    let has_letters = is_current || DEAD_LETTER_WORDS.iter().any(|word| name.to_lowercase().contains(word));
    if has_letters && visit.caller.may(Operation::Read, Resource::Topic(name)) {
        page = page.tab("Dead letters", link(visit).join("dead-letters"), is_current);
    }
    for (segment, label, operation) in ACTIONS {
        page = page.button(can_change(visit, operation), label, link(visit).join(segment));
    }
    page
}

/// The path's topic.
pub(crate) async fn find(visit: &Visit) -> Result<TopicMetadata, Problem> {
    find_named(visit, visit.name("topic")).await
}

/// The topic of this name. If there is none, the problem suggests similar names.
pub(crate) async fn find_named(visit: &Visit, name: &str) -> Result<TopicMetadata, Problem> {
    let admin = visit.admin();
    let Some(mut topic) = lookup::find(&admin, name).await? else {
        let similar = did_you_mean(&lookup::similar(&admin, name).await);
        return Err(Problem::not_found(format_args!("There is no topic {name}{similar}")));
    };
    // The metadata still name a leader that has stopped, if no other replica can lead.
    for partition in topic.partitions.values_mut() {
        partition.leader = partition.leader.filter(|leader| !partition.offline_replicas.contains(leader));
    }
    Ok(topic)
}

fn link(visit: &Visit) -> Link {
    visit.link("topics").join(visit.name("topic"))
}

fn can_change(visit: &Visit, operation: Operation) -> bool {
    visit.can_change(operation, Resource::Topic(visit.name("topic")))
}

/// The page around a form about the path's topic.
fn form_page(visit: &Visit, title: &str) -> Page {
    Page::new(title).below("Topics", visit.link("topics")).below(visit.name("topic"), link(visit))
}

/// Reads a number of partitions or replicas.
fn positive<T: TryFrom<u64>>(text: &str) -> Result<T, &'static str> {
    let number: u64 = text.parse().ok().filter(|it| *it > 0).ok_or("write a whole number from 1")?;
    number.try_into().map_err(|_| "the number is too large")
}

fn tone_and_word(state: State) -> (Tone, &'static str) {
    match state {
        State::InSync => (Tone::Good, "in sync"),
        State::Moving => (Tone::Plain, "moving"),
        State::UnderReplicated => (Tone::Warning, "under-replicated"),
        State::UnderMinIsr => (Tone::Bad, "too few in sync"),
        State::Offline => (Tone::Bad, "offline"),
    }
}

/// The ways in which a topic is unusual.
fn marks(topic: &Topic) -> impl Iterator<Item = (Tone, &'static str)> {
    let kinds = [(topic.is_compacted, "compacted"), (topic.is_tiered, "tiered"), (topic.link.is_some(), "copy")];
    let kinds = kinds.into_iter().filter_map(|(applies, word)| applies.then_some((Tone::Plain, word)));
    kinds.chain((topic.state != State::InSync).then(|| tone_and_word(topic.state)))
}

/// Whether a value of `cleanup.policy` rules out retention and trims.
fn is_only_compacted(policy: &str) -> bool {
    policy.contains("compact") && !policy.contains("delete")
}

fn badges(topic: &Topic) -> Html {
    html! { @for (tone, word) in marks(topic) { " " (parts::badge(tone, word)) } }
}
