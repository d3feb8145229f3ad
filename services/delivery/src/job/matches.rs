//! Counts the records that each mask and filter has checked and matched, and those with the schema id of another topic.
//!
//! A count has the hash of its option as its name. So it starts at zero when that option changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_table::entry::Part;
use weir_table::iceberg::Term;
use weir_table::mask::{MAX_PATHS, Mask, Matches};
use weir_table::rows::Fit;

use super::NamedCounts;
use crate::api::{MatchCount, Matching};
use crate::position::Positions;
use crate::settings::Options;

const MATCHED: &str = "matched";
const CHECKED: &str = "checked";
const COLUMN: &str = "column";
const PARTITION_BY: &str = "partition-by";
/// The group whose names are the table's own partitions, in words.
const OWN_PARTITIONS: &str = "own-partitions";
const NAME_DIGITS: usize = 16;

/// A fact about a record, besides the match of a mask's path.
#[derive(Clone, Copy)]
pub(crate) enum Event {
    MasksChecked,
    FiltersChecked,
    /// This part names a schema that does not belong to the topic.
    Undecoded(Part),
    /// The pattern with this index has matched.
    FilterMatched(usize),
}

impl Event {
    /// Its index in [`Matches`], above those of the paths.
    pub(crate) fn index(self) -> usize {
        MAX_PATHS
            + match self {
                Self::MasksChecked => 0,
                Self::FiltersChecked => 1,
                Self::Undecoded(part) => 2 + part as usize,
                Self::FilterMatched(index) => 4 + index,
            }
    }
}

/// The matches of a job that its positions have not passed yet.
pub(crate) struct PendingMatches {
    partitions: BTreeMap<i32, Arc<Matches>>,
    /// The group and the name of each count, with the index that adds to it.
    counts: Vec<(&'static str, String, usize)>,
}

impl PendingMatches {
    pub(super) fn new(options: &Options, partitions: impl IntoIterator<Item = i32>) -> Self {
        let mut counts = Vec::new();
        for Counted { name, matched, checked, .. } in counted(options) {
            counts.extend([(MATCHED, name.clone(), matched), (CHECKED, name, checked.index())]);
        }
        counts
            .extend([Part::Key, Part::Value].map(|it| (MATCHED, undecoded(options, it), Event::Undecoded(it).index())));
        Self { partitions: partitions.into_iter().map(|partition| (partition, Arc::default())).collect(), counts }
    }

    pub(crate) fn of(&self, partition: i32) -> Option<&Arc<Matches>> {
        self.partitions.get(&partition)
    }

    /// Removes the matches of the records before `positions`, and returns their counts.
    pub(crate) fn take_before(&self, positions: &Positions) -> NamedCounts {
        let mut news = NamedCounts::default();
        for (partition, position) in positions {
            let taken = self.of(*partition).map(|matches| matches.take_before(position.offset)).unwrap_or_default();
            for (group, name, index) in &self.counts {
                taken.get(index).into_iter().for_each(|count| news.add(group, name, *count));
            }
        }
        news
    }
}

/// The news of one commit for each `--column`: whether its records had any field, and whether they had that one.
pub(super) fn of_columns(options: &Options, fits: &BTreeMap<String, Fit>) -> NamedCounts {
    let mut news = NamedCounts::default();
    for declaration in options.all(COLUMN).iter().filter(|_| !fits.is_empty()) {
        let is_matched = declaration.rsplit_once('=').is_some_and(|(path, _)| fits.contains_key(path));
        news.add(if is_matched { MATCHED } else { CHECKED }, &name(COLUMN, declaration), 1);
    }
    news
}

/// The news of a table: whether it has each column of `--partition-by`, and the partitions that it has instead.
pub(crate) fn of_partitions(columns: &[(&str, bool)], own: Option<&str>) -> NamedCounts {
    let mut news = NamedCounts::default();
    for (path, is_found) in columns {
        news.add(if *is_found { MATCHED } else { CHECKED }, &name(PARTITION_BY, path), 1);
    }
    if let Some(own) = own {
        news.add(OWN_PARTITIONS, own, 1);
    }
    news
}

fn partition_columns(options: &Options) -> impl Iterator<Item = String> {
    let terms = options.get(PARTITION_BY).and_then(|text| Term::parse_all(text).ok());
    terms.into_iter().flatten().map(|term| term.path)
}

/// The counts for the present options of a delivery.
pub(crate) fn matching(options: &Options, counts: &NamedCounts) -> Matching {
    let count = |group, name: &str| counts.group(group).get(name).copied().unwrap_or(0);
    let matches = counted(options).into_iter().map(|Counted { option, value, name, .. }| MatchCount {
        option: option.to_owned(),
        value: value.to_owned(),
        matched: count(MATCHED, &name),
        checked: count(CHECKED, &name),
    });
    let is_idle = |option, it: &str| count(MATCHED, &name(option, it)) == 0 && count(CHECKED, &name(option, it)) > 0;
    Matching {
        matches: matches.collect(),
        unmatched_columns: options.all(COLUMN).iter().filter(|it| is_idle(COLUMN, it)).cloned().collect(),
        missing_partition_columns: partition_columns(options).filter(|it| is_idle(PARTITION_BY, it)).collect(),
        own_partitions: counts.group(OWN_PARTITIONS).keys().cloned().collect(),
        undecoded_keys: count(MATCHED, &undecoded(options, Part::Key)),
        undecoded_values: count(MATCHED, &undecoded(options, Part::Value)),
    }
}

pub(super) fn forget_former_options(counts: &mut NamedCounts, options: &Options) {
    let mut names: BTreeSet<_> = counted(options).into_iter().map(|it| it.name).collect();
    names.extend([Part::Key, Part::Value].map(|part| undecoded(options, part)));
    names.extend(options.all(COLUMN).iter().map(|declaration| name(COLUMN, declaration)));
    names.extend(partition_columns(options).map(|path| name(PARTITION_BY, &path)));
    for group in [MATCHED, CHECKED] {
        counts.retain(group, |name| names.contains(name));
    }
}

/// One mask or filter.
struct Counted<'a> {
    option: &'static str,
    value: &'a str,
    name: String,
    matched: usize,
    checked: Event,
}

/// The masks and filters, without repetitions.
fn counted(options: &Options) -> Vec<Counted<'_>> {
    let masks = options.masks().enumerate().map(|(index, (option, path))| (option, path, index, Event::MasksChecked));
    let filters = options.all("filter").iter().enumerate();
    let filters =
        filters.map(|(index, it)| ("filter", &**it, Event::FilterMatched(index).index(), Event::FiltersChecked));
    let mut seen = BTreeSet::new();
    let distinct = masks.chain(filters).filter(|&(option, value, ..)| seen.insert((option, value)));
    distinct
        .map(|(option, value, matched, checked)| Counted { option, value, name: name(option, value), matched, checked })
        .collect()
}

fn undecoded(options: &Options, part: Part) -> String {
    let format = format!("{part}-format");
    name(&format, &[options.all(&format), options.all("schema-subject")].concat().join(" "))
}

fn name(option: &str, value: &str) -> String {
    String::from_utf8_lossy(&Mask::default().hash(format!("{option} {value}").as_bytes())[..NAME_DIGITS]).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::position::Position;

    fn omitting(paths: &[&str]) -> Options {
        Options([("omit".to_owned(), paths.iter().map(|&path| path.to_owned()).collect())].into())
    }

    #[test]
    fn a_count_follows_its_mask_through_a_change_of_the_list() {
        let pending = PendingMatches::new(&omitting(&["a", "b", "b"]), [0]);
        (0..5).for_each(|offset| pending.of(0).unwrap().note(offset, &[1, 2, Event::MasksChecked.index()]));
        let mut counts = pending.take_before(&[(0, Position { offset: 3, epoch: None })].into());
        forget_former_options(&mut counts, &omitting(&["b", "c"]));
        let shown = matching(&omitting(&["b", "c", "a"]), &counts).matches;
        assert!(shown.iter().map(|it| (it.matched, it.checked)).eq([(3, 3), (0, 0), (0, 0)]));
    }
}
