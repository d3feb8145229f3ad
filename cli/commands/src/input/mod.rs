//! User input: the options and values that several commands share, and the answers to prompts.

pub(crate) mod backup_time;
pub(crate) mod confirm;
pub(crate) mod delivery_options;
pub(crate) mod help;
pub(crate) mod intended;
pub(crate) mod name_pattern;
pub(crate) mod name_value;
pub(crate) mod password;
pub(crate) mod patience;
pub(crate) mod text;
