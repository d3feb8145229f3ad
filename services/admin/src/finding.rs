//! The outcome of a check, and how its parts are put into words.

use std::collections::BTreeSet;
use std::fmt::Display;

pub use weir_private::troubles::Severity;
use weir_protocol::ids::BrokerId;

/// Most names in a line; JSON has them all.
const NAMES: usize = 4;

/// The outcome of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing was found.
    Well,
    /// There is something to know.
    Found(Finding),
    /// The cluster gives no answer to the question, and why.
    Unanswered(String),
}

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// Whether it needs action.
    pub severity: Severity,
    /// The problem in words, without names.
    pub what: String,
    /// The brokers, partitions, topics, directories or groups that are concerned.
    pub objects: Vec<String>,
    /// The consequence for reads and writes.
    pub effect: String,
    /// The next step for the operator.
    pub next: String,
}

impl Finding {
    /// The problem with the first names of its objects.
    pub fn headline(&self) -> String {
        if self.objects.is_empty() { self.what.clone() } else { format!("{}: {}", self.what, some(&self.objects)) }
    }
}

/// `1 partition`, `2 partitions`.
pub fn counted(count: usize, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{plural}")
}

/// The first names, and how many more there are.
pub fn some(names: &[impl Display]) -> String {
    let mut text = listed(names.iter().take(NAMES));
    if names.len() > NAMES {
        text.push_str(&format!(" and {} more", names.len() - NAMES));
    }
    text
}

/// `broker 1`, `brokers 1, 2`.
pub fn named(brokers: &BTreeSet<BrokerId>) -> String {
    let plural = if brokers.len() == 1 { "" } else { "s" };
    format!("broker{plural} {}", listed(brokers))
}

/// All names, with commas between.
fn listed(names: impl IntoIterator<Item = impl Display>) -> String {
    names.into_iter().map(|name| name.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_of_names_is_cut_and_counted() {
        assert_eq!(some(&[1, 2, 3, 4]), "1, 2, 3, 4");
        assert_eq!(some(&[1, 2, 3, 4, 5, 6]), "1, 2, 3, 4 and 2 more");
        let brokers = |ids: &[i32]| named(&ids.iter().copied().map(BrokerId).collect());
        assert_eq!([brokers(&[1]), brokers(&[1, 2])], ["broker 1", "brokers 1, 2"]);
        assert_eq!([counted(1, "broker"), counted(0, "broker")], ["1 broker", "0 brokers"]);
    }
}
