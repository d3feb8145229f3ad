//! Adds up the series of each direction, whose times need not agree.
//!
//! A series keeps its value through a short gap. In a long gap, and outside its own span, it adds nothing: its broker
//! was away, and the other series have its load. Where all series of a direction have a gap, their sum lasts through it.
//! A direction that begins a little after the other has its first load from the start.

use std::time::Duration;

use weir_admin::text::quantity;
use weir_controller::autoscale::{MAX_TRACE_SECONDS, TracePoint};

use super::direction::Direction;
use super::fault::Fault;
use super::series::{Series, step_s};
use super::summary::{self, Notes};

/// The longest gap that is short for any step. Prometheus looks back as far.
const SHORT_GAP_S: u64 = 300;

/// The points of the trace: two at least, over 31 days at most.
pub(super) fn points(series: &mut [Series], notes: &mut Notes) -> Result<Vec<TracePoint>, Fault> {
    trim_overlaps(series, notes);
    let mut sums = Direction::BOTH.map(|side| sum(series.iter().filter(|it| it.direction == side), notes));
    let mut times: Vec<u64> = sums.iter().flatten().map(|(time_s, _)| *time_s).collect();
    times.sort_unstable();
    times.dedup();
    let [first, .., last] = times[..] else { return Err(Fault::Short) };
    if last - first > MAX_TRACE_SECONDS {
        return Err(Fault::Long { first: summary::time(first), last: summary::time(last) });
    }
    for (sum, name) in sums.iter_mut().zip(["in", "out"]) {
        if let Some(&(start_s, rate)) = sum.first()
            && (1..=SHORT_GAP_S).contains(&(start_s - first))
        {
            note_gaps(sum, name, [start_s, last], notes);
            sum.insert(0, (first, rate));
        } else {
            note_gaps(sum, name, [first, last], notes);
        }
    }
    let point = |time_s| {
        let latest =
            |sum: &Vec<(u64, u64)>| sum[..sum.partition_point(|it| it.0 <= time_s)].last().map_or(0, |it| it.1);
        TracePoint { time_s, in_bytes_per_s: latest(&sums[0]), out_bytes_per_s: latest(&sums[1]) }
    };
    Ok(times.into_iter().map(point).collect())
}

/// Ends a series where a later export of it begins. Series of one name that cover much the same time are different
/// brokers, and stay whole.
fn trim_overlaps(series: &mut [Series], notes: &mut Notes) {
    series.sort_by_cached_key(|it| (it.direction, it.name.clone(), it.samples[0].time_s));
    for index in 1..series.len() {
        let [earlier, later] = &mut series[index - 1..=index] else { continue };
        let before = earlier.samples.partition_point(|it| it.time_s < later.samples[0].time_s);
        let shared = earlier.samples.len() - before;
        let is_same = (earlier.direction, &earlier.name) == (later.direction, &later.name);
        if is_same && shared > 0 && shared <= before && shared * 2 <= later.samples.len() {
            notes.about("where two exports of a series overlap, the later one counts", later.name.clone());
            earlier.samples.truncate(before);
        }
    }
}

/// Each time at which a series has a sample, with the bytes a second of all series.
fn sum<'a>(series: impl Iterator<Item = &'a Series> + Clone, notes: &mut Notes) -> Vec<(u64, u64)> {
    let mut times: Vec<u64> = series.clone().flat_map(|it| &it.samples).map(|it| it.time_s).collect();
    times.sort_unstable();
    times.dedup();
    // The change of the sum at each time.
    let mut changes = vec![0_i128; times.len() + 1];
    for Series { name, samples, .. } in series {
        let step_s = step_s(samples.iter().map(|it| it.time_s));
        let mut covered = 0;
        for (index, sample) in samples.iter().enumerate() {
            let next_s = samples.get(index + 1).map(|next| next.time_s);
            let end_s = next_s.filter(|it| it - sample.time_s <= SHORT_GAP_S.max(2 * step_s));
            let [start, end] = [sample.time_s, end_s.unwrap_or(sample.time_s + step_s)]
                .map(|time_s| times.partition_point(|it| *it < time_s));
            let rate = i128::from(sample.value.round() as u64);
            changes[start] += rate;
            changes[end] -= rate;
            covered += end - start;
        }
        if covered < times.len() {
            notes.about("counted as 0 while only other series have values", name.clone());
        }
    }
    let mut sum = 0_i128;
    let running = |(time_s, change): (u64, i128)| {
        sum += change;
        (time_s, u64::try_from(sum).unwrap_or(u64::MAX))
    };
    times.into_iter().zip(changes).map(running).collect()
}

/// Notes the longest time that a direction has no sample for, if that is more than its usual step.
fn note_gaps(sum: &[(u64, u64)], name: &str, [first_s, last_s]: [u64; 2], notes: &mut Notes) {
    let Some(&(start_s, _)) = sum.first() else { return };
    let times = sum.iter().map(|(time_s, _)| *time_s);
    let step_s = step_s(times.clone());
    if start_s > first_s {
        notes.about(&format!("counted as 0 before {}", summary::time(start_s)), name.to_owned());
    }
    let gaps = times.clone().zip(times.skip(1).chain([last_s])).map(|(from_s, to_s)| (to_s - from_s, from_s));
    if let Some((length_s, from_s)) = gaps.max().filter(|(length_s, _)| *length_s >= 2 * step_s) {
        let length = quantity::rough_duration(Duration::from_secs(length_s));
        let note = format!("a load lasts through gaps, the longest of {length} after {}", summary::time(from_s));
        notes.about(&note, name.to_owned());
    }
}
