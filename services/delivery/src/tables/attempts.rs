//! Bounds and spaces the attempts at one change of a table.
//!
//! Only one of the attempts that overlap can land, and the nodes of a delivery flush at the same moment. So the pauses grow
//! in steps of the time that an attempt takes, which is milliseconds in a folder and half a second in S3.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_table::iceberg::update::Commit;

use super::catalog::{Catalog, Committed};
use crate::halt::Halt;

const MAX_ATTEMPTS: u32 = 60;
/// The attempts without a known outcome after which the delivery shows that it waits.
const MAX_UNKNOWN_OUTCOMES: u32 = 3;
const MIN_PAUSE_STEP: Duration = Duration::from_millis(30);
const MAX_PAUSE_STEP: Duration = Duration::from_secs(1);

pub(super) struct Attempts {
    made: u32,
    unknown: u32,
    /// The start of the present attempt, before it has loaded the table.
    began: Instant,
}

impl Default for Attempts {
    fn default() -> Self {
        Self { made: 0, unknown: 0, began: Instant::now() }
    }
}

impl Attempts {
    /// Returns whether `commit` is known to have landed. If not, the caller loads the table and judges anew.
    pub(super) async fn make(&mut self, catalog: &Catalog, commit: &Commit) -> Result<bool, Halt> {
        self.made += 1;
        if self.made > MAX_ATTEMPTS {
            let cause = format!("the catalog has not accepted {MAX_ATTEMPTS} commits in a row");
            return Err(Halt::wait(cause, "raise --interval, or let other writers commit less often"));
        }
        match catalog.commit(commit).await {
            Ok(Committed::Yes) => return Ok(true),
            Ok(Committed::Conflict) => {}
            Err(halt) => {
                self.unknown += 1;
                if halt.is_final || self.unknown == MAX_UNKNOWN_OUTCOMES {
                    return Err(halt);
                }
            }
        }
        // The model has no clock: its seed decides which node goes on.
        if !cfg!(test) {
            sleep(longest_pause(self.made, self.began.elapsed()).mul_f64(fastrand::f64())).await;
        }
        self.began = Instant::now();
        Ok(false)
    }
}

fn longest_pause(failures: u32, attempt: Duration) -> Duration {
    attempt.clamp(MIN_PAUSE_STEP, MAX_PAUSE_STEP) * failures
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thirty_nodes_that_catch_up_seldom_give_up_a_commit() {
        let (attempt, mut random) = (Duration::from_millis(400), fastrand::Rng::with_seed(1));
        let (mut nodes, mut head_moved) = ([(Duration::ZERO, 0); 30], Duration::ZERO);
        let (mut landed, mut given_up) = (0, 0);
        for _ in 0..10_000 {
            let (start, failures) = nodes.iter_mut().min().unwrap();
            let (end, wins) = (*start + attempt, *start >= head_moved);
            if wins {
                (head_moved, landed) = (end, landed + 1);
            }
            *failures = if wins { 0 } else { (*failures + 1) % MAX_ATTEMPTS };
            given_up += u32::from(!wins && *failures == 0);
            let pause = if *failures == 0 { Duration::from_secs(2) } else { longest_pause(*failures, attempt) };
            *start = end + pause.mul_f64(random.f64());
        }
        assert!(landed > 1000 && given_up <= 2, "{landed} have landed, and {given_up} were given up");
    }
}
