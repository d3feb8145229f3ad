//! Dead letters and their way back.
//!
//! | file | owns |
//! |---|---|
//! | `share_offsets`, `letter` | the offsets of a share group; the headers of brokers, Spring and Connect |
//! | `dead_letters`, `reader` | a dead-letter topic and its bookmark; records by their offsets |
//! | `later`, `screen` | whether a letter's key has a later record; the letters that `weir topic redrive` skips |
//! | `redrive` | writes the letters' records again |

pub mod dead_letters;
pub mod later;
pub mod letter;
mod reader;
pub mod redrive;
mod screen;
pub mod share_offsets;
