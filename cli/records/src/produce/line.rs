//! Makes a record of a line. A pure function: a line is bytes, in any encoding.

use bytes::Bytes;
use regex::bytes::Regex;
use weir_client::NewRecord;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::records::Header;

use super::encoder::Misfit;
use super::import::Import;
use super::lines::MAX_LINE_BYTES;
use crate::error::Failure;

/// Why a line is no record.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum InputError {
    /// A line without a separator.
    #[error("line {line} has no {separator:?} between {parts}; the lines before it were written")]
    NoSeparator {
        /// The line, counted from one.
        line: u64,
        /// The separator.
        separator: String,
        /// The parts that it separates.
        parts: &'static str,
    },
    /// A header that is named by the text for null.
    #[error("line {0} has a header whose name is the null marker; the lines before it were written")]
    NullName(u64),
    /// A line, counted from one, that its schema does not allow.
    #[error("line {0}: {1}; the lines before it were written")]
    Misfit(u64, Misfit),
    /// A line, counted from one, that `--records` cannot take.
    #[error("line {0}: {1}; the lines before it were written")]
    NoRecord(u64, String),
    /// Text whose line feeds take two bytes.
    #[error(
        "the input is in UTF-16: convert it with `iconv -f UTF-16 -t UTF-8`; `weir produce --exact` takes any bytes"
    )]
    Utf16,
    /// A line that is too long.
    #[error("a line is longer than {MAX_LINE_BYTES} bytes; --value-file writes a whole file as one record")]
    TooLong,
}

impl Failure for InputError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Misfit(_, misfit) => misfit.hint(),
            Self::NoRecord(..) => {
                Some(r#"--records takes one object a line, such as {"key":"a","value":"b"}"#.to_owned())
            }
            _ => None,
        }
    }
}

/// The ways to read a line that only `kafka-console-producer` has (Kafka: `LineMessageReader`).
#[derive(Clone, Debug, Default)]
pub struct ConsoleLine {
    /// The separators of the headers that begin each line, if they do.
    pub headers: Option<HeaderSeparators>,
    /// Text that stands for null.
    pub null: Option<String>,
    /// Whether a part may be missing with its separator.
    pub ignores_errors: bool,
}

/// The separators in `a:1,b:2<TAB>value`.
#[derive(Clone, Debug)]
pub struct HeaderSeparators {
    /// After the last header.
    pub end: String,
    /// Between two headers.
    pub between: Regex,
    /// Between the name of a header and its value.
    pub name: String,
}

/// How a line is read.
#[derive(Debug, Default)]
pub(super) struct LineFormat {
    /// The key of every record.
    pub(super) key: Option<Bytes>,
    /// The separator of a line's key and value.
    pub(super) key_separator: Option<String>,
    /// The headers of every record.
    pub(super) headers: Vec<Header>,
    /// The partition of every record.
    pub(super) partition: Option<PartitionIndex>,
    /// The timestamp of every record.
    pub(super) timestamp: Option<i64>,
    /// The way to read lines that are whole records, if they are.
    pub(super) import: Option<Import>,
    /// Further parts of each line.
    pub(super) console: ConsoleLine,
}

impl LineFormat {
    /// The record of line `number` (from 1).
    pub(super) fn record(&self, line: Bytes, number: u64) -> Result<NewRecord, InputError> {
        let cut = |text: &Bytes, separator: &str, parts| match split(text, separator) {
            None if self.console.ignores_errors => Ok(None),
            None => Err(InputError::NoSeparator { line: number, separator: separator.to_owned(), parts }),
            found => Ok(found),
        };
        let mut record = self.record_of(None);
        if let Some(import) = &self.import {
            return import.record(&line, record).map_err(|reason| InputError::NoRecord(number, reason));
        }
        let mut rest = line;
        if let Some(separators) = &self.console.headers
            && let Some((headers, after)) = cut(&rest, &separators.end, "headers and value")?
        {
            for header in pieces(self.unless_null(headers).unwrap_or_default(), &separators.between) {
                record.headers.push(match cut(&header, &separators.name, "the name and the value of a header")? {
                    Some((name, _)) if self.unless_null(name.clone()).is_none() => {
                        return Err(InputError::NullName(number));
                    }
                    Some((name, value)) => (name, self.unless_null(value)),
                    None => (header, None),
                });
            }
            rest = after;
        }
        if let Some(separator) = &self.key_separator
            && let Some((key, value)) = cut(&rest, separator, "key and value")?
        {
            record.key = self.unless_null(key);
            rest = value;
        }
        record.value = self.unless_null(rest);
        Ok(record)
    }

    /// Whether a line is blank where a record needs a separator. Editors leave such lines, above all at the end.
    pub(super) fn is_gap(&self, line: &Bytes) -> bool {
        line.trim_ascii().is_empty() && self.record(line.clone(), 0).is_err()
    }

    fn unless_null(&self, text: Bytes) -> Option<Bytes> {
        Some(text).filter(|text| self.console.null.as_ref().is_none_or(|null| text != null.as_bytes()))
    }

    /// The record with this value.
    pub(super) fn record_of(&self, value: Option<Bytes>) -> NewRecord {
        NewRecord {
            partition: self.partition,
            timestamp: self.timestamp,
            key: self.key.clone(),
            value,
            headers: self.headers.clone(),
        }
    }
}

/// The text before the first `separator`, and the text after it.
fn split(text: &Bytes, separator: &str) -> Option<(Bytes, Bytes)> {
    let wanted = separator.as_bytes();
    let at = text.windows(wanted.len()).position(|window| window == wanted)?;
    Some((text.slice(..at), text.slice(at + wanted.len()..)))
}

/// The pieces of `text` between separators, without empty ones at the end.
fn pieces(text: Bytes, separator: &Regex) -> Vec<Bytes> {
    let mut pieces: Vec<_> = separator.split(&text).map(|piece| text.slice_ref(piece)).collect();
    while pieces.pop_if(|piece| piece.is_empty()).is_some() {}
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split_line(separator: &str, line: &'static [u8]) -> Result<(Bytes, Bytes), InputError> {
        let format = LineFormat { key_separator: Some(separator.to_owned()), ..LineFormat::default() };
        format.record(Bytes::from_static(line), 7).map(|record| (record.key.unwrap(), record.value.unwrap()))
    }

    #[test]
    fn a_line_is_split_at_its_first_separator() {
        let pair = |key: &'static [u8], value: &'static [u8]| Ok((Bytes::from_static(key), Bytes::from_static(value)));
        assert_eq!(split_line(":", b"k:v:w"), pair(b"k", b"v:w"));
        assert_eq!(split_line("=>", b"\xff=>"), pair(b"\xff", b""));
        assert_eq!(split_line(":", b":v"), pair(b"", b"v"));
    }

    #[test]
    fn a_line_without_its_separator_is_named() {
        let error = split_line(":", b"no key").unwrap_err();
        assert!(error.to_string().starts_with("line 7 has no \":\""), "{error}");
    }

    #[test]
    fn a_line_may_begin_with_headers_and_say_null() {
        let separators = |end: &str, between: &str, name: &str| HeaderSeparators {
            end: end.to_owned(),
            between: Regex::new(between).unwrap(),
            name: name.to_owned(),
        };
        let headers = Some(separators("\t", ",", ":"));
        let console = ConsoleLine { headers, null: Some("NULL".to_owned()), ..ConsoleLine::default() };
        let mut format = LineFormat { key_separator: Some("\t".to_owned()), console, ..LineFormat::default() };
        let record = |line: &'static [u8]| format.record(Bytes::from_static(line), 3);
        let bytes = Bytes::from_static;
        let full = record(b"a:1,b:NULL\tk\tNULL").unwrap();
        assert_eq!(full.headers, [(bytes(b"a"), Some(bytes(b"1"))), (bytes(b"b"), None)]);
        assert_eq!((full.key, full.value), (Some(bytes(b"k")), None));
        assert!(record(b"\tk\tv").unwrap().headers.is_empty() && record(b"NULL\tk\tv").unwrap().headers.is_empty());
        let missing = |line: &'static [u8]| record(line).unwrap_err().to_string();
        assert!(missing(b"v").contains("between headers and value"));
        assert!(missing(b"a\tk\tv").contains("between the name and the value of a header"));
        assert!(missing(b"NULL:1\tk\tv").contains("null marker"));
        assert!(missing(b"a:1\tv").contains("between key and value"));

        format.console.ignores_errors = true;
        let record = |line: &'static [u8]| {
            let record = format.record(Bytes::from_static(line), 3).unwrap();
            (record.headers, record.key, record.value)
        };
        assert_eq!(record(b"v"), (vec![], None, Some(bytes(b"v"))));
        assert_eq!(record(b"a\tv"), (vec![(bytes(b"a"), None)], None, Some(bytes(b"v"))));
    }

    #[test]
    fn a_blank_line_is_a_gap_only_where_it_is_no_record() {
        let is_gap = |separator: Option<&str>, line: &'static str| {
            LineFormat { key_separator: separator.map(str::to_owned), ..LineFormat::default() }.is_gap(&line.into())
        };
        assert!(is_gap(Some(":"), "") && is_gap(Some(":"), " \t"));
        assert!(!is_gap(None, "") && !is_gap(Some("\t"), "\t") && !is_gap(Some(":"), "v"));
    }

    #[test]
    fn a_line_without_separators_is_a_value_with_the_common_parts() {
        let format = LineFormat { key: Some(Bytes::from_static(b"k")), timestamp: Some(1), ..LineFormat::default() };
        let record = format.record(Bytes::from_static(b""), 1).unwrap();
        assert_eq!(
            (record.key.as_deref(), record.value.as_deref(), record.timestamp),
            (Some(&b"k"[..]), Some(&b""[..]), Some(1))
        );
    }
}
