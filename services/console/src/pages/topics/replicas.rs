//! Changes the replication factor of a topic, after a preview of the moves.
//!
//! All moves begin at once, so the cluster finishes them even if this node stops. A task that outlives the request
//! watches them for the user, and removes their throttle.

use maud::{Html, html};
use tokio::sync::mpsc;
use weir_admin::failure::Failed;
use weir_admin::moves::execution::Event;
use weir_admin::moves::replication::{ReplicationChange, ReplicationError};
use weir_admin::moves::{Copies, throttle};
use weir_client::Admin;
use weir_protocol::ids::BrokerId;
use weir_services::pool::Purpose;

use super::{find, form_page, link, positive};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Plan, Reply, figures, parts};
use crate::visit::Visit;

/// The most partitions in the preview.
const MAX_SHOWN: usize = 12;

struct Order {
    change: ReplicationChange,
    throttle_bytes_per_s: Option<u64>,
}

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let topic = find(visit).await?;
    let present = Copies::of(&visit.admin(), &[&topic]).await.replication_factor(visit.name("topic"), &topic);
    let rate = "The bytes per second that each broker may copy, such as 50MiB.";
    let fields = html! {
        (Field::new(visit, "replicas", "Replicas of each partition").or(present).required().text())
        (Field::new(visit, "throttle", "Throttle").hint(rate).example("no limit").text())
    };
    let form = Form { page: form_page(visit, "Change replicas"), fields, back: link(visit).join("partitions") };
    form.run(visit, plan(visit, present).await, |order| start(visit, order)).await
}

async fn plan(visit: &Visit, present: usize) -> Result<Plan<Order>, Problem> {
    let name = visit.name("topic");
    let factor = visit.parsed("replicas", positive)?.unwrap_or(present);
    let throttle_bytes_per_s = visit.parsed("throttle", throttle::parse_rate)?;
    let change = ReplicationChange::plan(&visit.admin(), name, factor, &[]).await.map_err(|error| match error {
        ReplicationError::Failed(failed) => failed.into(),
        ReplicationError::Rejected(it) => Problem::input(format_args!("The cluster {it}; {}.", it.remedy())),
    })?;
    let command = Command::new("topic alter").word(name).option("replication-factor", factor);
    let command = command.options("throttle", visit.field("throttle").map(str::trim));
    let dropped: usize = change.moves.iter().map(|it| it.from.len().saturating_sub(factor)).sum();
    let preview = preview(&change, factor);
    let plan = Plan::new(Order { change, throttle_bytes_per_s }, command).preview(preview);
    if dropped == 0 {
        return Ok(plan);
    }
    let dropped = figures::counted(dropped, "replica");
    Ok(plan.destroys(format!("Delete {dropped}. No record is lost, but the topic survives fewer failures.")))
}

fn preview(change: &ReplicationChange, factor: usize) -> Html {
    let listed = |ids: &[BrokerId]| Vec::from_iter(ids.iter().map(BrokerId::to_string)).join(", ");
    let mut moves = Vec::from_iter(&change.moves);
    moves.sort_by_key(|it| it.partition.partition);
    html! {
        @if moves.is_empty() {
            p.muted { "Each partition has " (figures::counted(factor, "replica")) " already." }
        } @else {
            dl.facts {
                (parts::fact("To copy", figures::bytes(change.copied_bytes())))
                @for it in moves.iter().take(MAX_SHOWN) {
                    @let brokers = format!("brokers {} → {}", listed(&it.from), listed(&it.to));
                    (parts::fact(&format!("Partition {}", it.partition.partition), brokers))
                }
                @if moves.len() > MAX_SHOWN { (parts::fact("More partitions", moves.len() - MAX_SHOWN)) }
            }
        }
        @if !change.left_throttle.is_empty() { p.muted { "This also ends the throttle of an earlier change." } }
    }
}

/// Returns once the moves have begun.
async fn start(visit: &Visit, order: Order) -> Result<Link, Problem> {
    // The pool's limit of waiting clients also bounds these tasks.
    let lease = visit.node.pool.lease(&*visit.caller, Purpose::Read).await?;
    // A throttle is set only on the brokers that the client knows.
    lease.client().refresh(Some(&[]), false).await?;
    let (sender, mut reports) = mpsc::channel(1);
    tokio::spawn(async move {
        // Only the first report has a reader.
        let report = |failures: &[Failed]| {
            let _ = sender.try_send(failures.first().map(|it| Problem::coded(it.source.code(), it)));
        };
        let mut observe = |event: Event<'_>| {
            if let Event::Started { rejected } = event {
                report(rejected);
            }
        };
        let admin = Admin::new(lease.client().clone());
        report(&order.change.carry_out(&admin, usize::MAX, order.throttle_bytes_per_s, &mut observe).await);
    });
    reports.recv().await.flatten().map_or_else(|| Ok(link(visit).join("partitions")), Err)
}
