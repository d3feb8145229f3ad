//! User input: the options and values that several commands share, and the answers to prompts.

pub mod backup_time;
pub mod confirm;
pub mod delivery_options;
pub mod help;
pub mod name_pattern;
pub mod name_value;
pub mod password;
pub mod patience;
pub mod text;
