//! Decides for each column whether it has produced bytes, has consumed bytes, or is left out.
//!
//! The options decide first, then the heading, then the name of one of several files, and last the position.

use std::path::Path;

use weir_admin::finding::some;

use super::fault::Fault;
use super::heading::Heading;
use super::series::Series;
use super::summary::Notes;
use super::table::{Column, Table};
use super::{Source, number};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    In,
    Out,
}

impl Direction {
    pub(super) const BOTH: [Self; 2] = [Self::In, Self::Out];

    fn patterns(self, source: &Source) -> &[String] {
        match self {
            Self::In => &source.produced,
            Self::Out => &source.consumed,
        }
    }
}

/// A column, and what is known of its direction.
struct Choice<'a> {
    column: &'a Column,
    heading: Heading<'a>,
    direction: Option<Direction>,
    /// Whether the column may have bytes, although neither an option nor its heading says so.
    is_unknown: bool,
}

impl<'a> Choice<'a> {
    fn new(source: &Source, path: &Path, column: &'a Column) -> Self {
        let heading = Heading::new(&column.heading);
        let is_chosen = |side: &Direction| side.patterns(source).iter().any(|it| selects(it, &column.name(), path));
        // With `--in '*' --out sent`, the column `sent` is out.
        let chosen = Direction::BOTH.into_iter().rfind(is_chosen);
        let may_be_load = !heading.is_other_measure();
        let direction = chosen.or(heading.direction().filter(|it| may_be_load && it.patterns(source).is_empty()));
        let is_unknown = direction.is_none() && may_be_load && column.cells.iter().any(number::is_number);
        Self { column, heading, direction, is_unknown }
    }
}

/// The direction of each column of a file's tables; `None` for one that is left out.
pub(super) fn of_columns(
    source: &Source,
    path: &Path,
    tables: &[Table],
    notes: &mut Notes,
) -> Result<Vec<Option<Direction>>, Fault> {
    let columns = tables.iter().flat_map(|table| &table.columns);
    let mut choices: Vec<Choice<'_>> = columns.map(|column| Choice::new(source, path, column)).collect();
    let names: Vec<String> = choices.iter().map(|it| it.column.name()).collect();
    let has_options = !source.produced.is_empty() || !source.consumed.is_empty();
    let is_complete = Direction::BOTH.into_iter().all(|side| choices.iter().any(|it| it.direction == Some(side)));
    if !has_options && !is_complete && !choices.is_empty() {
        let open = choices.iter_mut().filter(|it| it.is_unknown || it.direction.is_some()).collect();
        settle(open, path, source.traces.len() > 1, notes).ok_or_else(|| Fault::Directions(some(&names)))?;
    }
    for direction in Direction::BOTH.into_iter().filter(|it| it.patterns(source).is_empty()) {
        let mut added = choices.iter().filter(|it| it.direction == Some(direction));
        if let Some(first) = added.next()
            && let Some(other) = added.find(|it| !it.heading.is_sibling(&first.heading))
        {
            return Err(Fault::Overlap(first.column.name(), other.column.name()));
        }
    }
    for choice in choices.iter().filter(|it| it.direction.is_none()) {
        notes.about("left out, as neither in nor out (--in, --out)", choice.column.name());
    }
    Ok(choices.iter().map(|it| it.direction).collect())
}

/// Gives the unknown columns a direction by their position or their file; `None` if neither says it.
fn settle(mut choices: Vec<&mut Choice<'_>>, path: &Path, has_other_files: bool, notes: &mut Notes) -> Option<()> {
    if choices.iter().all(|it| !it.is_unknown) {
        return choices.first().map(|_| ());
    }
    let is_pair = choices.len() == 2 && !choices.iter().any(|it| it.is_unknown && it.heading.is_one_of_many());
    if is_pair || (choices.len() == 1 && !has_other_files) {
        for (choice, direction) in choices.into_iter().zip(Direction::BOTH) {
            if *choice.direction.get_or_insert(direction) != direction {
                return None;
            }
            if choice.is_unknown && !choice.column.heading.is_empty() {
                notes.about("taken as in or out by position (--in, --out)", choice.column.name());
            }
        }
    } else {
        // The name of a single file, such as `output.json`, says nothing.
        let is_named = has_other_files && choices.iter().all(|it| it.is_unknown);
        let direction = Heading::new(&path.file_stem()?.to_string_lossy()).direction().filter(|_| is_named)?;
        choices.iter_mut().for_each(|it| it.direction = Some(direction));
        notes.about("taken as in or out by the name of the file (--in, --out)", path.display().to_string());
    }
    Some(())
}

/// Refuses a pattern that has chosen no series in any file.
pub(super) fn check_patterns(source: &Source, series: &[Series]) -> Result<(), Fault> {
    for (direction, option) in Direction::BOTH.into_iter().zip(["--in", "--out"]) {
        let is_used = |pattern: &&String| {
            series.iter().any(|it| it.direction == direction && selects(pattern, &it.name, &it.path))
        };
        if let Some(pattern) = direction.patterns(source).iter().find(|pattern| !is_used(pattern)) {
            return Err(Fault::Unmatched { option, pattern: pattern.clone() });
        }
    }
    Ok(())
}

fn selects(pattern: &str, name: &str, path: &Path) -> bool {
    Path::new(pattern) == path || matches(&pattern.to_lowercase(), &name.to_lowercase())
}

/// Whether the whole text fits a pattern in which `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let (first, last) = (parts.next().unwrap_or_default(), parts.next_back());
    let rest = text.strip_prefix(first).and_then(|rest| parts.try_fold(rest, |rest, it| Some(rest.split_once(it)?.1)));
    rest.is_some_and(|rest| last.map_or(rest.is_empty(), |last| rest.ends_with(last)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_fits_the_whole_text() {
        for pattern in ["broker 1", "*", "b*", "*1", "b*k*1", "**"] {
            assert!(matches(pattern, "broker 1"), "{pattern}");
        }
        for pattern in ["", "broker", "*2", "r*", "broker 1*1"] {
            assert!(!matches(pattern, "broker 1"), "{pattern}");
        }
    }
}
