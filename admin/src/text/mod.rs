//! Converts values to text and back, for both input and output. Pure: no terminal, file or cluster.

pub mod acl_words;
pub mod base64;
pub mod nearest;
pub mod quantity;
pub mod shell;

pub use weir_client::timestamp;
