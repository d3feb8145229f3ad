//! Holds an operation in its last step, at one of the nodes' hold points, while another one arrives.

use std::io;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use weir_tests::hold_points::Hold;

use super::{Effect, Outcome};
use crate::crossings::site::{Site, held};
use crate::crossings::stage::Stage;

/// A copy in another log directory is complete, and has yet to get the partition's name.
pub(super) const BEFORE_RENAME: &str = "move-dir-before-rename";
/// The copy has that name, and is not yet in use.
pub(super) const AFTER_RENAME: &str = "move-dir-after-rename";
/// A cleaned segment is written, and has yet to replace the old ones.
pub(super) const BEFORE_REPLACE: &str = "clean-before-replace";
/// A partition is out of service, and its folder still has its name.
pub(super) const BEFORE_DELETION: &str = "delete-before-rename";

/// How long a node may take to reach a point before the attempt counts as missed.
const REACH_PATIENCE: Duration = Duration::from_secs(5);
/// How long a point is held at most. The second operation may rightly wait for the end of the step.
const HOLD_MAX: Duration = Duration::from_millis(700);

/// Holds `point`, calls `begin`, and waits until a thread is there. `begin` tells whether it was carried out.
pub(super) fn reach(
    stage: &Stage,
    site: &Site,
    point: &str,
    begin: impl FnOnce() -> io::Result<bool>,
) -> io::Result<Option<Hold>> {
    let hold = site.points.hold(point)?;
    let is_reached = begin()? && hold.wait_until_reached(REACH_PATIENCE).is_ok();
    stage.journal.note(format!(
        "node {} {} {point}",
        site.id,
        if is_reached { "is held at" } else { "does not reach" }
    ));
    Ok(is_reached.then_some(hold))
}

/// Runs `second` while the operation that `begin` starts is held at `point`. That is the effect, also if `second` is
/// refused.
pub(super) fn cross(
    stage: &Stage,
    site: &Site,
    point: &str,
    begin: impl FnOnce() -> io::Result<bool>,
    second: impl FnOnce() -> Outcome,
) -> Outcome {
    let _turn = held(&site.last_step);
    let Some(hold) = reach(stage, site, point, begin)? else { return Ok(Effect::Missed) };
    let (ended, has_ended) = mpsc::channel::<()>();
    thread::scope(|scope| {
        scope.spawn(move || {
            let _ = has_ended.recv_timeout(HOLD_MAX);
            hold.release();
        });
        let outcome = second();
        drop(ended);
        outcome.map(|_| Effect::Taken)
    })
}
