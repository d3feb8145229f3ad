//! The tables of `kafka-metadata-quorum` and `kafka-transactions` (Kafka: `ToolsUtils.prettyPrintTable`).

/// Lays out rows under headings. Each cell is as wide as its column, and a tab follows it.
pub(super) fn table<const N: usize>(headings: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let rows: Vec<_> = std::iter::once(headings.map(str::to_owned)).chain(rows).collect();
    let widths: [usize; N] =
        std::array::from_fn(|column| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0));
    let line =
        |row: &[String; N]| row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}\t")).collect::<String>();
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}
