//! A row of the table of options. Names and defaults are a format: stored deliveries are read by them.

use super::Kind;

/// Options that stand under one heading.
pub struct Section {
    /// The heading in the help.
    pub heading: &'static str,
    /// The options.
    pub flags: &'static [Flag],
}

/// One option.
pub struct Flag {
    /// The name, without dashes in front.
    pub name: &'static str,
    /// The form of its value.
    pub takes: Takes,
    /// The targets that it fits.
    pub kinds: &'static [Kind],
    /// One line of help, without a full stop.
    pub help: &'static str,
    /// The value if none is given. A default that depends on other options is told by the help.
    pub default: Option<&'static str>,
    /// The targets for which `alter` cannot change it.
    pub fixed_for: &'static [Kind],
    /// Whether it decides where credentials are sent. A change then needs them again.
    pub is_steering: bool,
}

/// The form of an option's value. A text is the value's name in the help.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Takes {
    /// No value: its list is empty.
    Nothing,
    /// One value.
    One(&'static str),
    /// One value each time that it is given.
    Many(&'static str),
    /// One of these words.
    Choice(&'static [&'static str]),
    /// A URL, which may hold a secret.
    Address,
    /// The content of a file. The command reads the file: a node never sees its path.
    File,
    /// As `File`, but never shown.
    Secret,
}

impl Flag {
    pub(super) const fn new(name: &'static str, takes: Takes, kinds: &'static [Kind], help: &'static str) -> Self {
        Self { name, takes, kinds, help, default: None, fixed_for: &[], is_steering: false }
    }

    pub(super) const fn or(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    pub(super) const fn fixed(self) -> Self {
        Self { fixed_for: self.kinds, ..self }
    }

    pub(super) const fn fixed_for(self, kinds: &'static [Kind]) -> Self {
        Self { fixed_for: kinds, ..self }
    }

    pub(super) const fn steering(self) -> Self {
        Self { is_steering: true, ..self }
    }
}
