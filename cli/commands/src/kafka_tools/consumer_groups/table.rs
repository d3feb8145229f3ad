//! Tables in the columns of Kafka's `printf` formats, for scripts that cut them by position or with awk.

use crate::terminal;

/// A heading, and the least width of its column. A column of width 0 is not padded.
pub(super) type Column = (&'static str, usize);

/// A line of headings, and one for each row. One blank separates the columns.
pub(super) fn table(columns: &[Column], rows: &[Vec<String>]) -> String {
    let rows = rows.iter().map(|row| row.iter().map(|cell| terminal::escaped(cell, &[])).collect());
    let rows: Vec<Vec<String>> = rows.collect();
    let width = |(index, (_, least)): (usize, &Column)| match least {
        0 => 0,
        _ => rows.iter().map(|row| row[index].chars().count()).fold(*least, usize::max),
    };
    let widths: Vec<usize> = columns.iter().enumerate().map(width).collect();
    let headings: Vec<String> = columns.iter().map(|(heading, _)| (*heading).to_owned()).collect();
    let line = |cells: &Vec<String>| {
        let padded = cells.iter().zip(&widths).map(|(cell, &width)| format!("{cell:<width$}"));
        padded.collect::<Vec<_>>().join(" ")
    };
    std::iter::once(&headings).chain(&rows).map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_is_as_wide_as_its_longest_cell() {
        let rows = [["größe", "1", "x"], ["a\nb", "2", "long"]].map(|row| row.map(str::to_owned).to_vec());
        let expected = "A     B   C\ngröße 1   x\na\\nb  2   long";
        assert_eq!(table(&[("A", 2), ("B", 3), ("C", 0)], &rows), expected);
        assert_eq!(table(&[("A", 2), ("B", 3)], &[]), "A  B  ");
    }
}
