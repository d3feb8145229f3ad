//! Figures that are taken at several sizes of the work: as a table, and as plots with logarithmic axes.

use std::fmt::Write;

use super::Sheet;
use super::sheet::number;

/// A figure as the work grows.
#[derive(Debug)]
pub(crate) struct Curve {
    pub(crate) key: &'static str,
    /// The label of the horizontal axis, such as "readers".
    pub(crate) of: &'static str,
    pub(crate) title: &'static str,
}

const fn curve(key: &'static str, of: &'static str, title: &'static str) -> Curve {
    Curve { key, of, title }
}

const LOAD: &str = "CPU for 1,000 records/s, % of a core";
const IDLE: &str = "CPU without load, % of a core";
const MEMORY: &str = "memory, MB";
const REPLICATED: &str = "idle partitions on three nodes";

/// The curves, in the order of the plots.
pub(crate) static CURVES: [Curve; 14] = [
    curve("partitions.load", "idle partitions", LOAD),
    curve("partitions.idle", "idle partitions", IDLE),
    curve("partitions.memory", "idle partitions", MEMORY),
    curve("partitions.stop", "partitions", "stop, s"),
    curve("partitions.start", "partitions", "start until all serve, s"),
    curve("partitions.kill", "partitions", "the same after kill -9, s"),
    curve("replicas.load", REPLICATED, LOAD),
    curve("replicas.idle", REPLICATED, IDLE),
    curve("replicas.memory", REPLICATED, MEMORY),
    curve("connections.load", "idle connections", LOAD),
    curve("connections.idle", "idle connections", IDLE),
    curve("connections.memory", "idle connections", MEMORY),
    curve("readers.load", "readers", "CPU for 100 records/s, % of a core"),
    curve("readers.memory", "readers", MEMORY),
];

const COLUMNS: usize = 3;
/// The size of a plot with its labels, and the part of it between the axes.
const CELL: (f64, f64) = (310.0, 200.0);
const AREA: (f64, f64) = (240.0, 115.0);
/// The corner of that part, from the cell's.
const CORNER: (f64, f64) = (40.0, 45.0);
/// Each plot shows this many powers of ten, so that equal slopes mean the same.
const DECADES: f64 = 4.0;

fn measured(sheet: &Sheet) -> impl Iterator<Item = (&'static Curve, &[(u32, f64)])> {
    CURVES.iter().map(|curve| (curve, sheet.points(curve.key))).filter(|(_, points)| !points.is_empty())
}

/// One line for each curve.
pub(crate) fn lines(sheet: &Sheet) -> String {
    let line = |(curve, points): (&Curve, &[(u32, f64)])| {
        let points: Vec<String> = points.iter().map(|(size, value)| format!("{size}: {}", number(*value))).collect();
        format!("{}, by {}: {}\n", curve.title, curve.of, points.join("; "))
    };
    measured(sheet).map(line).collect()
}

/// An SVG with a plot for each curve; `None` if none was measured.
pub(crate) fn svg(sheet: &Sheet) -> Option<String> {
    let curves: Vec<_> = measured(sheet).collect();
    let (width, height) = (CELL.0 * COLUMNS as f64, CELL.1 * curves.len().div_ceil(COLUMNS) as f64 + 30.0);
    let title = "Cost as work grows. Both axes are logarithmic; the dashed line is linear growth.";
    let mut svg = super::plot::canvas(width, height, title);
    for (index, (curve, points)) in curves.iter().enumerate() {
        let (x, y) = (CELL.0 * (index % COLUMNS) as f64, CELL.1 * (index / COLUMNS) as f64 + 30.0);
        let _ = writeln!(svg, "<g transform=\"translate({} {})\">", x + CORNER.0, y + CORNER.1);
        draw(&mut svg, curve, points);
        svg.push_str("</g>\n");
    }
    (!curves.is_empty()).then(|| svg + "</svg>\n")
}

fn draw(svg: &mut String, curve: &Curve, points: &[(u32, f64)]) {
    let (first, last) = (f64::from(points[0].0), f64::from(points[points.len() - 1].0));
    let least = points.iter().map(|(_, value)| *value).fold(f64::INFINITY, f64::min).max(1e-3);
    let x_of = |size: f64| AREA.0 * (size / first).log10() / (last / first).log10().max(1.0);
    let y_of = |value: f64| AREA.1 * (1.0 - (value.max(least) / least).log10() / DECADES) - 5.0;
    let _ = writeln!(
        svg,
        "<text x=\"-20\" y=\"-25\" font-weight=\"bold\">{}</text><text x=\"{}\" y=\"{}\" text-anchor=\"middle\">{}</text>\
         <path d=\"M0 {} H{}\" stroke=\"black\"/>\
         <path d=\"M0 {:.1} L{:.1} {:.1}\" stroke=\"#bbb\" stroke-dasharray=\"4\"/>",
        curve.title,
        AREA.0 / 2.0,
        AREA.1 + 30.0,
        curve.of,
        AREA.1,
        AREA.0,
        y_of(least),
        x_of(last),
        y_of(least * last / first),
    );
    let mut line = String::new();
    for (index, (size, value)) in points.iter().enumerate() {
        let (x, y) = (x_of(f64::from(*size)), y_of(*value));
        let _ = write!(line, "{x:.1},{y:.1} ");
        let _ = writeln!(svg, "<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"2.5\" fill=\"#2a6f97\"/>");
        // A point that is close to the next one has no room for labels.
        if points.get(index + 1).is_none_or(|(next, _)| x_of(f64::from(*next)) - x > 40.0) {
            let _ = writeln!(
                svg,
                "<g text-anchor=\"middle\"><text x=\"{x:.1}\" y=\"{:.1}\">{}</text><text x=\"{x:.1}\" y=\"{}\">{size}</text></g>",
                y - 7.0,
                number(*value),
                AREA.1 + 14.0,
            );
        }
    }
    let _ = writeln!(svg, "<polyline points=\"{line}\" fill=\"none\" stroke=\"#2a6f97\" stroke-width=\"2\"/>");
}
