//! Queues, their dead letters and the way back of those, and the groups that read a topic.
//!
//! | file | owns |
//! |---|---|
//! | `description`, `peek` | one queue's records in numbers; its first unfinished records |
//! | `share_offsets`, `letter` | the offsets of a share group; the headers of brokers, Spring and Connect |
//! | `settlement` | purges, marks and redrives, at a partition's leader |
//! | `dead_letters`, `bookmark`, `count` | a dead-letter topic; the letters that are settled; the number of the others |
//! | `copies` | the refusal of changes on a link's copy |
//! | `reader` | records by their offsets |
//! | `later`, `screen` | whether a letter's key has a later record; the letters that `weir topic redrive` skips |
//! | `readers` | the topics that each group reads |
//! | `redrive` | has the letters' records delivered again; `redrive/single` retries or discards one letter |

pub mod bookmark;
pub mod copies;
pub mod count;
pub mod dead_letters;
pub mod description;
pub mod later;
pub mod letter;
pub mod peek;
mod reader;
pub mod readers;
pub mod redrive;
mod screen;
pub mod settlement;
pub mod share_offsets;
