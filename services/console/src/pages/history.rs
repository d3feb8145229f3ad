//! The histories of all brokers, added up and drawn, for the pages of several sections.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};
use weir_admin::brokers;
use weir_private::history::{Coverage, History, HistoryQuestion, MAX_STEPS, Rates, STRIDES, Sample, Subject, add_up};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::partition_lines;
use crate::problem::Problem;
use crate::ui::{Chart, MAX_LINES, Unit, Zoom, figures, parts, zoom};
use crate::visit::Visit;

/// The values of the parameter `period`, one for each resolution.
const PERIODS: [&str; STRIDES.len()] = ["short", "medium", "long"];

/// The meaning of a chart's lines.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lines {
    Sum,
    Brokers,
    Partitions,
}

/// Each with its value of the parameter `lines`, and its label.
const LINES: [(Lines, &str, &str); 3] = [
    (Lines::Sum, "sum", "Sum"),
    (Lines::Brokers, "brokers", "By broker"),
    (Lines::Partitions, "partitions", "By partition"),
];

/// A section with the traffic of a topic.
pub(crate) async fn topic_charts(visit: &Visit, topic: &str) -> Html {
    let mut past = Past::ask(visit, &question(visit, Subject::Topic(topic.to_owned()))).await;
    past.offered.push(Lines::Partitions);
    let charts = if past.lines() == Lines::Partitions {
        past.by_partition("Bytes in", Unit::BytesPerSecond)
    } else {
        past.traffic()
    };
    past.section(visit, "Traffic", charts)
}

/// A section with the lag of a group or a queue. One broker has all of it.
pub(crate) async fn group_charts(visit: &Visit, group: &str) -> Html {
    let of_group = question(visit, Subject::Group(group.to_owned()));
    // The samples of a group do not count the brokers in service. Those of topics do.
    let of_topics = question(visit, Subject::Topics);
    let (mut past, cluster) = tokio::join!(Past::ask(visit, &of_group), Past::ask(visit, &of_topics));
    past.offered = vec![Lines::Sum, Lines::Partitions];
    past.outages.extend(cluster.outages);
    let charts = if past.lines() == Lines::Partitions {
        past.by_partition("Lag in offsets", Unit::Count)
    } else if past.answers.values().any(|it| it.is_withheld) {
        parts::empty(
            "No sum is shown",
            "The group also reads topics that you may not describe. Choose “By partition”.",
            "",
        )
    } else {
        past.lag()
    };
    past.section(visit, "Lag over time", charts)
}

/// A section with the throughput and the lag of a delivery.
pub(crate) async fn delivery_charts(visit: &Visit, delivery: &str) -> Html {
    let question = HistoryQuestion {
        delivery: Some(delivery.to_owned()),
        intervals: intervals(chosen_period(visit)),
        ..HistoryQuestion::default()
    };
    let past = Past { offered: vec![Lines::Sum], ..Past::ask(visit, &question).await };
    let records: [(&str, Figure); 2] =
        [("delivered", |it| it.rates.records_out), ("dead letters", |it| it.dead_letters)];
    let lag: Figure = |it| it.lag.records;
    let charts = html! {
        (past.chart("Records", Unit::PerSecond, &records))
        (past.level_chart("Lag in offsets", Unit::Count, "lag", lag))
    };
    past.section(visit, "Over time", charts)
}

/// The present rates of all topics that have traffic.
pub(crate) async fn topic_rates(visit: &Visit) -> BTreeMap<String, Rates> {
    Past::ask(visit, &HistoryQuestion { max_topics: usize::MAX, ..HistoryQuestion::default() }).await.topics()
}

/// Asks for the period that the user has chosen.
pub(super) fn question(visit: &Visit, subject: Subject) -> HistoryQuestion {
    HistoryQuestion {
        subject: Some(subject),
        with_partitions: chosen_lines(visit) == Lines::Partitions,
        intervals: intervals(chosen_period(visit)),
        ..HistoryQuestion::default()
    }
}

fn chosen_lines(visit: &Visit) -> Lines {
    LINES.iter().find(|(_, value, _)| Some(*value) == visit.field("lines")).map_or(Lines::Sum, |(lines, ..)| *lines)
}

fn chosen_period(visit: &Visit) -> usize {
    PERIODS.iter().position(|period| Some(*period) == visit.field("period")).unwrap_or(0)
}

fn intervals(period: usize) -> i64 {
    STRIDES[period] * MAX_STEPS as i64
}

/// One figure of a sample.
type Figure = fn(&Sample) -> f64;

fn points(samples: &[Sample], figure: Figure) -> impl Iterator<Item = (i64, f64)> {
    samples.iter().map(move |it| (it.time_ms, if it.coverage == Coverage::Whole { figure(it) } else { f64::NAN }))
}

/// The answers of brokers, and the sum of their series.
pub(super) struct Past {
    pub(super) answers: BTreeMap<BrokerId, History>,
    samples: Vec<Sample>,
    zoom: Zoom,
    /// The times whose sums lack a broker that was in service then. It has restarted or left since, or does not answer.
    incomplete: BTreeSet<i64>,
    /// The times whose sums may lack any registered broker, even one that was down. They include `incomplete`.
    outages: BTreeSet<i64>,
    chosen: Lines,
    offered: Vec<Lines>,
}

impl Past {
    pub(super) async fn ask(visit: &Visit, question: &HistoryQuestion) -> Self {
        let asked = brokers::ask_all(visit.client(), question).await.map_err(Problem::from);
        let registered = asked.as_ref().map_or(0, |all| all.answers.len() + all.missing.len()) as f64;
        let answers = asked.and_then(|all| visit.note_missing("history", all));
        let past = Self::new(visit, visit.optional("history", answers).unwrap_or_default());
        let has_step =
            |history: &History, time_ms| history.samples.binary_search_by_key(&time_ms, |it| it.time_ms).is_ok();
        let parts = |time_ms| past.answers.values().filter(|it| has_step(it, time_ms)).count() as f64;
        let incomplete =
            past.samples.iter().filter(|sum| parts(sum.time_ms) < sum.brokers).map(|sum| sum.time_ms).into_set();
        let lacks_broker = |sum: &&Sample| {
            parts(sum.time_ms) < registered.max(sum.brokers) || (sum.brokers > 0.0 && sum.brokers < registered)
        };
        let outages = past.samples.iter().filter(lacks_broker).map(|sum| sum.time_ms).into_set();
        Self { incomplete, outages, ..past }
    }

    /// The past of these brokers alone.
    pub(super) fn new(visit: &Visit, answers: BTreeMap<BrokerId, History>) -> Self {
        Self {
            samples: add_up(&Vec::from_iter(answers.values().map(|it| &*it.samples))),
            zoom: Zoom::of(visit),
            incomplete: BTreeSet::new(),
            outages: BTreeSet::new(),
            chosen: chosen_lines(visit),
            offered: if answers.len() > 1 { vec![Lines::Sum, Lines::Brokers] } else { vec![Lines::Sum] },
            answers,
        }
    }

    fn lines(&self) -> Lines {
        if self.offered.contains(&self.chosen) { self.chosen } else { Lines::Sum }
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

    pub(super) fn points(&self, figure: Figure) -> impl Iterator<Item = (i64, f64)> {
        points(&self.samples, figure)
    }

    /// A chart of sums.
    fn chart(&self, title: &'static str, unit: Unit, lines: &[(&str, Figure)]) -> Chart {
        let chart = Chart::new(title, unit).zoomed(self.zoom).incomplete_at(self.incomplete.clone());
        lines.iter().fold(chart, |chart, (label, figure)| chart.line(label, self.points(*figure)))
    }

    /// A chart of a sum that is no rate. A broker that is down has no traffic, but its partitions keep their lag and their size.
    fn level_chart(&self, title: &'static str, unit: Unit, label: &str, figure: Figure) -> Chart {
        self.chart(title, unit, &[(label, figure)]).incomplete_at(self.outages.clone())
    }

    /// A chart with a line for each broker.
    fn chart_by_broker(&self, title: &'static str, unit: Unit, figure: Figure) -> Chart {
        self.answers.iter().fold(Chart::new(title, unit).zoomed(self.zoom), |chart, (broker, history)| {
            chart.line(&format!("broker {broker}"), points(&history.samples, figure))
        })
    }

    fn by_partition(&self, title: &'static str, unit: Unit) -> Html {
        partition_lines::draw(Chart::new(title, unit).zoomed(self.zoom), &self.answers)
    }

    pub(super) fn traffic(&self) -> Html {
        let bytes: [(&str, Figure); 2] = [("in", |it| it.rates.bytes_in), ("out", |it| it.rates.bytes_out)];
        let records: [(&str, Figure); 2] = [("in", |it| it.rates.records_in), ("out", |it| it.rates.records_out)];
        html! {
            @if self.lines() == Lines::Brokers {
                (self.chart_by_broker("Bytes in", Unit::BytesPerSecond, bytes[0].1))
                (self.chart_by_broker("Bytes out", Unit::BytesPerSecond, bytes[1].1))
            } @else {
                (self.chart("Bytes", Unit::BytesPerSecond, &bytes))
                (self.chart("Records", Unit::PerSecond, &records))
            }
        }
    }

    pub(super) fn lag(&self) -> Html {
        let records: Figure = |it| it.lag.records;
        let seconds: Figure = |it| it.lag.seconds;
        html! {
            (self.level_chart("Lag in offsets", Unit::Count, "lag", records))
            (self.level_chart("Lag in time", Unit::Seconds, "oldest", seconds))
        }
    }

    pub(super) fn resources(&self) -> Html {
        let chart = |title: &'static str, unit: Unit, label: &str, figure: Figure| {
            if self.lines() == Lines::Brokers {
                self.chart_by_broker(title, unit, figure)
            } else {
                self.level_chart(title, unit, label, figure)
            }
        };
        html! {
            (chart("On disks", Unit::Bytes, "all replicas", |it| it.stored_bytes))
            (chart("Connections", Unit::Count, "open", |it| it.connections))
        }
    }

    /// Charts with the choice of their period, and the reasons for which they may be incomplete.
    pub(super) fn section(&self, visit: &Visit, title: &str, charts: Html) -> Html {
        if self.answers.is_empty() {
            return html! {};
        }
        let Some(interval_ms) = self.interval_ms() else {
            let next = "For charts and rates, start the brokers without console.history.interval.ms=0.";
            return parts::section(title, parts::empty("The history is switched off", next, ""));
        };
        let labels = Vec::from_iter((0..PERIODS.len()).map(|period| figures::span(intervals(period) * interval_ms)));
        let links = labels.iter().enumerate().map(|(period, label)| {
            let link = visit.here().without(zoom::PARAMETER).with("period", PERIODS[period]);
            (label.as_str(), link, period == chosen_period(visit))
        });
        let lines = LINES.iter().filter(|(lines, ..)| self.offered.contains(lines));
        let lines =
            lines.map(|(lines, value, label)| (*label, visit.here().with("lines", value), *lines == self.lines()));
        let controls = html! {
            (self.zoom.control(visit))
            @if self.offered.len() > 1 { (parts::choices("Lines", lines)) }
            (parts::choices("Period", links))
        };
        let content = html! {
            div.charts { (charts) }
            small {
                "Each point stands for " (figures::span(STRIDES[chosen_period(visit)] * interval_ms))
                ", so shorter peaks may not show. A broker’s history begins when it starts."
                " Rates and lag leave out a partition while it has no leader."
                " Lag also leaves it out while the group’s offset exceeds its end."
            }
            @if self.samples.iter().any(|it| it.coverage == Coverage::Partial) {
                small { "The lines have gaps, because a broker keeps the past of only its largest topics, groups and deliveries." }
            }
            @if self.lines() == Lines::Partitions {
                small { "At most " (MAX_LINES) " partitions are drawn: those with the highest peaks." }
            } @else if self.outages.iter().any(|time_ms| self.zoom.contains(*time_ms)) {
                small { "A dashed line is a lower bound: its sum may lack a broker that was not in service, has restarted or has not answered." }
            }
            @for (broker, history) in &self.answers { (self.caveat(*broker, history, interval_ms)) }
        };
        parts::section_with(title, controls, content)
    }

    fn caveat(&self, broker: BrokerId, history: &History, interval_ms: i64) -> Html {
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
