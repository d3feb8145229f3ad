//! The sheet as a table for people.

use comfy_table::{CellAlignment, Table, presets};

use super::sheet::number;
use super::{FIGURES, Figure, Measured, Sheet};

/// The table, followed by the curves, the figures that could not be measured, the notes and the unfinished scenarios.
pub(crate) fn table(sheet: &Sheet) -> String {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header([
        "figure",
        "unit",
        "bare loop",
        "Weir",
        "× loop",
        "× baseline",
        "Apache Kafka",
        "× loop",
        "Weir / Kafka",
    ]);
    for figure in FIGURES.iter().filter(|figure| is_measured(sheet, figure)) {
        table.add_row(row(sheet, figure));
    }
    for column in table.column_iter_mut().skip(2) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    let mut text = table.to_string();
    text.push('\n');
    text.push_str(&super::curves::lines(sheet));
    for line in sheet.failures().iter().chain(sheet.notes()) {
        text.push_str(&format!("\n{line}"));
    }
    if !sheet.unfinished().is_empty() {
        text.push_str(&format!("\nNot run yet: {}", sheet.unfinished().join(" ")));
    }
    text
}

fn is_measured(sheet: &Sheet, figure: &Figure) -> bool {
    [Measured::Loop, Measured::Weir, Measured::ApacheKafka]
        .iter()
        .any(|measured| sheet.best(figure, *measured).is_some())
}

fn row(sheet: &Sheet, figure: &Figure) -> Vec<String> {
    let cell = |measured| sheet.best(figure, measured).map_or_else(|| "–".to_owned(), number);
    let times = |ratio: Option<f64>| ratio.map_or_else(String::new, |ratio| format!("{ratio:.2}"));
    vec![
        figure.title.to_owned(),
        figure.unit.to_owned(),
        cell(Measured::Loop),
        cell(Measured::Weir),
        times(sheet.ratio(figure, Measured::Weir, Measured::Loop)),
        times(sheet.ratio_to_baseline(figure)),
        cell(Measured::ApacheKafka),
        times(sheet.ratio(figure, Measured::ApacheKafka, Measured::Loop)),
        times(sheet.ratio(figure, Measured::Weir, Measured::ApacheKafka)),
    ]
}
