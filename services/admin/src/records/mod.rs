//! Records as text, and back. Pure. No number passes through a float, so each keeps its digits.
//!
//! | file | owns |
//! |---|---|
//! | `payload` | a key or a value from its schema's bytes to JSON, and back |
//! | `line` | a record as the line of JSON that `weir consume` prints and the console exports |
//! | `import` | reads such a line |
//! | `csv` | a record as a row for a spreadsheet |

pub mod csv;
pub mod import;
pub mod line;
pub mod payload;
