//! Dead letters and their way back, and the groups that read a topic.
//!
//! | file | owns |
//! |---|---|
//! | `description` | one queue's records in numbers |
//! | `share_offsets`, `letter` | the offsets of a share group; the headers of brokers, Spring and Connect |
//! | `settlement` | purges and marks, at a partition's leader |
//! | `dead_letters`, `bookmark`, `count` | a dead-letter topic; the letters that are settled; the number of the others |
//! | `copies` | the refusal of changes on a link's copy |
//! | `doubt` | letters that may have been sent, and the user's decision |
//! | `reader` | records by their offsets |
//! | `later`, `screen` | whether a letter's key has a later record; the letters that `weir topic redrive` skips |
//! | `readers` | the topics that each group reads |
//! | `redrive` | writes the letters' records again; `redrive/single` retries or discards one letter |

pub mod bookmark;
pub mod copies;
pub mod count;
pub mod dead_letters;
pub mod description;
pub mod doubt;
pub mod later;
pub mod letter;
mod reader;
pub mod readers;
pub mod redrive;
mod screen;
pub mod settlement;
pub mod share_offsets;
