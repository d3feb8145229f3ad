//! Counts of the rules that a suite found kept and broken, and the line that reports them to `tests/run`.

use std::process::ExitCode;

/// Violations that are shown of each rule.
const SHOWN: usize = 20;

/// Result of a suite so far.
#[derive(Debug)]
pub struct Verdict {
    suite: &'static str,
    passed: u32,
    failed: u32,
}

impl Verdict {
    /// The result of a suite that has checked nothing yet.
    pub fn new(suite: &'static str) -> Verdict {
        Verdict { suite, passed: 0, failed: 0 }
    }

    /// The suite's name.
    pub fn suite(&self) -> &'static str {
        self.suite
    }

    /// Counts a rule, and prints its violations if there are any.
    pub fn check(&mut self, rule: &str, broken: &[String]) {
        let suite = self.suite;
        if broken.is_empty() {
            self.passed += 1;
            return;
        }
        self.failed += 1;
        println!("{suite}: BROKEN {} times: {rule}", broken.len());
        broken.iter().take(SHOWN).for_each(|broken| println!("{suite}:   {broken}"));
    }

    /// Counts a rule, and prints the answer of `found` if the rule does not hold.
    pub fn holds(&mut self, rule: &str, holds: bool, found: impl FnOnce() -> String) {
        if holds {
            self.passed += 1;
        } else {
            self.failed += 1;
            println!("{}: BROKEN: {rule}: {}", self.suite, found());
        }
    }

    /// Whether a rule was broken.
    pub fn is_broken(&self) -> bool {
        self.failed > 0
    }

    /// The number of checks that have failed.
    pub fn failed(&self) -> u32 {
        self.failed
    }

    /// Prints the totals.
    pub fn finish(self) -> ExitCode {
        println!("{}: {} passed, {} failed", self.suite, self.passed, self.failed);
        if self.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}
