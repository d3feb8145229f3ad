//! kill -9, and a start soon after.

use std::sync::PoisonError;

use rand::rngs::StdRng;

use weir_tests::cluster::Node;
use weir_tests::hold_points::Hold;
use weir_wait::PATIENCE;

use super::last_step::{AFTER_RENAME, BEFORE_RENAME, BEFORE_REPLACE, reach};
use super::move_dir::Move;
use super::{Effect, Outcome, linger, one_of};
use crate::crossings::loads::TABLE;
use crate::crossings::site::held;
use crate::crossings::stage::Stage;

pub(super) fn any_time(stage: &Stage, random: &mut StdRng) -> Outcome {
    let _outage = stage.outage.read().unwrap_or_else(PoisonError::into_inner);
    let mut node = held(&stage.any_site(random).node);
    kill_and_start(stage, random, &mut node, None)
}

/// Kills a node in the last step of a move between directories, or of a pass of the cleaner.
pub(super) fn in_last_step(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (site, point) = (stage.any_site(random), one_of(random, [BEFORE_RENAME, AFTER_RENAME, BEFORE_REPLACE]));
    // An operation that has the turn may wait for a node that is away, so the turn comes first.
    let _turn = held(&site.last_step);
    let _outage = stage.outage.read().unwrap_or_else(PoisonError::into_inner);
    let mut node = held(&site.node);
    let begin = || match point {
        BEFORE_REPLACE => stage.attempt(&format!("topic clean {}", TABLE.name)),
        _ => Ok(Move::draw(stage, site, random, |_| true)?.is_some_and(|it| it.begin())),
    };
    let Some(hold) = reach(stage, site, point, begin)? else { return Ok(Effect::Missed) };
    kill_and_start(stage, random, &mut node, Some(hold))
}

fn kill_and_start(stage: &Stage, random: &mut StdRng, node: &mut Node, hold: Option<Hold>) -> Outcome {
    stage.journal.note(format!("kill -9 of node {}", node.options().id));
    node.kill()?;
    drop(hold);
    linger(random, 1_000);
    node.start(PATIENCE)?;
    Ok(Effect::Taken)
}
