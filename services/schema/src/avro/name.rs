//! The names of records, enums and fixed types, and the rules for all names.

use std::fmt;
use std::sync::Arc;

use crate::terms::Origin;

/// The longest name, namespace or symbol.
const MAX_NAME_BYTES: usize = 1000;

/// A full name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Name {
    pub(super) simple: String,
    /// Empty for a name without a namespace. The names that inherit it share it.
    pub(super) namespace: Arc<str>,
}

impl Name {
    /// The name that `text` means inside the namespace `enclosing`.
    pub(super) fn new(text: &str, enclosing: &Arc<str>) -> Self {
        match text.rsplit_once('.') {
            Some((namespace, simple)) => Self { simple: simple.to_owned(), namespace: namespace.into() },
            None => Self { simple: text.to_owned(), namespace: enclosing.clone() },
        }
    }

    /// Whether `full` is the full name.
    pub(super) fn is(&self, full: &str) -> bool {
        if self.namespace.is_empty() {
            return full == self.simple;
        }
        full.strip_prefix(&*self.namespace).and_then(|rest| rest.strip_prefix('.')) == Some(&self.simple)
    }

    /// Checks the name of a definition.
    pub(super) fn check(&self, origin: Origin) -> Result<(), String> {
        check(&self.simple, origin)?;
        check_length(&self.namespace)?;
        if self.namespace.is_empty() {
            return Ok(());
        }
        let located = |reason| format!("in the namespace \"{}\": {reason}", self.namespace);
        self.namespace.split('.').try_for_each(|part| check(part, origin)).map_err(located)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dot = if self.namespace.is_empty() { "" } else { "." };
        write!(f, "{}{dot}{}", self.namespace, self.simple)
    }
}

/// Checks a name without a namespace. Java allows the letters of all scripts, and a stored name may have any character.
pub(super) fn check(name: &str, origin: Origin) -> Result<(), String> {
    check_length(name)?;
    let starts_well = name.starts_with(|it: char| it.is_alphabetic() || it == '_');
    if origin == Origin::Stored || starts_well && name.chars().all(|it| it.is_alphanumeric() || it == '_') {
        return Ok(());
    }
    Err(format!("{name:?} is not a valid name: use letters, digits and _, and start with no digit"))
}

pub(super) fn check_length(name: &str) -> Result<(), String> {
    if name.len() > MAX_NAME_BYTES {
        return Err(format!("the name \"{name:.40}...\" has more than {MAX_NAME_BYTES} bytes"));
    }
    Ok(())
}
