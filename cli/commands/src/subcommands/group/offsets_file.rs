//! Offsets in a file, one line of CSV for each partition: `topic,partition,offset`, as `kafka-consumer-groups.sh`
//! exports and reads them. Its exports of several groups have the group in front.
//!
//! People edit these files, so blanks around fields, a header, comments and empty rows are accepted. Every other line
//! counts, is reported, or is an error.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use csv::StringRecord;
use weir_client::CommittedOffsets;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::error::{CommandError, Failure};
use crate::input::text;
use crate::output::remark;

const COLUMNS: &str = "write topic,partition,offset or group,topic,partition,offset";
/// Most numbers of lines in one remark.
const MAX_TOLD_LINES: usize = 10;

/// Why a file gives no offsets.
#[derive(Debug, thiserror::Error)]
enum FileError {
    /// A line is something else.
    #[error("{} has no offset in line {}: {}", .path.display(), .fault.0, .fault.1)]
    Line { path: PathBuf, fault: Fault },
    /// No line is about the group.
    #[error("{} has no offsets for group {group}", .path.display())]
    NoOffsets { path: PathBuf, group: String },
}

impl Failure for FileError {}

/// The number of a line, and what is wrong with it.
type Fault = (u64, String);

/// The offsets in a file.
#[derive(Debug)]
pub(crate) struct OffsetsFile {
    path: PathBuf,
    rows: Vec<Row>,
}

#[derive(Debug)]
struct Row {
    line: u64,
    group: Option<String>,
    partition: TopicPartition,
    offset: i64,
}

impl Row {
    fn is_for(&self, group: &str) -> bool {
        self.group.as_ref().is_none_or(|name| name == group)
    }
}

impl OffsetsFile {
    /// Reads the file, which may be a pipe. Tells of lines that have no effect on `groups`.
    pub(crate) fn read(path: &Path, groups: &[&str]) -> Result<Self, CommandError> {
        let unreadable = |source| CommandError::File { path: path.to_owned(), source };
        let bytes = std::fs::read(path).map_err(unreadable)?;
        let text = text::utf8(&bytes).map_err(|error| unreadable(std::io::Error::other(error)))?;
        let rows = parse(text).map_err(|fault| FileError::Line { path: path.to_owned(), fault })?;
        for sentence in without_effect(&rows, groups) {
            remark(&format!("{}: {sentence}", path.display()));
        }
        Ok(Self { path: path.to_owned(), rows })
    }

    /// Refuses a line that names no group: where several groups are reset, it might be meant for any of them.
    pub(crate) fn check_groups_are_named(&self) -> Result<(), CommandError> {
        let Some(row) = self.rows.iter().find(|row| row.group.is_none()) else { return Ok(()) };
        let fault = (row.line, "write group,topic,partition,offset".to_owned());
        Err(FileError::Line { path: self.path.clone(), fault }.into())
    }

    /// The offsets for a group. Of two lines for one partition, the later counts.
    pub(crate) fn offsets_of(&self, group: &str) -> Result<CommittedOffsets, CommandError> {
        let rows = self.rows.iter().filter(|row| row.is_for(group));
        let offsets = rows.map(|row| (row.partition.clone(), row.offset)).into_map();
        if offsets.is_empty() {
            return Err(FileError::NoOffsets { path: self.path.clone(), group: group.to_owned() }.into());
        }
        Ok(offsets)
    }
}

/// Sentences about lines of other groups, and lines that a later one overrules.
fn without_effect(rows: &[Row], groups: &[&str]) -> Vec<String> {
    let (mut foreign, mut overruled, mut latest) = (Vec::new(), Vec::new(), BTreeMap::new());
    for row in rows {
        match groups.iter().find(|group| row.is_for(group)) {
            None => foreign.push(row.line),
            Some(group) => {
                let earlier = latest.insert((group, &row.partition), row);
                overruled.extend(earlier.filter(|earlier| earlier.offset != row.offset).map(|earlier| earlier.line));
            }
        }
    }
    let sentence = |(lines, why): (Vec<u64>, &str)| {
        let told: Vec<_> = lines.iter().take(MAX_TOLD_LINES).map(u64::to_string).collect();
        let more =
            if lines.len() > told.len() { format!(" and {} more", lines.len() - told.len()) } else { String::new() };
        let noun = if lines.len() == 1 { "line" } else { "lines" };
        (!lines.is_empty()).then(|| format!("skipped because {why}: {noun} {}{more}", told.join(", ")))
    };
    let reasons = [(foreign, "of another group id"), (overruled, "a later line has the same partition")];
    reasons.into_iter().filter_map(sentence).collect()
}

fn parse(text: &str) -> Result<Vec<Row>, Fault> {
    // Files that were concatenated have a byte order mark in the middle too.
    let text = text.replace('\u{feff}', "").replace("\r\n", "\n");
    let mut reader = csv::ReaderBuilder::new().has_headers(false).flexible(true).from_reader(text.as_bytes());
    let mut rows = Vec::new();
    let mut header = None;
    let mut record = StringRecord::new();
    loop {
        // The reader passes over empty lines before a record.
        let rest = text.get(reader.position().byte() as usize..).unwrap_or_default();
        let start = rest.trim_start_matches('\n');
        let line = reader.position().line() + (rest.len() - start.len()) as u64;
        if !reader.read_record(&mut record).map_err(|_| (line, COLUMNS.to_owned()))? {
            return Ok(rows);
        }
        let mut fields: Vec<&str> = record.iter().map(unquoted).collect();
        if start.starts_with('"') && record.len() > 3 {
            // In quotes, the blanks are part of a group's name.
            fields[0] = &record[0];
        }
        while fields.pop_if(|field| field.is_empty()).is_some() {}
        match (row(line, &fields, header.as_ref()), Header::of(&fields)) {
            (Ok(row), _) => rows.push(row),
            (Err(_), Some(found)) => header = Some(found),
            _ if fields.first().is_none_or(|first| first.starts_with('#')) => {}
            (Err(reason), None) => return Err((line, reason)),
        }
    }
}

/// A field without blanks at its ends, and without quotes that the reader has kept because of such a blank.
fn unquoted(field: &str) -> &str {
    let field = field.trim();
    field.strip_prefix('"').and_then(|inner| inner.strip_suffix('"')).unwrap_or(field)
}

/// The places of the columns.
#[derive(Clone, Copy, Debug)]
struct Header {
    group: Option<usize>,
    topic: usize,
    partition: usize,
    offset: usize,
    width: usize,
}

impl Header {
    fn of(fields: &[&str]) -> Option<Self> {
        let find = |name: &str| fields.iter().position(|field| field.eq_ignore_ascii_case(name));
        let offset = ["new-offset", "new_offset", "offset"].into_iter().find_map(find)?;
        Some(Self {
            group: find("group"),
            topic: find("topic")?,
            partition: find("partition")?,
            offset,
            width: fields.len(),
        })
    }
}

fn row(line: u64, fields: &[&str], header: Option<&Header>) -> Result<Row, String> {
    let field = |index: usize| fields.get(index).copied().unwrap_or_default();
    let (group, topic, partition, offset) = match (header, fields) {
        (Some(it), _) if fields.len() > it.width => return Err("it has more fields than the header".to_owned()),
        (Some(it), _) => (it.group.map(field), field(it.topic), field(it.partition), field(it.offset)),
        (None, [topic, partition, offset]) => (None, *topic, *partition, *offset),
        (None, [group, topic, partition, offset]) => (Some(*group), *topic, *partition, *offset),
        (None, _) => return Err(format!("its number of fields is {}; {COLUMNS}", fields.len())),
    };
    // A comment is refused here, because no name of a topic begins with `#`.
    if topic.is_empty() || topic.starts_with('#') || group == Some("") {
        return Err(COLUMNS.to_owned());
    }
    // Programs that hold every number as a float write `5.0`. `5.000` is not taken, because it may mean five thousand.
    let [partition, offset] = [partition, offset].map(|number| number.strip_suffix(".0").unwrap_or(number));
    let wrong = |name: &str, text: &str| format!("the {name} is {text:?}, not a number of digits alone; {COLUMNS}");
    let index =
        partition.parse().ok().filter(|&index: &i32| index >= 0).ok_or_else(|| wrong("partition", partition))?;
    let offset = offset.parse().ok().filter(|&offset: &i64| offset >= 0).ok_or_else(|| wrong("offset", offset))?;
    Ok(Row { line, group: group.map(str::to_owned), partition: TopicPartition::new(topic, index), offset })
}

/// The lines of a file. Names of topics need no quotes.
pub(crate) fn lines(offsets: &CommittedOffsets) -> String {
    let line = |(it, offset): (&TopicPartition, &i64)| format!("{},{},{offset}", it.topic, it.partition);
    offsets.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// The lines of a file for several groups.
pub(crate) fn lines_of(group: &str, offsets: &CommittedOffsets) -> String {
    let needs_quotes = group.contains([',', '"', '\n', '\r']) || group.trim() != group;
    let group = if needs_quotes { format!("\"{}\"", group.replace('"', "\"\"")) } else { group.to_owned() };
    lines(offsets).lines().map(|line| format!("{group},{line}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: impl AsRef<str>) -> OffsetsFile {
        OffsetsFile { path: "f".into(), rows: parse(text.as_ref()).unwrap() }
    }

    fn offsets() -> CommittedOffsets {
        CommittedOffsets::from([(TopicPartition::new("a", 0), 7), (TopicPartition::new("b.c", 12), 0)])
    }

    #[test]
    fn what_is_written_is_read_and_so_are_exports_of_kafka() {
        assert_eq!(lines(&offsets()), "a,0,7\nb.c,12,0");
        assert_eq!(file(lines(&offsets())).offsets_of("g").unwrap(), offsets());
        let kafka = "\"my, \"\"group\"\"\",a,0,7\nother,a,0,9\n\"my, \"\"group\"\"\",\"b.c\",12,0\n";
        assert_eq!(file(kafka).offsets_of("my, \"group\"").unwrap(), offsets());
        assert!(file("").offsets_of("g").is_err());
        assert_eq!(lines_of("g", &offsets()), "g,a,0,7\ng,b.c,12,0");
        for group in ["my, \"group\"", " other", "a;b;c"] {
            let several = file(format!("\n{}\nother,a,0,9", lines_of(group, &offsets())));
            assert_eq!(several.offsets_of(group).unwrap(), offsets(), "{group}");
        }
    }

    #[test]
    fn blanks_comments_and_a_header_do_not_change_the_offsets() {
        let texts = [
            "a, 0, 7 \n b.c ,\t12,\u{a0}0\n",
            "\u{feff}a,0,7\r\n\r\nb.c,12,0\r\n \r\n,,\r\n",
            "a,0.0,7.0\rb.c,12,0\r",
            "g ,a,0,7\n g, \"b.c\", \"12\",0,,\n",
            "# before\n#a,1,1\na,0,7\nb.c,12,0",
            "Offset,Topic,Partition,Note\n7,a,0,first\n0,b.c,12",
            "GROUP,TOPIC,PARTITION,NEW-OFFSET\ng,a,0,7\ng,b.c,12,0",
        ];
        for text in texts {
            assert_eq!(file(text).offsets_of("g").unwrap(), offsets(), "{text}");
        }
    }

    #[test]
    fn the_line_at_fault_is_named() {
        let cases =
            [("Offsets\na,0,1", 1), ("a,0,1\r\n\r\n\r\na,1\n", 4), ("a,0,-1", 1), ("1,2,a,0,1", 1), ("a;0;1", 1)];
        for (text, line) in cases {
            assert_eq!(parse(text).unwrap_err().0, line, "{text}");
        }
        assert!(parse("a,x,2\n").unwrap_err().1.starts_with("the partition is \"x\""));
    }

    #[test]
    fn lines_without_effect_are_told() {
        let told = without_effect(&file("g,a,0,1\nG,a,1,1\na,0,2\nh,a,0,1\ng,a,0,2").rows, &["g"]);
        let expected = [
            "skipped because of another group id: lines 2, 4",
            "skipped because a later line has the same partition: line 1",
        ];
        assert_eq!(told, expected);
    }

    #[test]
    fn a_line_without_a_group_is_not_for_several() {
        let error = file("g,a,0,7\na,0,7").check_groups_are_named().unwrap_err();
        assert!(error.to_string().contains("line 2"), "{error}");
    }
}
