//! The config providers that Kafka ships (KIP-297, KIP-421): values that are looked up in files and variables.
//!
//! | class | reference | value |
//! |---|---|---|
//! | `DirectoryConfigProvider` | `${name:DIRECTORY:FILE}` | the content of the file |
//! | `FileConfigProvider` | `${name:FILE:KEY}` | the key's value in the properties file |
//! | `EnvVarConfigProvider` | `${name:VARIABLE}` | the variable's value |
//!
//! As in Kafka, text refers to nothing unless `config.providers` has its name. Unlike in Kafka, a reference to something
//! that is missing is an error, and does not stay as text. Nor does a placeholder stay in a secret by which the node
//! admits others. No error shows a value.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use weir_protocol::ordered::Ordered;

use super::definition::{Definition, list};
use super::properties;

/// The key that lists the providers' names.
pub(super) const PROVIDERS: &str = "config.providers";

const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// The largest file that is read.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The providers of a node, by name. They hold variables, so there is no `Debug`.
#[derive(Clone, Default)]
pub struct Providers(BTreeMap<String, Provider>);

#[derive(Clone)]
enum Provider {
    /// These two have the value of `allowed.paths`, which is empty for any path.
    Directory(String),
    File(String),
    /// The variables that `allowlist.pattern` allows.
    Environment(BTreeMap<String, String>),
    /// The reason why it looks nothing up.
    Unusable(String),
}

/// A reference has no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("refers to the config provider {provider}, but {reason}")]
pub struct LookupError {
    provider: String,
    reason: String,
}

/// Whether `key` sets a provider's class or one of its parameters.
pub(super) fn is_about_a_provider(key: &str) -> bool {
    key.strip_prefix(PROVIDERS).is_some_and(|rest| rest.starts_with('.'))
}

/// Whether a node looks the key's value up again while it runs: keys, certificates and their passwords. No error or
/// answer shows these, so a client that sets one learns nothing of the node's files.
pub fn is_followed(definition: &Definition) -> bool {
    definition.name.starts_with("ssl.") && definition.is_sensitive()
}

/// Whether the node admits every client that knows the key's value. A wrong value of any other secret fails by itself.
pub(super) fn admits_clients(definition: &Definition) -> bool {
    ["delegation.token.secret.key", "sasl.jaas.config", "sasl.scram.first.credentials"].contains(&definition.name)
}

/// Whether `text` is the name of a provider or a variable.
fn is_name(text: &str) -> bool {
    text.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '_')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

impl Providers {
    pub(super) fn new(values: &BTreeMap<String, String>, environment: &BTreeMap<String, String>) -> Self {
        let provider = |name: &str| {
            let value = |key: &str| values.get(&format!("{PROVIDERS}.{name}.{key}")).map(|value| value.trim());
            let allowed_paths = || value("param.allowed.paths").unwrap_or_default().to_owned();
            match value("class").and_then(|class| class.strip_prefix(PACKAGE)) {
                Some("DirectoryConfigProvider") => Provider::Directory(allowed_paths()),
                Some("FileConfigProvider") => Provider::File(allowed_paths()),
                Some("EnvVarConfigProvider") => Provider::of_variables(value("param.allowlist.pattern"), environment),
                _ => Provider::Unusable(format!(
                    "{PROVIDERS}.{name}.class is none of DirectoryConfigProvider, FileConfigProvider and \
                     EnvVarConfigProvider in {PACKAGE}*, and other Java classes cannot be loaded"
                )),
            }
        };
        let names = list(values.get(PROVIDERS).map_or("", |names| names));
        Self(names.map(|name| (name.to_owned(), provider(name))).into_map())
    }

    /// Whether `text` has a placeholder that [`Self::resolve`] leaves as it is: a reference to a provider that is not listed,
    /// or a whole word such as `${NAME}` or `$(NAME)`, which a shell or Kubernetes should have replaced.
    pub(super) fn leaves_placeholder(&self, text: &str) -> bool {
        let is_unlisted = |after: &str| {
            let name = after.split_once('}').and_then(|(inner, _)| inner.split_once(':')).map(|(name, _)| name);
            name.is_some_and(|name| is_name(name) && !self.0.contains_key(name))
        };
        let is_variable = |word: &str| {
            let within = |start, end| word.strip_prefix(start)?.strip_suffix(end);
            within("${", '}').or_else(|| within("$(", ')')).is_some_and(is_name)
        };
        let mut words = text.split(|letter: char| letter.is_whitespace() || "\"'=,;[]".contains(letter));
        text.split("${").skip(1).any(is_unlisted) || words.any(is_variable)
    }

    /// `text` with the value of each reference in its place. Reads files.
    pub fn resolve(&self, text: &str) -> Result<String, LookupError> {
        let (mut resolved, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once("${") {
            resolved.push_str(before);
            let reference = after.split_once('}').and_then(|(inner, behind)| Some((inner.split_once(':')?, behind)));
            match reference.and_then(|((name, place), behind)| Some((self.0.get(name)?, name, place, behind))) {
                Some((provider, name, place, behind)) => {
                    let error = |reason| LookupError { provider: name.to_owned(), reason };
                    resolved.push_str(&provider.look_up(place).map_err(error)?);
                    rest = behind;
                }
                None => {
                    resolved.push_str("${");
                    rest = after;
                }
            }
        }
        Ok(resolved + rest)
    }
}

impl Provider {
    fn of_variables(pattern: Option<&str>, environment: &BTreeMap<String, String>) -> Self {
        let Ok(allowed) = pattern.map(|pattern| fancy_regex::Regex::new(&format!("^(?:{pattern})$"))).transpose()
        else {
            return Self::Unusable("its allowlist.pattern is not a regular expression".to_owned());
        };
        let mut variables = environment.clone();
        variables
            .retain(|name, _| allowed.as_ref().is_none_or(|allowed| allowed.is_match(name.as_str()).unwrap_or(false)));
        Self::Environment(variables)
    }

    /// `place` is `PATH:KEY`, or a key alone.
    fn look_up(&self, place: &str) -> Result<String, String> {
        let (path, key) = place.split_once(':').unwrap_or(("", place));
        match self {
            Self::Unusable(reason) => Err(reason.clone()),
            Self::Environment(_) if !path.is_empty() => Err("a reference to a variable has no path".to_owned()),
            Self::Environment(variables) => {
                let missing = || format!("the variable {key} is not set, or allowlist.pattern does not allow it");
                variables.get(key).cloned().ok_or_else(missing)
            }
            _ if path.is_empty() => Err("the reference has no path: write ${PROVIDER:PATH:KEY}".to_owned()),
            Self::Directory(_) if key.contains('/') => Err(format!("{key} is not the name of a file in {path}")),
            Self::Directory(allowed_paths) => {
                check_allowed(path, allowed_paths)?;
                let file = Path::new(path).join(key);
                String::from_utf8(read(&file)?).map_err(|_| format!("{} is not text in UTF-8", file.display()))
            }
            Self::File(allowed_paths) => {
                check_allowed(path, allowed_paths)?;
                let found = properties::parse(&read(Path::new(path))?).map_err(|error| format!("{path}, {error}"))?;
                let value = found.into_iter().rfind(|property| property.key == key).and_then(|it| it.value);
                value.ok_or_else(|| format!("{path} has no key {key} with a value in UTF-8"))
            }
        }
    }
}

/// Links are followed first, so that none leads out of the allowed paths.
fn check_allowed(path: &str, allowed_paths: &str) -> Result<(), String> {
    if allowed_paths.is_empty() {
        return Ok(());
    }
    let mut allowed = list(allowed_paths).filter_map(|allowed| fs::canonicalize(allowed).ok());
    let is_allowed = fs::canonicalize(path).is_ok_and(|path| allowed.any(|allowed| path.starts_with(allowed)));
    if is_allowed { Ok(()) } else { Err(format!("{path} is missing, or not below its allowed.paths")) }
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    let read = || {
        // Opening a pipe would wait for a writer.
        if !fs::metadata(path)?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let mut bytes = Vec::new();
        File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(io::Error::other(format!("it is larger than {MAX_FILE_BYTES} bytes")));
        }
        Ok(bytes)
    };
    read().map_err(|error| format!("{} cannot be read: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn providers(parameters: &[(&str, &str)]) -> Providers {
        let classes = [("dir", "Directory"), ("file", "File"), ("env", "EnvVar"), ("vault", "Vault")];
        let classes = classes.map(|(name, class)| (format!("{name}.class"), format!("{PACKAGE}{class}ConfigProvider")));
        let parameters = parameters.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let values = classes.into_iter().chain(parameters).map(|(key, value)| (format!("{PROVIDERS}.{key}"), value));
        let values = values.chain([(PROVIDERS.to_owned(), "dir, file,env,vault".to_owned())]).collect();
        let environment = [("A", "1"), ("AB", "${env:A}")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        Providers::new(&values, &environment.into())
    }

    #[test]
    fn each_reference_gives_way_to_its_value_and_other_text_stays() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("f"), "a:b=first\nk=old\nk=new\n").unwrap();
        let resolve = |text: &str| providers(&[]).resolve(&text.replace('@', dir.path().to_str().unwrap())).unwrap();
        assert_eq!(resolve("${dir:@:f}"), "a:b=first\nk=old\nk=new\n");
        assert_eq!(resolve("user=${env:A} password=${file:@/f:k};"), "user=1 password=new;");
        assert_eq!(resolve("${env:AB}"), "${env:A}", "a value is not looked up again");
        assert_eq!(resolve("${other:A} ${A} ${${env::A} ${env:A"), "${other:A} ${A} ${1 ${env:A");
    }

    #[test]
    fn a_placeholder_that_nothing_replaces_is_found_and_a_password_with_a_dollar_is_none() {
        let leaves = |text| providers(&[]).leaves_placeholder(text);
        for text in ["password=\"${other:/a:b}\"]", "a${other:B}c", "${env:A} ${A:-b}", "password=${A}]", "$(A_B)"] {
            assert!(leaves(text), "{text}");
        }
        for text in ["password=\"${dir:/a:b}\"", "pa$$word", "x${A}y", "${1:2}", "${a:b", "$(a b)"] {
            assert!(!leaves(text), "{text}");
        }
    }

    #[test]
    fn a_reference_without_a_value_or_beyond_what_is_allowed_says_why() {
        let dir = tempfile::tempdir().unwrap();
        let (root, inner) = (dir.path().to_str().unwrap(), dir.path().join("inner"));
        fs::create_dir(&inner).unwrap();
        fs::write(dir.path().join("f"), "k=secret").unwrap();
        fs::write(inner.join("f"), "k=allowed").unwrap();
        std::os::unix::fs::symlink("../f", inner.join("link")).unwrap();
        let inner = inner.to_str().unwrap();
        let providers = providers(&[
            ("dir.param.allowed.paths", inner),
            ("file.param.allowed.paths", inner),
            ("env.param.allowlist.pattern", "A"),
        ]);
        let resolve = |text: &str| providers.resolve(&text.replace('@', root));
        assert_eq!(resolve("${file:@/inner/f:k} ${env:A}").unwrap(), "allowed 1");
        for (text, words) in [
            ("${dir:@:f}", "not below its allowed.paths"),
            ("${dir:@/inner/..:f}", "not below its allowed.paths"),
            ("${file:@/inner/link:k}", "not below its allowed.paths"),
            ("${dir:@/inner:../f}", "not the name of a file"),
            ("${dir:@/inner:absent}", "No such file"),
            ("${file:@/inner:k}", "not a regular file"),
            ("${file:@/inner/f:absent}", "has no key absent"),
            ("${file:k}", "has no path"),
            ("${env:AB}", "allowlist.pattern does not allow it"),
            ("${vault:a:b}", "other Java classes cannot be loaded"),
        ] {
            let error = resolve(text).unwrap_err().to_string();
            assert!(error.contains(words) && !error.contains("secret"), "{error}");
        }
    }
}
