//! Dead letters and their way back.
//!
//! | file | owns |
//! |---|---|
//! | `share_offsets`, `dead_letters` | the offsets of a share group; a dead-letter topic and its bookmark |
//! | `letter`, `reader` | the headers of brokers, Spring and Connect; records by their offsets |
//! | `redrive` | writes the letters' records again |

pub mod dead_letters;
pub mod letter;
mod reader;
pub mod redrive;
pub mod share_offsets;
