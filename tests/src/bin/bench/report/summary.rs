//! The README's table, and its chart: Apache Kafka's figures as multiples of Weir's.

use std::fmt::Write;

use super::sheet::number;
use super::{FIGURES, Figure, Measured, Sheet};
use crate::load::shapes::{Name, SHAPES, Setup};
use crate::subject::WITHOUT_FLUSH;

const ROW: f64 = 26.0;
const TOP: f64 = 40.0;
const LABELS: f64 = 290.0;
const BARS: f64 = 400.0;
const RIGHT: f64 = 60.0;

/// A figure that both brokers have.
struct Row {
    title: &'static str,
    unit: &'static str,
    weir: f64,
    kafka: f64,
}

fn row(sheet: &Sheet, key: &str, title: &'static str) -> Option<Row> {
    let figure: &Figure = FIGURES.iter().find(|figure| figure.key == key)?;
    let (weir, kafka) = (sheet.best(figure, Measured::Weir)?, sheet.best(figure, Measured::ApacheKafka)?);
    Some(Row { title, unit: figure.unit, weir, kafka })
}

fn cpu_rows(sheet: &Sheet) -> Vec<Row> {
    let of = |name, figure, title| row(sheet, &Setup::Plain.key(name, figure), title);
    let produced = SHAPES.iter().filter_map(|shape| of(shape.name, "cpu", shape.title));
    produced.chain(SHAPES.iter().filter_map(|shape| of(shape.name, "consume.cpu", shape.consumed?))).collect()
}

/// The table in Markdown; `None` unless both brokers have run the loads.
pub(crate) fn table(sheet: &Sheet) -> Option<String> {
    let cpu = cpu_rows(sheet);
    let others = [
        row(sheet, &Setup::Plain.key(Name::OneByOne, "p99"), "p99 of acknowledgements at 1,000 records/s"),
        row(sheet, "loads.memory", "memory after these loads"),
        row(sheet, "start.new", "start, until the first answer"),
    ];
    let mut table = "| figure | Weir | Apache Kafka | ratio |\n|---|---:|---:|---:|\n".to_owned();
    for Row { title, unit, weir, kafka } in cpu.iter().chain(others.iter().flatten()) {
        let _ = writeln!(table, "| {title} ({unit}) | {} | {} | {:.1} |", number(*weir), number(*kafka), kafka / weir);
    }
    let _ = writeln!(table, "\nNeither broker flushes before it acknowledges: Weir runs with `{WITHOUT_FLUSH}`.");
    (!cpu.is_empty()).then_some(table)
}

/// The chart of the table's CPU figures as SVG.
pub(crate) fn svg(sheet: &Sheet) -> Option<String> {
    let rows = cpu_rows(sheet);
    let most = rows.iter().map(|row| row.kafka / row.weir).reduce(f64::max)?.max(1.0);
    let height = TOP + ROW * rows.len() as f64 + 25.0;
    let mut svg = super::plot::canvas(LABELS + BARS + RIGHT, height, "Apache Kafka's CPU as a multiple of Weir's");
    for (index, row) in rows.iter().enumerate() {
        let (ratio, top) = (row.kafka / row.weir, TOP + ROW * index as f64);
        let (length, text_y) = (BARS * ratio / most, top + ROW / 2.0 + 1.0);
        let _ = writeln!(
            svg,
            "<text x=\"{}\" y=\"{text_y}\" text-anchor=\"end\">{}</text>\
             <rect x=\"{LABELS}\" y=\"{top}\" width=\"{length:.1}\" height=\"{}\" fill=\"#2a6f97\"/>\
             <text x=\"{:.1}\" y=\"{text_y}\">{ratio:.1} ×</text>",
            LABELS - 8.0,
            row.title,
            ROW - 6.0,
            LABELS + length + 5.0,
        );
    }
    let equal = LABELS + BARS / most;
    let _ = writeln!(
        svg,
        "<path d=\"M{equal:.1} {} V{}\" stroke=\"#e76f51\"/><text x=\"{equal:.1}\" y=\"{}\" text-anchor=\"middle\">equal</text>\n</svg>",
        TOP - 4.0,
        height - 25.0,
        height - 10.0,
    );
    Some(svg)
}
