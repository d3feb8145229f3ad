//! A field whose values have not all fitted its column, as users see it.

use std::fmt;

use serde::{Deserialize, Serialize};
use weir_table::rows::MAX_COLUMNS;

/// The values of one field that a table or Parquet files have in the column `_rest`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Misfit {
    /// The field's path. One that ends in `*` stands for the values that have no column.
    pub field: String,
    /// The present type of its column.
    pub column_type: Option<String>,
    /// A type for `--column` that holds such values.
    pub suggested_type: Option<String>,
    /// The path for that type, if it is that of an object around the field.
    pub suggested_path: Option<String>,
    /// The number of values since the delivery's creation.
    pub values: u64,
    /// The time of the last commit with such a value, in milliseconds since 1970.
    pub last_ms: i64,
}

impl Misfit {
    /// The advice for outermost values without a column.
    pub(crate) fn remedy_for_limit() -> String {
        format!(
            "a table has at most {MAX_COLUMNS} columns, and none for a value that is no object: query _rest, or start a \
             new table that keeps each large object in one column with --column PATH=json"
        )
    }

    /// The option with the suggested type, quoted for a shell.
    pub(crate) fn option(&self) -> Option<String> {
        let value =
            format!("{}={}", self.suggested_path.as_ref().unwrap_or(&self.field), self.suggested_type.as_ref()?);
        let is_plain = value.chars().all(|letter| letter.is_alphanumeric() || "_.=".contains(letter));
        let value = value.replace(char::is_control, "?");
        Some(if is_plain {
            format!("--column {value}")
        } else {
            format!("--column '{}'", value.replace('\'', r"'\''"))
        })
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = if self.values == 1 { "value" } else { "values" };
        write!(f, "{}: {} {values} in the column _rest", self.field.escape_debug(), self.values)?;
        match (&self.column_type, self.option()) {
            (None, None) => write!(f, ", without another column; {}", Self::remedy_for_limit()),
            (None, Some(option)) => write!(f, ", without another column; {option} would hold them"),
            (Some(column), None) => write!(f, "; its own column is now {column}"),
            (Some(column), Some(option)) => write!(f, "; its own column is {column}, and {option} would hold them"),
        }
    }
}
