//! The sheet as a picture: each of Weir's figures as a multiple of what it is compared with, on a logarithmic scale, so
//! that milliseconds and megabytes share an axis.

use std::fmt::Write;

use super::{FIGURES, Figure, Measured, Sheet};

const ROW: f64 = 22.0;
const TOP: f64 = 58.0;
const LABELS: f64 = 490.0;
const PLOT: f64 = 520.0;
const RIGHT: f64 = 130.0;
/// The ends of the axis.
const LEAST: f64 = 0.01;
const MOST: f64 = 100.0;
/// Ratios that are labelled on the axis.
const TICKS: [f64; 5] = [0.01, 0.1, 1.0, 10.0, 100.0];

/// An SVG of the figures that have something to be compared with.
pub(crate) fn svg(sheet: &Sheet) -> String {
    let rows: Vec<_> = FIGURES.iter().filter_map(|figure| Some((figure, comparison(sheet, figure)?))).collect();
    let height = TOP + ROW * rows.len() as f64 + 20.0;
    let width = LABELS + PLOT + RIGHT;
    let title = "Weir's figures, as multiples of Apache Kafka's, of a baseline, or of the bare loop's";
    let mut svg = canvas(width, height, title);
    for tick in TICKS {
        let (x, stroke) = (position(tick), if tick == 1.0 { "black" } else { "#ccc" });
        let _ = writeln!(
            svg,
            "<line x1=\"{x}\" x2=\"{x}\" y1=\"{}\" y2=\"{}\" stroke=\"{stroke}\"/><text x=\"{x}\" y=\"{}\" text-anchor=\"middle\">{tick}</text>",
            TOP - 8.0,
            height - 15.0,
            TOP - 12.0
        );
    }
    for (index, (figure, (ratio, other))) in rows.iter().enumerate() {
        draw_row(&mut svg, figure, *ratio, other, TOP + ROW * index as f64);
    }
    svg.push_str("</svg>\n");
    svg
}

/// The beginning of an SVG with this title.
pub(super) fn canvas(width: f64, height: f64, title: &str) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" font-family=\"sans-serif\" font-size=\"12\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n\
         <text x=\"10\" y=\"22\" font-size=\"15\">{title}</text>\n"
    )
}

/// The ratio of Weir's figure to the most telling other one, and the name of that one.
fn comparison(sheet: &Sheet, figure: &Figure) -> Option<(f64, &'static str)> {
    let to = |other: Measured| Some((sheet.ratio(figure, Measured::Weir, other)?, other.name()));
    let to_baseline = sheet.ratio_to_baseline(figure).map(|ratio| (ratio, "baseline"));
    to(Measured::ApacheKafka).or(to_baseline).or(to(Measured::Loop))
}

fn draw_row(svg: &mut String, figure: &Figure, ratio: f64, other: &str, top: f64) {
    let text_y = top + ROW / 2.0 + 4.0;
    let (left, right) = (position(ratio.min(1.0)), position(ratio.max(1.0)));
    let _ = writeln!(
        svg,
        "<text x=\"{}\" y=\"{text_y}\" text-anchor=\"end\">{} ({})</text>\
         <rect x=\"{left}\" y=\"{}\" width=\"{}\" height=\"{}\" fill=\"#2a6f97\"/>\
         <text x=\"{}\" y=\"{text_y}\">{ratio:.2} × {other}</text>",
        LABELS - 8.0,
        escaped(figure.title.trim_start()),
        figure.unit,
        top + 3.0,
        (right - left).max(1.0),
        ROW - 6.0,
        right + 5.0,
    );
}

/// Position of a ratio on the axis.
fn position(ratio: f64) -> f64 {
    let clamped = ratio.clamp(LEAST, MOST);
    LABELS + PLOT * (clamped / LEAST).log10() / (MOST / LEAST).log10()
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
