//! Converts values to text and back, for both input and output. Pure: no terminal, file or cluster.
//!
//! | file | owns |
//! |---|---|
//! | `quantity`, `base64` | durations and sizes; bytes |
//! | `acl_words`, `shell` | the words for ACLs; quotes in command lines |
//! | `nearest` | the known names that are close to a mistyped one |

pub mod acl_words;
pub mod base64;
pub mod nearest;
pub mod quantity;
pub mod shell;

pub use weir_client::timestamp;
