//! The surveys, checks and operations that the commands and the console share. It prints nothing and knows no HTML.
//!
//! A room imports only rooms above it in this table.
//!
//! | room | owns |
//! |---|---|
//! | `text` | values as text, and back |
//! | `brokers` | puts a question to one broker, or to all |

pub mod brokers;
pub mod text;
