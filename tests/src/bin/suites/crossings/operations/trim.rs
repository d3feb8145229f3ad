//! Trims (DeleteRecords).

use rand::RngExt;
use rand::rngs::StdRng;

use super::{Effect, Outcome, effect, one_of};
use crate::crossings::loads::{STREAM, WINDOW};
use crate::crossings::stage::Stage;

/// Trims a partition of a topic whose policy allows that.
pub(super) fn any(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [STREAM, WINDOW]).name;
    let Some(drawn) = stage.any_partition(random, |name, _| name == topic)? else { return Ok(Effect::Missed) };
    partition(stage, random, topic, drawn.state.partition)
}

pub(super) fn partition(stage: &Stage, random: &mut StdRng, topic: &str, partition: i32) -> Outcome {
    let Some(before) = draw_offset(stage, random, topic, partition) else { return Ok(Effect::Missed) };
    effect(stage.attempt(&format!("topic trim {topic} --partition {partition} --before {before} --yes"))?)
}

/// Draws the end of a partition, or any offset, also within a batch or an open transaction. The model allows a trim to it.
pub(super) fn draw_offset(stage: &Stage, random: &mut StdRng, topic: &str, partition: i32) -> Option<i64> {
    let offsets = stage.leader(topic, partition).and_then(|leader| leader.offsets());
    let offsets = offsets.ok().filter(|it| it.log_start_offset < it.high_watermark)?;
    let (start, end) = (offsets.log_start_offset, offsets.high_watermark);
    let before = if random.random_ratio(1, 4) { end } else { random.random_range(start + 1..=end) };
    stage.keyed(topic).model().allow_trim(partition, before);
    Some(before)
}
