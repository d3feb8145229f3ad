//! Links and promotions as text.

use std::slice;
use std::time::Duration;

use weir_admin::finding::counted;
use weir_admin::links::{Lag, is_source_away};
use weir_admin::text::quantity::rough_duration;
use weir_private::links::{CopyState, LinkDescription, LinkState, OpenTransactions, Promotion, Remark};

use crate::output::{numbers, or_dash, table, words};
use crate::terminal::heading;

const PROBLEMS: &str = "Problems";
const LEFT_BEHIND: &str = "Not copied";
const OPEN: &str = "Open transactions, which a promotion would abort";

pub(super) fn list(links: &[LinkDescription]) -> String {
    let row = |link: &LinkDescription| {
        let promoted = link.topics.iter().filter(|topic| topic.state == CopyState::Promoted).count();
        let [topics, promoted, problems] = [link.topics.len(), promoted, link.problems.len()].map(|it| it.to_string());
        [
            link.name.clone(),
            link.state.name().to_owned(),
            topics,
            promoted,
            lag_text(Lag::of_topics(link, &link.topics)),
            problems,
            link.source.clone(),
        ]
    };
    let [topics, promoted, lag, problems] = ["TOPICS", "PROMOTED", "LAG", "PROBLEMS"].map(numbers);
    table([words("NAME"), words("STATE"), topics, promoted, lag, problems, words("SOURCE")], links.iter().map(row))
}

pub(super) fn link(link: &LinkDescription, with_partitions: bool) -> String {
    let settings = &link.settings;
    let contact = link.last_contact_ms.filter(|_| is_source_away(link)).map(Duration::from_millis);
    let contact = contact.map(|age| format!(", last answer {} ago", rough_duration(age))).unwrap_or_default();
    let without = Vec::from_iter(settings.without.iter().map(|extra| extra.name()));
    let facts = [
        ("link", link.name.clone()),
        ("source", format!("{}, cluster {}", link.source, link.source_cluster_id)),
        ("state", format!("{}{contact}", link.state.name())),
        ("stale", staleness(link)),
        ("lag", lag_text(Lag::of_topics(link, &link.topics))),
        ("copied", contents(link)),
        ("topics", settings.topics.join(", ")),
        ("excluded", settings.exclude_topics.join(", ")),
        ("excluded groups", settings.exclude_groups.join(", ")),
        ("without", without.join(", ")),
        ("throttle", settings.throttle.map(|rate| format!("{rate} bytes per second")).unwrap_or_default()),
    ];
    let facts = Vec::from_iter(facts.into_iter().filter(|(_, value)| !value.is_empty()));
    let width = facts.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let facts = Vec::from_iter(facts.iter().map(|(name, value)| format!("{name:width$}  {value}"))).join("\n");
    let rows = if with_partitions { partitions(link) } else { topics(link) };
    let open = transactions(OPEN, &link.open_transactions);
    sections([facts, rows, open, remarks(PROBLEMS, &link.problems), remarks(LEFT_BEHIND, &link.left_behind)])
}

/// The words for a description that is older than its request; none for a current one.
fn staleness(link: &LinkDescription) -> String {
    let slow = "the source or a broker is slow to answer";
    match link.age_ms.map(Duration::from_millis) {
        _ if !link.is_stale => String::new(),
        Some(age) => format!("{slow}, so this is the state of {} ago", rough_duration(age)),
        None => format!("{slow}, and the first look at the source has not ended"),
    }
}

/// The outcome of `--dry-run`: first what will not come along.
pub(super) fn preview(link: &LinkDescription) -> String {
    let rows = link.topics.iter().map(|it| {
        [it.name.clone(), it.partition_count.to_string(), lag_text(Lag::of_topics(link, slice::from_ref(it)))]
    });
    let rows = table([words("TOPIC"), numbers("PARTITIONS"), numbers("OFFSETS")], rows);
    let last = format!("would copy {} from {}; nothing was created", contents(link), link.source);
    let open = transactions(OPEN, &link.open_transactions);
    sections([remarks(PROBLEMS, &link.problems), remarks(LEFT_BEHIND, &link.left_behind), open, rows, last])
}

pub(super) fn created(link: &LinkDescription) -> String {
    let name = &link.name;
    let first =
        format!("created link {name}: it copies {}\n`weir link describe {name}` shows the progress", contents(link));
    sections([first, remarks(PROBLEMS, &link.problems), remarks(LEFT_BEHIND, &link.left_behind)])
}

pub(super) fn promotion(name: &str, promotion: &Promotion) -> String {
    let mut first =
        format!("promoted {} of link {name}: clients can write here", counted(promotion.topics.len(), "topic"));
    if promotion.aborted_transactions > 0 {
        first += &format!(
            "\naborted {}, counted in each partition",
            counted(promotion.aborted_transactions as usize, "open transaction")
        );
    }
    let rows = promotion
        .missing
        .iter()
        .map(|(partition, (first, last))| [partition.clone(), first.to_string(), last.to_string()]);
    let missing = table([words("PARTITION"), numbers("FIRST"), numbers("LAST")], rows);
    let missing =
        if promotion.missing.is_empty() { String::new() } else { format!("{}\n{missing}", heading("Missing offsets")) };
    let aborted = transactions("Aborted transactions", &promotion.aborted_from);
    sections([
        first,
        missing,
        aborted,
        remarks("Note", &promotion.remarks),
        remarks(LEFT_BEHIND, &promotion.left_behind),
    ])
}

/// The warning before a promotion aborts transactions.
pub(super) fn before_abort(open: &OpenTransactions) -> String {
    let mut text = "the promotion aborts open transactions, whose producers may still run at the source:\n".to_owned();
    for (partition, first) in open {
        text += &format!("  {partition}: from offset {first}\n");
    }
    text + "a commit at the source after the promotion does not reach this cluster"
}

fn transactions(title: &str, open: &OpenTransactions) -> String {
    let rows = open.iter().map(|(partition, first)| [partition.clone(), first.to_string()]);
    let rows = table([words("PARTITION"), numbers("FIRST-OFFSET")], rows);
    if open.is_empty() { String::new() } else { format!("{}\n{rows}", heading(title)) }
}

fn contents(link: &LinkDescription) -> String {
    let topics = counted(link.topics.len(), "topic");
    // A promoted link no longer counts the others.
    if link.state == LinkState::Promoted {
        return topics;
    }
    let mut counts =
        vec![topics, counted(link.groups, "group"), counted(link.acls, "ACL"), counted(link.quotas, "quota")];
    counts.extend((link.users > 0).then(|| counted(link.users, "user")));
    counts.extend((link.queues > 0).then(|| counted(link.queues, "queue")));
    let deliveries = if link.deliveries == 1 { "delivery" } else { "deliveries" };
    counts.extend((link.deliveries > 0).then(|| format!("{} paused {deliveries}", link.deliveries)));
    counts.join(", ")
}

fn lag_text(lag: Lag) -> String {
    lag.words(|offsets| offsets.to_string())
}

fn topics(link: &LinkDescription) -> String {
    let rows = link.topics.iter().map(|it| {
        let lag =
            or_dash((it.state != CopyState::Promoted).then(|| lag_text(Lag::of_topics(link, slice::from_ref(it)))));
        [it.name.clone(), it.state.name().to_owned(), it.partition_count.to_string(), lag]
    });
    table([words("TOPIC"), words("STATE"), numbers("PARTITIONS"), numbers("LAG")], rows)
}

fn partitions(link: &LinkDescription) -> String {
    let rows = link.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| {
            let (index, state) = (it.partition.to_string(), it.state.name().to_owned());
            let lag = Lag::of_partition(link, it).map(lag_text);
            [topic.name.clone(), index, state, or_dash(it.end), or_dash(it.source_end), or_dash(lag)]
        })
    });
    table(
        [words("TOPIC"), numbers("PARTITION"), words("STATE"), numbers("END"), numbers("SOURCE-END"), numbers("LAG")],
        rows,
    )
}

pub(super) fn remarks(title: &str, remarks: &[Remark]) -> String {
    let lines =
        Vec::from_iter(remarks.iter().map(|it| format!("  {}: {}\n    next: {}", it.subject, it.reason, it.next)));
    if lines.is_empty() { String::new() } else { format!("{}\n{}", heading(title), lines.join("\n")) }
}

pub(super) fn sections<const N: usize>(sections: [String; N]) -> String {
    Vec::from_iter(sections.into_iter().filter(|section| !section.is_empty())).join("\n\n")
}

/// The first few partitions, and the number of the others.
pub(super) fn some_partitions<'a>(mut all: impl Iterator<Item = &'a String>) -> String {
    const MAX_NAMED: usize = 5;
    let first = Vec::from_iter(all.by_ref().take(MAX_NAMED).map(String::as_str)).join(", ");
    match all.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}
