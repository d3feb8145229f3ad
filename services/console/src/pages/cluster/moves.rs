//! The replicas that are on their way to another broker or directory, and how far they are.

use std::collections::{BTreeMap, HashMap};

use futures_util::future::join_all;
use maud::{Html, html};
use weir_admin::finding::named;
use weir_admin::moves::directory_moves;
use weir_client::host::Resource;
use weir_client::{LogDir, Reassignment};
use weir_protocol::acl::Operation;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::balancer;
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

struct Move {
    partition: TopicPartition,
    from: String,
    to: String,
    /// The size of the smallest copy, or a broker that should have one and does not answer.
    copied_bytes: Result<u64, BrokerId>,
    size_bytes: u64,
}

/// The size of each replica, on each broker that has answered.
type Sizes<'a> = BTreeMap<BrokerId, HashMap<&'a TopicPartition, u64>>;

pub(crate) async fn list(visit: &Visit) -> Result<Page, Problem> {
    let admin = visit.admin();
    let (reassignments, dirs, status) =
        tokio::join!(admin.list_reassignments(), directories(visit), balancer::ask(visit));
    let (reassignments, dirs) = (reassignments?, dirs?);
    let sizes = sizes(&dirs);
    let mut moves = Vec::from_iter(reassignments.into_iter().map(|it| between_brokers(it, &sizes)));
    moves.extend(dirs.iter().flat_map(|(broker, dirs)| directory_moves(*broker, dirs)).map(|(partition, it)| Move {
        partition,
        from: it.from.unwrap_or_default(),
        to: format!("{} on broker {}", it.to, it.broker),
        copied_bytes: Ok(it.copied_bytes),
        size_bytes: it.size_bytes,
    }));
    moves.retain(|it| visit.caller.may(Operation::Describe, Resource::Topic(&it.partition.topic)));
    moves.sort_by(|one, other| one.partition.cmp(&other.partition));
    let content = html! {
        (table(visit, &moves))
        @if let Some(status) = &status { (balancer::section(visit, status)) }
    };
    Ok(Page::new("Moves").remark(figures::count(moves.len())).refreshed().content(content))
}

async fn directories(visit: &Visit) -> Result<BTreeMap<BrokerId, Vec<LogDir>>, Problem> {
    let admin = &visit.admin();
    let asked = admin.describe_cluster().await?.brokers.into_iter().map(|broker| async move {
        let id = BrokerId(broker.broker_id.0);
        if broker.is_fenced {
            visit.note_gap(format!("This page lacks the copies of broker {id}: it is down."));
            return None;
        }
        let dirs = admin.describe_log_dirs(id).await;
        Some((id, visit.optional(&format!("copies of broker {id}"), dirs)?))
    });
    Ok(join_all(asked).await.into_iter().flatten().into_map())
}

fn sizes(dirs: &BTreeMap<BrokerId, Vec<LogDir>>) -> Sizes<'_> {
    let sizes = dirs.iter().map(|(broker, dirs)| {
        let logs = dirs.iter().flat_map(|dir| &dir.replicas).filter(|log| !log.is_future);
        (*broker, logs.map(|log| (&log.partition, log.size_bytes)).collect())
    });
    sizes.into_map()
}

fn between_brokers(Reassignment { partition, replicas, adding, removing }: Reassignment, sizes: &Sizes<'_>) -> Move {
    let size =
        |broker: &BrokerId| sizes.get(broker).map(|logs| logs.get(&partition).copied().unwrap_or(0)).ok_or(*broker);
    let without = |others: &[BrokerId]| named(&replicas.iter().copied().filter(|it| !others.contains(it)).into_set());
    let size_bytes = replicas.iter().flat_map(size).max().unwrap_or(0);
    // Without an original to compare it with, any copy would look complete.
    let original = replicas.iter().filter(|it| !adding.contains(it)).map(size).reduce(Result::or).unwrap_or(Ok(0));
    let smallest = adding.iter().try_fold(size_bytes, |least, broker| size(broker).map(|bytes| bytes.min(least)));
    let copied_bytes = original.and(smallest);
    Move { from: without(&adding), to: without(&removing), partition, copied_bytes, size_bytes }
}

fn table<'a>(visit: &'a Visit, moves: &'a [Move]) -> Listing<'a, Move> {
    let partition = |Move { partition, .. }: &Move| {
        let link = visit.link("topics").join(&partition.topic).join("partitions");
        html! { a href=(link) { (text::name(&partition.to_string())) } }
    };
    let cancel = |Move { partition, .. }: &Move| {
        let link = visit.link("moves").join(&partition.topic).join(partition.partition).join("cancel");
        html! { a.button.small href=(link) aria-label={ "Cancel the move of " (partition.to_string()) } { "Cancel" } }
    };
    let explanation = "Replicas move when a broker is drained, when the cluster scales, and when its load is balanced.";
    Listing::new(visit, "moves", moves)
        .filter(|it| format!("{} {} {}", it.partition, it.from, it.to))
        .column(Column::text("Partition", partition))
        .column(Column::text("From", |it: &Move| text::name(&it.from)).minor())
        .column(Column::text("To", |it: &Move| text::name(&it.to)).minor())
        .column(Column::number("Size", |it: &Move| figures::bytes(it.size_bytes)).sorted_by(|it| it.size_bytes).minor())
        .column(Column::number("Copied", progress))
        .column_if(visit.can_change(Operation::Alter, Resource::Cluster), Column::text("", cancel))
        .empty(parts::empty("Nothing moves", explanation, Command::new("cluster balance").flag("dry-run")))
}

fn progress(it: &Move) -> Html {
    match it.copied_bytes {
        Ok(copied) => {
            let share = if copied < it.size_bytes { copied as f64 / it.size_bytes as f64 } else { 1.0 };
            html! { (parts::meter(Tone::Plain, share)) " " ((share * 100.0) as u8) " %" }
        }
        Err(broker) => parts::badge(Tone::Warning, &format!("waits for broker {broker}")),
    }
}
