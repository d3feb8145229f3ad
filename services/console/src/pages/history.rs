//! The histories of all brokers, added up and drawn, for the pages of several sections.

use std::collections::BTreeMap;

use maud::{Markup, html};
use weir_private::history::{Coverage, History, HistoryQuestion, MAX_STEPS, Rates, STRIDES, Sample, Subject, add_up};
use weir_protocol::ids::BrokerId;

use crate::ui::{Chart, Unit, figures, parts};
use crate::visit::Visit;

/// The values of the parameter `period`, one for each resolution.
const PERIODS: [&str; STRIDES.len()] = ["short", "medium", "long"];

/// A section with the traffic of a topic.
pub(crate) async fn topic_charts(visit: &Visit, topic: &str) -> Markup {
    let past = Past::ask(visit, &question(visit, Subject::Topic(topic.to_owned()))).await;
    past.section(visit, "Traffic", past.traffic())
}

/// A section with the lag of a group or a queue.
pub(crate) async fn group_charts(visit: &Visit, group: &str) -> Markup {
    let past = Past::ask(visit, &question(visit, Subject::Group(group.to_owned()))).await;
    past.section(visit, "Lag over time", past.lag())
}

/// The present rates of all topics that have traffic.
pub(crate) async fn topic_rates(visit: &Visit) -> BTreeMap<String, Rates> {
    Past::ask(visit, &HistoryQuestion { max_topics: usize::MAX, ..HistoryQuestion::default() }).await.topics()
}

/// Asks for the period that the user has chosen.
pub(super) fn question(visit: &Visit, subject: Subject) -> HistoryQuestion {
    HistoryQuestion { subject: Some(subject), intervals: intervals(chosen_period(visit)), ..HistoryQuestion::default() }
}

fn chosen_period(visit: &Visit) -> usize {
    PERIODS.iter().position(|period| Some(*period) == visit.field("period")).unwrap_or(0)
}

fn intervals(period: usize) -> i64 {
    STRIDES[period] * MAX_STEPS as i64
}

/// The answers of brokers, and the sum of their series.
pub(super) struct Past {
    pub(super) answers: BTreeMap<BrokerId, History>,
    samples: Vec<Sample>,
}

impl Past {
    pub(super) async fn ask(visit: &Visit, question: &HistoryQuestion) -> Self {
        Self::new(visit.optional("history", visit.ask_all("history", question).await).unwrap_or_default())
    }

    pub(super) fn new(answers: BTreeMap<BrokerId, History>) -> Self {
        Self { samples: add_up(&Vec::from_iter(answers.values().map(|it| &*it.samples))), answers }
    }

    /// The sum of each broker's newest sample.
    pub(super) fn present(&self) -> Option<Sample> {
        let mut samples = self.answers.values().filter_map(|it| it.present);
        let mut sum = samples.next()?;
        samples.for_each(|sample| sum += sample);
        (sum.coverage == Coverage::Whole).then_some(sum)
    }

    pub(super) fn present_on(&self, broker: BrokerId) -> Option<Sample> {
        self.answers.get(&broker)?.present.filter(|it| it.coverage == Coverage::Whole)
    }

    pub(super) fn topics(&self) -> BTreeMap<String, Rates> {
        let mut topics = BTreeMap::<_, Rates>::new();
        for (name, rates) in self.answers.values().flat_map(|it| &it.topics) {
            *topics.entry(name.clone()).or_default() += *rates;
        }
        topics
    }

    /// `None` if no broker that has answered takes samples.
    pub(super) fn interval_ms(&self) -> Option<i64> {
        self.answers.values().map(|it| it.interval_ms).filter(|interval_ms| *interval_ms > 0).max()
    }

    pub(super) fn points(&self, figure: fn(&Sample) -> f64) -> impl Iterator<Item = (i64, f64)> {
        self.samples
            .iter()
            .map(move |it| (it.time_ms, if it.coverage == Coverage::Whole { figure(it) } else { f64::NAN }))
    }

    pub(super) fn traffic(&self) -> Markup {
        let bytes = Chart::new("Bytes", Unit::BytesPerSecond)
            .line("in", self.points(|it| it.rates.bytes_in))
            .line("out", self.points(|it| it.rates.bytes_out));
        let records = Chart::new("Records", Unit::PerSecond)
            .line("in", self.points(|it| it.rates.records_in))
            .line("out", self.points(|it| it.rates.records_out));
        html! { (bytes) (records) }
    }

    pub(super) fn lag(&self) -> Markup {
        html! {
            (Chart::new("Lag in records", Unit::Count).line("waiting", self.points(|it| it.lag.records)))
            (Chart::new("Lag in time", Unit::Seconds).line("oldest", self.points(|it| it.lag.seconds)))
        }
    }

    pub(super) fn resources(&self) -> Markup {
        html! {
            (Chart::new("On disks", Unit::Bytes).line("all replicas", self.points(|it| it.stored_bytes)))
            (Chart::new("Connections", Unit::Count).line("open", self.points(|it| it.connections)))
        }
    }

    /// Charts with the choice of their period, and the reasons for which they may be incomplete.
    pub(super) fn section(&self, visit: &Visit, title: &str, charts: Markup) -> Markup {
        if self.answers.is_empty() {
            return html! {};
        }
        let Some(interval_ms) = self.interval_ms() else {
            let next = "For charts and rates, start the brokers without console.history.interval.ms=0.";
            return parts::section(title, parts::empty("The history is switched off", next, ""));
        };
        let labels = Vec::from_iter((0..PERIODS.len()).map(|period| figures::span(intervals(period) * interval_ms)));
        let links = labels.iter().enumerate().map(|(period, label)| {
            (label.as_str(), visit.here().with("period", PERIODS[period]), period == chosen_period(visit))
        });
        let content = html! {
            div.charts { (charts) }
            @if self.samples.iter().any(|it| it.coverage == Coverage::Partial) {
                small { "The lines have gaps, because a broker keeps the past of only its largest topics and groups." }
            }
            @for (broker, history) in &self.answers { (self.caveat(*broker, history, interval_ms)) }
        };
        parts::section_with(title, parts::choices("Period", links), content)
    }

    fn caveat(&self, broker: BrokerId, history: &History, interval_ms: i64) -> Markup {
        // Series may begin a step or two apart, because brokers answer at different moments.
        let is_late = |first: &&Sample| self.samples.get(2).is_some_and(|early| early.time_ms < first.time_ms);
        html! {
            @if history.interval_ms != interval_ms {
                small { "Broker " (broker.get()) " has another console.history.interval.ms, so the sums may be wrong." }
            } @else if let Some(first) = history.samples.first().filter(is_late) {
                small { "Broker " (broker.get()) " counts from its start, " (figures::ago(first.time_ms)) "." }
            }
        }
    }
}
