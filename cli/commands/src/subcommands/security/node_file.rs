//! The settings of one node in their order, and their text as a properties file.

use std::path::Path;

use weir_config::{BrokerConfig, Settings, properties};

use super::SetupError;

/// Keys and values, each key once. It may hold secrets, so it has no `Debug`.
#[derive(Clone, Default)]
pub(super) struct NodeFile(Vec<(String, String)>);

impl NodeFile {
    pub(super) fn read(path: &Path) -> Result<Self, SetupError> {
        let wrong = |reason: String| SetupError::new(format!("cannot read {}: {reason}", path.display()));
        let bytes = std::fs::read(path).map_err(|error| wrong(error.to_string()))?;
        let mut file = Self::default();
        for setting in properties::parse(&bytes).map_err(|error| wrong(error.to_string()))? {
            let value = setting.value.ok_or_else(|| wrong(format!("line {} is not in UTF-8", setting.line)))?;
            file.set(&setting.key, value);
        }
        Ok(file)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == key).map(|(_, value)| value.trim())
    }

    pub(super) fn set(&mut self, key: &str, value: impl ToString) {
        match self.0.iter_mut().find(|(known, _)| known == key) {
            Some((_, known)) => *known = value.to_string(),
            None => self.0.push((key.to_owned(), value.to_string())),
        }
    }

    pub(super) fn remove(&mut self, is_unwanted: impl Fn(&str) -> bool) {
        self.0.retain(|(key, _)| !is_unwanted(key));
    }

    /// The configuration of a node that is started with these settings alone.
    pub(super) fn config(&self) -> Result<BrokerConfig, String> {
        let pairs: Vec<String> = self.0.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let (settings, _) = Settings::load(None, std::iter::empty(), &pairs).map_err(|error| error.to_string())?;
        BrokerConfig::new(settings).map_err(|error| error.to_string())
    }

    /// The text of the file below a comment, once it is sure that a node can read it.
    pub(super) fn text(&self, comment: &str) -> Result<String, SetupError> {
        self.config().map_err(|reason| SetupError::new(format!("a node would reject its new file: {reason}")))?;
        let lines = self.0.iter().map(|(key, value)| format!("{}={}\n", escaped(key, " =:#!"), escaped(value, "")));
        Ok(format!("# {comment}\n{}", lines.collect::<String>()))
    }
}

/// `text` in ASCII, so that Java reads it as Weir does, with a backslash before each of `special`.
pub(super) fn escaped(text: &str, special: &str) -> String {
    let unit = |unit: u16| match u8::try_from(unit).map(char::from) {
        Ok(letter) if letter == '\\' || special.contains(letter) => format!("\\{letter}"),
        Ok(letter @ ' '..='~') => letter.to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(unit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_reads_as_it_was_written() {
        let mut file = NodeFile::default();
        file.set("log.dirs", "/my data/größe\\x");
        file.set("odd: key", "two\nlines");
        let written = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(written.path(), file.text("A comment.").unwrap()).unwrap();
        assert_eq!(NodeFile::read(written.path()).unwrap().0, file.0);
    }
}
