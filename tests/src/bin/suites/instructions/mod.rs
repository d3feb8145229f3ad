//! The instructions that a broker executes for one produce, one fetch and one heartbeat, against the recorded numbers.
//!
//! `suites instructions` fails if a count has grown by more than 5 %; `suites instructions record` records the counts.
//! Unlike a time, a count does not depend on the machine's speed or load. It does depend on the architecture, the
//! compiler and its flags, so the numbers hold for the release binary on the platform that their file names.

mod callgrind;
mod recorded;
mod requests;

use std::env;
use std::path::Path;
use std::process::ExitCode;

use tempfile::TempDir;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_tests::weir::WeirOptions;

use callgrind::Callgrind;
use recorded::Counts;
use requests::{Client, REQUESTS};

/// How far a count may exceed the recorded one.
const MAX_GROWTH_PERCENT: f64 = 5.0;
/// The cheapest of these rounds counts: timers and first uses only ever add instructions.
const ROUNDS: usize = 5;
const REQUESTS_PER_ROUND: u64 = 200;
const HOW_TO_RECORD: &str = "`tests/run instructions:record` records the new numbers";

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    let is_recording = match arguments.next().as_deref() {
        None => false,
        Some("record") => true,
        Some(_) => return Err("usage: suites instructions [record]".into()),
    };
    if !callgrind::is_installed() {
        println!("instructions: valgrind is missing: install it, on Debian and Ubuntu with `apt-get install valgrind`");
        return Ok(ExitCode::from(crate::CANNOT_RUN));
    }
    let counted = count(TempDir::new()?.path())?;
    if is_recording {
        counted.record()?;
    }
    let recorded = Counts::recorded()?;
    if recorded.platform != counted.platform {
        print!("{counted}");
        println!("instructions: the recorded numbers are for {}; {HOW_TO_RECORD}", recorded.platform);
        return Ok(ExitCode::from(crate::CANNOT_RUN));
    }
    Ok(compare(&counted, &recorded)?.finish())
}

fn count(dir: &Path) -> Result<Counts, AnyError> {
    let options = WeirOptions::new(dir)?.with_setting("offsets.topic.num.partitions=1");
    // A flush would add the spinning of two threads that wake each other, which depends on the machine.
    let options = options.with_setting("log.flush.unreplicated.enable=false");
    let mut broker = Callgrind::start(options)?;
    let mut client = Client::connect(&broker.bootstrap())?;
    let mut counts = Counts::of_this_platform()?;
    for (name, send) in REQUESTS {
        let mut least = u64::MAX;
        for _ in 0..ROUNDS {
            // Keeps the member's session alive, however slow the machine is.
            client.heartbeat()?;
            least = least.min(broker.count(|| (0..REQUESTS_PER_ROUND).try_for_each(|_| send(&mut client)))?);
        }
        counts.by_name.insert(name.to_owned(), least / REQUESTS_PER_ROUND);
    }
    Ok(counts)
}

fn compare(counted: &Counts, recorded: &Counts) -> Result<Verdict, AnyError> {
    let mut verdict = Verdict::new("instructions");
    for (name, &count) in &counted.by_name {
        let before = *recorded.by_name.get(name).ok_or(format!("{name} has no number; {HOW_TO_RECORD}"))?;
        let growth = growth_percent(before, count);
        println!("instructions: {name} counts {count}, {growth:+.1} % against the recorded {before}");
        let rule = format!("{name} counts at most {MAX_GROWTH_PERCENT} % more than recorded");
        verdict.holds(&rule, growth <= MAX_GROWTH_PERCENT, || format!("if the growth is intended, {HOW_TO_RECORD}"));
        if growth < -MAX_GROWTH_PERCENT {
            println!("instructions: to keep this gain, {HOW_TO_RECORD}");
        }
    }
    Ok(verdict)
}

fn growth_percent(before: u64, now: u64) -> f64 {
    (now as f64 - before as f64) * 100.0 / before as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(count: u64) -> bool {
        let counts = |count| format!("platform any\nfetch {count}").parse::<Counts>().unwrap();
        !compare(&counts(count), &counts(1000)).unwrap().is_broken()
    }

    #[test]
    fn a_count_may_shrink_and_may_grow_by_five_percent() {
        assert_eq!([500, 1000, 1050, 1051].map(is_accepted), [true, true, true, false]);
    }
}
