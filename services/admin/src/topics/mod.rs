//! Topics.
//!
//! | file | owns |
//! |---|---|
//! | `lookup` | a topic by its name |
//! | `description` | a topic with its settings and eligible leaders |
//! | `trim` | the offsets that a trim deletes |
//! | `restore` | the restore from a backup, and whether a deletion could be undone |
//! | `compaction` | the passes of the cleaner, in words |
//! | `losses` | the records that a change of settings would delete |
//! | `min_insync` | the remark on a `min.insync.replicas` above the number of replicas |

pub mod compaction;
pub mod description;
pub mod lookup;
pub mod losses;
pub mod min_insync;
pub mod restore;
pub mod trim;
