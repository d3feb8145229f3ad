//! Topics.
//!
//! | file | owns |
//! |---|---|
//! | `lookup` | a topic by its name |
//! | `trim` | the offsets that a trim deletes |
//! | `compaction` | the passes of the cleaner, in words |
//! | `losses` | the records that a change of settings would delete |

pub mod compaction;
pub mod lookup;
pub mod losses;
pub mod trim;
