//! The results of a run: a sheet of figures with every sample, and its forms as tables, JSON and plots.

pub(crate) mod curves;
mod figures;
mod files;
mod json;
mod plot;
mod sheet;
pub(crate) mod summary;
mod table;

pub(crate) use figures::{Better, FIGURES, Figure};
pub(crate) use files::write;
pub(crate) use sheet::{Measured, Sheet};
pub(crate) use table::table;
