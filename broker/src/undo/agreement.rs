//! No single broker deletes for all: not by its file, and not by its clock.

use std::sync::Arc;

use tokio::sync::Notify;
use weir_config::in_metadata::static_retention;
use weir_controller::decide::{Stamp, UndoRequest, Undoable};
use weir_controller::record::Loss;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_private::undo::{Actor, AskStored};
use weir_protocol::clock::now_ms;

use crate::broker::Broker;
use crate::cluster::administration::Administration;
use crate::process::expiry_clock::Source;

/// A lone broker takes a smaller step of its clock as it comes. A restart looks like a step too.
const MIN_JUMP_MS: i64 = 3_600_000;
/// The clocks are compared again once this broker's has moved so far from the trusted time.
const MAX_DRIFT_MS: i64 = 1_000;

/// Tells the cluster this broker's retention, and sets the trusted time. Returns whether both are done.
pub(super) async fn settle(broker: &Broker) -> bool {
    let node = &broker.administration;
    if !broker.image().has_undo() {
        node.clock.set(now_ms(), Source::Own);
        return true;
    }
    let is_told = tell_retention(node).await;
    let has_drifted = node.clock.ahead_ms().is_none_or(|ahead_ms| ahead_ms.saturating_abs() > MAX_DRIFT_MS);
    let source = if broker.image().broker_count() > 1 { Source::Median } else { Source::Own };
    if !has_drifted && node.clock.source() == Some(source) {
        return is_told;
    }
    let trusted_ms = match source {
        Source::Median => median_ms(broker).await,
        Source::Own => own_ms(node).await,
    };
    match trusted_ms {
        Some(trusted_ms) => node.clock.set(trusted_ms, source),
        None if source == Source::Median => tolerate_step(node).await,
        None => {}
    }
    trusted_ms.is_some() && is_told && !node.clock.is_wrong()
}

/// The driving broker also ends the entries of brokers that have left.
async fn tell_retention(node: &Administration) -> bool {
    let image = node.image();
    let own = static_retention(&node.settings);
    let told = Vec::from_iter(image.undo().static_retentions());
    let is_driver = image.driving_broker() == Some(node.id);
    let left = told.iter().filter(|(id, _)| is_driver && image.broker(*id).is_none()).map(|(id, _)| (*id, None));
    let is_news = image.broker(node.id).is_some() && !told.contains(&(node.id, own));
    for (id, retention) in Vec::from_iter(is_news.then_some((node.id, Some(own))).into_iter().chain(left)) {
        let request = Undoable(node.stamp(Actor::default()), UndoRequest::Started(id, retention));
        if !matches!(node.controller_client.submit(request).await, Ok(Ok(()))) {
            return false;
        }
    }
    true
}

/// The median of the brokers' clocks, and the earlier of two. `None` if no other broker answers.
async fn median_ms(broker: &Broker) -> Option<i64> {
    let answers = super::ask_all(broker, &AskStored::default()).await;
    // Each answer is a little old, and so no later than the present time by its clock.
    let mut times = Vec::from_iter(answers.into_iter().filter_map(|(_, answer)| Some(answer?.now_ms)));
    times.sort_unstable();
    (times.len() > 1).then(|| times[(times.len() - 1) / 2])
}

/// This broker's own time, once a jump of it is stored.
async fn own_ms(node: &Administration) -> Option<i64> {
    let trusted_ms = node.clock.trusted_ms();
    let skipped_ms = now_ms().saturating_sub(trusted_ms);
    store_jump(node, skipped_ms).await?;
    Some(node.clock.trusted_ms().max(trusted_ms.saturating_add(skipped_ms)).min(now_ms()))
}

/// Lets the only broker that runs go on with its backups after a step of its clock. The stored jump keeps the earlier backups.
async fn tolerate_step(node: &Administration) {
    let step_ms = node.clock.step_ms();
    let is_alone = node.image().brokers().all(|it| it.id == node.id || it.fenced);
    if is_alone && store_jump(node, step_ms).await.is_some() {
        node.clock.tolerate(step_ms);
    }
}

/// Stores a step of the clock as a change, if it is a jump. Returns `None` if the controller does not answer.
async fn store_jump(node: &Administration, skipped_ms: i64) -> Option<()> {
    if skipped_ms >= MIN_JUMP_MS && node.undo_ms() > 0 {
        // Its time runs by the clock that has not jumped.
        let until_ms = node.clock.trusted_ms().saturating_add(node.undo_ms());
        let stamp = Stamp { by: Actor::default(), at_ms: now_ms(), until_ms };
        node.controller_client.submit(UndoRequest::Note(stamp, Loss::Time { skipped_ms })).await.ok()?.ok()?;
        tracing::info!(
            skipped_ms,
            "the clock is far ahead of the last time that this broker knows: what expires by that can be undone"
        );
    }
    Some(())
}

/// Has `weir health` report a disagreement. A jump of the clock that it finds starts a round.
pub(super) fn watch(node: &Arc<Administration>, wake: Arc<Notify>) {
    let watched = Arc::downgrade(node);
    node.troubles.watch_all(move || {
        let Some(node) = watched.upgrade() else { return Vec::new() };
        if node.clock.is_wrong() {
            wake.notify_one();
        }
        wrong_clock(&node).into_iter().chain(other_retention(&node)).collect()
    });
}

fn wrong_clock(node: &Administration) -> Option<Trouble> {
    let is_outvoted = node.clock.source() == Some(Source::Median) && node.clock.is_wrong();
    let ahead_s = node.clock.ahead_ms().filter(|_| is_outvoted)? / 1000;
    let direction = if ahead_s > 0 { "ahead of" } else { "behind" };
    Some(Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("This broker's clock is {} s {direction} the other brokers' clocks", ahead_s.abs()),
        effect: "It deletes nothing early and makes no backup. Timestamps that it writes are wrong.".to_owned(),
        next: "set the clock of its machine, and run a time service there".to_owned(),
    })
}

/// Each broker that would keep less than another reports it.
fn other_retention(node: &Administration) -> Option<Trouble> {
    let image = node.image();
    let own = image.retention_on(node.id, static_retention(&node.settings));
    let others = image.undo().static_retentions().filter(|(id, _)| *id != node.id && image.broker(*id).is_some());
    let mut longer = others.map(|(id, started)| (id, image.retention_on(id, started).shortened_in(own)));
    let (other, settings) = longer.find(|(_, settings)| !settings.is_empty())?;
    let settings = Vec::from_iter(settings.iter().map(|(key, value)| format!("{key}={value}"))).join(" ");
    Some(Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("This broker's settings keep less than those of broker {other}, which has {settings}"),
        effect: "While brokers disagree, the values that delete least apply on all of them.".to_owned(),
        next: format!("give all brokers the same values in their files, or run `weir config set brokers {settings}`"),
    })
}
