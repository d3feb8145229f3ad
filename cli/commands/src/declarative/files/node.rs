//! A value of a YAML file with its place. A scalar stays text until its key gives it a type, so `no` and `010` are names.

use std::path::{Path, PathBuf};
use std::slice;
use std::str::FromStr;
use std::sync::Arc;

use weir_admin::text::nearest::{did_you_mean, nearest};

use super::mistake::{Mistake, Place, SEPARATORS};
use crate::declarative::secret::SecretSource;

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) place: Place,
    pub(super) content: Content,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Null,
    Text(Arc<str>),
    List(Vec<Node>),
    /// Each entry has its key in its place.
    Map(Vec<Node>),
}

impl Node {
    pub(super) fn key(&self) -> &str {
        &self.place.key
    }

    pub(super) fn text(&self) -> Result<&str, Mistake> {
        match &self.content {
            Content::Text(text) => Ok(text),
            Content::Null => Err(self.place.mistake("the value is missing", "write one; the text null needs quotes")),
            Content::List(all) if all.is_empty() => Err(self.place.mistake("the list is empty", "write a value")),
            _ => Err(self.place.mistake("a single value is expected", "check the indentation, or quote the value")),
        }
    }

    /// A text that is not empty.
    pub(super) fn name(&self) -> Result<&str, Mistake> {
        let name = self.text()?;
        if name.is_empty() { Err(self.place.mistake("the name is empty", "write a name")) } else { Ok(name) }
    }

    /// A positive integer. A leading zero is rejected, because some YAML tools read it as octal.
    pub(super) fn count<T: FromStr>(&self) -> Result<T, Mistake> {
        let text = self.text()?;
        let count = text.parse().ok().filter(|_| !text.starts_with(['0', '-', '+']));
        count.ok_or_else(|| self.place.mistake("invalid number", "write a whole number from 1, without a leading zero"))
    }

    /// The value that this word stands for.
    pub(super) fn choice<T: Copy>(&self, choices: &[(&str, T)]) -> Result<T, Mistake> {
        let text = self.text()?;
        let found = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(text));
        found.map(|(_, value)| *value).ok_or_else(|| {
            let words = Vec::from_iter(choices.iter().map(|(word, _)| *word));
            self.place.mistake("unknown value", &format!("write {}", words.join(" or ")))
        })
    }

    pub(super) fn flag(&self) -> Result<bool, Mistake> {
        self.choice(&[("true", true), ("false", false)])
    }

    /// A single value, or the elements of a list with commas between them.
    pub(super) fn joined(&self) -> Result<String, Mistake> {
        match &self.content {
            Content::List(elements) => Ok(elements.iter().map(Node::text).collect::<Result<Vec<_>, _>>()?.join(",")),
            _ => self.text().map(str::to_owned),
        }
    }

    /// A relative path begins at the folder of this node's file.
    pub(super) fn path(&self) -> Result<PathBuf, Mistake> {
        Ok(self.place.file.parent().unwrap_or(Path::new("")).join(self.name()?))
    }

    pub(super) fn secret_source(&self) -> Result<SecretSource, Mistake> {
        match self.entries() {
            Ok([file]) if file.key() == "file" => Ok(SecretSource::File(file.path()?)),
            Ok([variable]) if variable.key() == "env" => Ok(SecretSource::Variable(variable.name()?.to_owned())),
            _ => Err(self.place.mistake("a secret needs one source", "write {file: PATH} or {env: VARIABLE}")),
        }
    }

    /// Rejects `{key=value}` and `{key:value}`, which YAML reads as one key.
    pub(super) fn check_separator(&self) -> Result<(), Mistake> {
        if self.key().contains(SEPARATORS) {
            return Err(self.place.mistake("a colon and a space must follow the key", "write `key: value`"));
        }
        Ok(())
    }

    pub(super) fn list(&self) -> Result<&[Node], Mistake> {
        match &self.content {
            Content::List(elements) => Ok(elements),
            Content::Null => Ok(&[]),
            _ => Err(self.place.mistake("a list is expected", "begin each entry with a dash and a space")),
        }
    }

    /// The elements of a list that has some, or else this value alone.
    pub(super) fn one_or_many(&self) -> &[Node] {
        match &self.content {
            Content::List(elements) if !elements.is_empty() => elements,
            _ => slice::from_ref(self),
        }
    }

    pub(super) fn entries(&self) -> Result<&[Node], Mistake> {
        match &self.content {
            Content::Map(entries) => Ok(entries),
            Content::Null => Ok(&[]),
            _ => Err(self.place.mistake("keys are expected", "write `key: value`, with a space after the colon")),
        }
    }

    /// Checks that this is a map with no other keys.
    pub(super) fn check_keys(&self, keys: &[&str]) -> Result<(), Mistake> {
        let Some(unknown) = self.entries()?.iter().find(|entry| !keys.contains(&entry.key())) else { return Ok(()) };
        unknown.check_separator()?;
        let meant = did_you_mean(&nearest(unknown.key(), keys.iter().copied()));
        Err(unknown.place.mistake(&format!("unknown key{meant}"), &format!("the keys here are {}", keys.join(", "))))
    }

    /// Removes the keys without a value at every level, as Kubernetes does.
    pub(super) fn drop_nulls(&mut self) {
        if let Content::Map(entries) = &mut self.content {
            entries.retain(|entry| !matches!(entry.content, Content::Null));
        }
        if let Content::Map(children) | Content::List(children) = &mut self.content {
            children.iter_mut().for_each(Self::drop_nulls);
        }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        self.entries().ok()?.iter().find(|entry| entry.key() == key)
    }

    pub(super) fn require(&self, key: &str) -> Result<&Node, Mistake> {
        let missing = || self.place.mistake(&format!("the key {key} is missing"), "add it, or check its indentation");
        self.get(key).ok_or_else(missing)
    }

    /// The list under an optional key.
    pub(super) fn list_at(&self, key: &str) -> Result<&[Node], Mistake> {
        self.get(key).map_or(Ok(&[]), Node::list)
    }

    /// Whether an optional key is true.
    pub(super) fn flag_at(&self, key: &str) -> Result<bool, Mistake> {
        self.get(key).map_or(Ok(false), Node::flag)
    }

    /// The text under an optional key.
    pub(super) fn text_at(&self, key: &str) -> Result<Option<&str>, Mistake> {
        self.get(key).map(Node::text).transpose()
    }
}
