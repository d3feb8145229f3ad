//! What the words of a heading say about its column: `in (MB/s)`, `BytesOutPerSec`, `produced_bytes_total{topic="a"}`.

use super::direction::Direction;
use super::unit::Unit;

const TIME: &str = "time timestamp timestamps date datetime epoch ts t zeit zeitstempel datum";
const PRODUCED: &str = "in bytesin bytesinpersec incoming inbound ingress input produce produced producer producers \
                        receive received rx write writes written ein eingang eingehend rein";
const CONSUMED: &str = "out bytesout bytesoutpersec outgoing outbound egress output consume consumed consumer consumers \
                        fetch fetched sent transmit transmitted tx read reads aus ausgang ausgehend raus";
/// Bytes that are no load of clients.
const OTHER_BYTES: &str = "replication replicationbytesin replicationbytesout reassignment rejected disk memory";
/// Figures that are not bytes, unless the heading has a unit of bytes too.
const OTHER_FIGURES: &str = "messages messagesin messagesinpersec msg msgs records requests packets errors connections \
                             partitions brokers lag latency ms cpu percent id";
/// Words for a figure that is computed from other series or samples.
const AGGREGATES: &str = "total sum all cluster average avg mean maximum max peak minimum min p";
/// The labels of Prometheus that may say what is measured. Others, such as a topic's name, say nothing.
const NAMING_LABELS: [&str; 3] = ["__name__", "name", "direction"];

pub(super) struct Heading<'a> {
    text: &'a str,
    /// The text without the labels that name no measure.
    pub(super) measure: String,
    /// The words of `measure`, in lower case.
    pub(super) words: Vec<String>,
}

impl<'a> Heading<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let name = text.split('{').next().unwrap_or_default();
        let naming = labels(text).filter(|(label, _)| NAMING_LABELS.contains(label)).map(|(_, value)| value);
        let measure = [name].into_iter().chain(naming).collect::<Vec<_>>().join(" ");
        Self { text, words: words(&measure), measure }
    }

    /// Whether the heading has one of the words, which spaces separate.
    pub(super) fn has(&self, words: &str) -> bool {
        self.among(words).next().is_some()
    }

    fn among(&self, words: &str) -> impl Iterator<Item = &str> {
        self.words.iter().map(String::as_str).filter(move |word| words.split(' ').any(|it| it == *word))
    }

    pub(super) fn is_time(&self) -> bool {
        self.has(TIME) && self.among(PRODUCED).all(|word| word == "in") && !self.has(CONSUMED)
    }

    pub(super) fn direction(&self) -> Option<Direction> {
        // As in `out in MB/s`.
        let after_in = self.measure.split_once(" in ").and_then(|(_, rest)| rest.split([' ', ')']).next());
        let is_preposition = after_in.and_then(Unit::parse).is_some() && self.among(PRODUCED).count() == 1;
        match (self.has(PRODUCED), self.has(CONSUMED)) {
            (true, false) => Some(Direction::In),
            (false, true) => Some(Direction::Out),
            (true, true) if is_preposition => Some(Direction::Out),
            _ => None,
        }
    }

    /// Whether the column measures something else than the bytes of clients.
    pub(super) fn is_other_measure(&self) -> bool {
        let has_bytes = self.has("bytes byte bytesin bytesout b kb mb gb");
        self.has(OTHER_BYTES) || (!has_bytes && (self.has(OTHER_FIGURES) || self.measure.contains('%')))
    }

    /// Whether the heading says that the values are per second.
    pub(super) fn is_rate(&self) -> bool {
        let text = self.measure.to_lowercase();
        self.has("rate irate s sec second bps kbps mbps gbps") || text.contains("persec") || text.contains("bps")
    }

    /// Whether the heading has the suffix of a counter in Prometheus.
    pub(super) fn is_counter(&self) -> bool {
        let has_suffix = |name: &str| name.ends_with("_total") || name.ends_with("_count");
        !self.has("rate irate increase") && self.measure.to_lowercase().split([' ', ')']).any(has_suffix)
    }

    /// Whether the heading is that of a series in Prometheus.
    pub(super) fn has_labels(&self) -> bool {
        self.text.contains('{')
    }

    /// Whether the heading may name one of several brokers or topics.
    pub(super) fn is_one_of_many(&self) -> bool {
        self.has_labels()
            || self.text.contains(|it: char| it.is_ascii_digit())
            || self.has("broker node host topic kafka")
    }

    /// Whether two columns seem to be parts of one load, such as two brokers. A total and a part are not, nor are an
    /// average and a maximum.
    pub(super) fn is_sibling(&self, other: &Self) -> bool {
        [AGGREGATES, PRODUCED, CONSUMED].into_iter().all(|words| self.among(words).eq(other.among(words)))
            && self.measure.split(' ').count() == other.measure.split(' ').count()
            && labels(self.text).map(|(label, _)| label).eq(labels(other.text).map(|(label, _)| label))
    }
}

fn labels(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let pairs = text.split(['{', '}']).nth(1).unwrap_or_default().split(',').filter_map(|pair| pair.split_once('='));
    pairs.map(|(label, value)| (label.trim(), value.trim_matches('"')))
}

/// Splits at all but letters, and where camel case begins a word.
fn words(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for letter in text.chars() {
        if previous.is_lowercase() && letter.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphabetic() { letter.to_ascii_lowercase() } else { ' ' });
        previous = letter;
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heading_says_the_direction() {
        for text in ["in", "In (MB/s)", "2 BytesInPerSec", "bytesin_total{topic=\"out\"}", "x{name=\"BytesInPerSec\"}"]
        {
            assert_eq!(Heading::new(text).direction(), Some(Direction::In), "{text}");
        }
        for text in ["bytes_out", "Consumed in MB/s", "out in MB", "weir_topic_consumed_bytes_total{}"] {
            assert_eq!(Heading::new(text).direction(), Some(Direction::Out), "{text}");
        }
        for text in ["", "broker-1", "minute", "in + out", "Bytes in/out", "Bytes in and out", "{topic=\"orders-in\"}"]
        {
            assert_eq!(Heading::new(text).direction(), None, "{text}");
        }
    }
}
