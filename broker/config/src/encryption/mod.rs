//! The master keys of encryption at rest, from a file, a setting or the output of a command.
//!
//! Each source gives the same text: keys of 32 bytes in base64, one a line or with commas between. The first key wraps the
//! ring keys, and the others only open them. The text is read when a start first needs it, and once. No error shows a part
//! of it.

mod command;

use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, str};

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_bucket::KeyWrap;
use weir_storage::encryption::{KEY_BYTES, MasterKeys};

use super::definition::ConfigError;
use super::key;
use super::secrets::HIDDEN;
use super::settings::Settings;

/// The setting that names a file with the keys.
pub const KEY_FILE: &str = "encryption.key.file";
/// The setting that holds the keys.
pub const KEY: &str = "encryption.key";
/// The setting that names a command which prints the keys.
pub const KEY_COMMAND: &str = "encryption.key.command";

/// The most bytes of the text. A wrong path may lead to a device without an end.
const MAX_TEXT_BYTES: u64 = 16 * 1024;

/// The place from which master keys come.
#[derive(Clone)]
pub enum KeySource {
    /// A file.
    File(PathBuf),
    /// The text itself.
    Text(String),
    /// The standard output of a command of the shell, which has this much time.
    Command(String, Duration),
}

impl KeySource {
    /// Reads the keys. The error is a sentence without its full stop.
    pub fn read(&self) -> Result<MasterKeys, String> {
        let (text, subject) = match self {
            Self::File(path) => {
                let text = File::open(path).and_then(read_text);
                (text.map_err(|error| format!("The file cannot be read: {error}"))?, "The file must hold")
            }
            Self::Text(text) => (text.clone().into_bytes(), "It must hold"),
            Self::Command(line, timeout) => (command::output(line, *timeout)?, "The command must print"),
        };
        parse(&text).map_err(|fault| {
            format!(
                "{subject} keys of 32 bytes in base64, as `openssl rand -base64 32` makes them, one a line or with \
                 commas between; {fault}"
            )
        })
    }

    fn setting(&self) -> &'static str {
        match self {
            Self::File(_) => KEY_FILE,
            Self::Text(_) => KEY,
            Self::Command(..) => KEY_COMMAND,
        }
    }

    fn refused(&self, reason: String) -> ConfigError {
        let value = if let Self::File(path) = self { path.display().to_string() } else { String::new() };
        ConfigError { key: self.setting().into(), value, reason }
    }
}

impl fmt::Debug for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.setting())
    }
}

/// Whether [`KEY`] is `none`, with which a node without a key may join an encrypted cluster.
pub(super) fn is_declined(settings: &Settings) -> bool {
    settings.set(KEY).is_some_and(|value| value.trim() == "none")
}

/// The source of a node's master keys, and what it gave.
#[derive(Debug)]
pub(super) struct Encryption {
    source: KeySource,
    keys: OnceLock<Result<Arc<MasterKeys>, ConfigError>>,
}

impl Encryption {
    /// `None` if no source is set. Reads no key.
    pub(super) fn of(settings: &Settings) -> Result<Option<Self>, ConfigError> {
        let timeout = Duration::from_millis(settings.get(key!("encryption.key.command.timeout.ms")));
        let sources = [KEY_FILE, KEY, KEY_COMMAND].into_iter().filter_map(|key| {
            let value = settings.set(key)?.trim();
            let source = match key {
                KEY_FILE => KeySource::File(value.into()),
                KEY => KeySource::Text(value.into()),
                _ => KeySource::Command(value.into(), timeout),
            };
            Some((source, value.is_empty()))
        });
        let (empty, given): (Vec<_>, Vec<_>) = sources.partition(|(_, is_empty)| *is_empty);
        match (&given[..], empty.first()) {
            ([], None) => Ok(None),
            ([(KeySource::File(path), _)], _) if parse(path.as_os_str().as_encoded_bytes()).is_ok() => {
                let reason = format!("It holds a key, and must name a file; {KEY} takes the key itself");
                Err(ConfigError { key: KEY_FILE.into(), value: HIDDEN.into(), reason })
            }
            ([_], _) if is_declined(settings) => Ok(None),
            ([(source, _)], _) => Ok(Some(Self { source: source.clone(), keys: OnceLock::new() })),
            // A variable that a template has failed to fill must not start a node that writes in the clear.
            ([], Some((source, _))) => {
                Err(source.refused("It is empty: give it a value, or remove it to store records in the clear".into()))
            }
            ([(first, _), (second, _), ..], _) => {
                Err(second.refused(format!("{} is set too, and the keys come from one place", first.setting())))
            }
        }
    }

    pub(super) fn keys(&self) -> Result<Arc<MasterKeys>, ConfigError> {
        let read = || self.source.read().map(Arc::new).map_err(|reason| self.source.refused(reason));
        self.keys.get_or_init(read).clone()
    }
}

/// The master keys, as a bucket uses them.
pub fn key_wrap(keys: Arc<MasterKeys>) -> Arc<dyn KeyWrap> {
    Arc::new(ForObjects(keys))
}

#[derive(Debug)]
struct ForObjects(Arc<MasterKeys>);

impl KeyWrap for ForObjects {
    fn master_ids(&self) -> Vec<String> {
        self.0.ids()
    }

    fn wrap(&self, ring_key: &[u8; KEY_BYTES]) -> Vec<u8> {
        self.0.wrap(ring_key)
    }

    fn unwrap(&self, wrapped: &[u8]) -> Option<[u8; KEY_BYTES]> {
        MasterKeys::open(Some(&self.0), wrapped).ok()
    }
}

/// Reads one byte more than a text may have.
fn read_text(from: impl Read) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    from.take(MAX_TEXT_BYTES + 1).read_to_end(&mut text)?;
    Ok(text)
}

/// The keys in `text`, which may have blank lines and comments after `#`. The error says what is wrong.
fn parse(text: &[u8]) -> Result<MasterKeys, String> {
    if text.len() as u64 > MAX_TEXT_BYTES {
        return Err(format!("there are more than {MAX_TEXT_BYTES} bytes"));
    }
    let text = str::from_utf8(text).map_err(|_| "these bytes are not UTF-8 text")?;
    let lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']).filter_map(|line| line.split('#').next());
    let words = lines.flat_map(|line| line.split(',')).map(str::trim).filter(|word| !word.is_empty());
    let key = |(word, number): (&str, u32)| {
        let bytes = BASE64_STANDARD.decode(word).map_err(|_| format!("key {number} is not in base64"))?;
        <[u8; KEY_BYTES]>::try_from(bytes).map_err(|bytes| format!("key {number} has {} bytes", bytes.len()))
    };
    let keys = words.zip(1..).map(key).collect::<Result<Vec<_>, _>>()?;
    let (current, others) = keys.split_first().ok_or("there is none")?;
    Ok(MasterKeys::new(current, others))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::super::BrokerConfig;
    use super::*;

    fn encoded(byte: u8) -> String {
        BASE64_STANDARD.encode([byte; KEY_BYTES])
    }

    fn config(pairs: &[String]) -> Result<BrokerConfig, ConfigError> {
        BrokerConfig::new(Settings::load(None, std::iter::empty(), pairs).unwrap().0)
    }

    fn ids(pairs: &[String]) -> Result<Vec<String>, String> {
        let keys = config(pairs).and_then(|config| config.master_keys());
        keys.map(|keys| keys.map(|keys| keys.ids()).unwrap_or_default()).map_err(|error| error.to_string())
    }

    #[test]
    fn each_source_gives_the_same_keys() {
        let (file, new, old) = (tempfile::NamedTempFile::new().unwrap(), encoded(2), encoded(1));
        std::fs::write(file.path(), format!("\u{feff}# The new one.\r\n{new}\r\n\r\n {old} # until May\r\n")).unwrap();
        let (path, expected) = (file.path().display(), MasterKeys::new(&[2; 32], &[[1; 32]]).ids());
        for pair in [format!("{KEY_FILE}={path}"), format!("{KEY}={new}, {old}"), format!("{KEY_COMMAND}=cat {path}")] {
            assert_eq!(ids(&[pair]), Ok(expected.clone()));
        }
        assert_eq!(ids(&[]), Ok(Vec::new()));
    }

    #[test]
    fn the_command_runs_once_and_only_when_the_keys_are_needed() {
        let calls = tempfile::NamedTempFile::new().unwrap();
        let config =
            config(&[format!("{KEY_COMMAND}=echo >>{}; echo {}", calls.path().display(), encoded(1))]).unwrap();
        let count = || calls.path().metadata().unwrap().len();
        assert_eq!(count(), 0);
        assert!([config.clone(), config].iter().all(|config| config.master_keys().is_ok()));
        assert_eq!(count(), 1);
    }

    #[test]
    fn what_gives_no_key_is_named_and_shows_no_secret() {
        let key = encoded(0x11);
        for (pairs, said) in [
            (vec![format!("{KEY_FILE}=/nowhere/master.key")], "/nowhere/master.key"),
            (vec![format!("{KEY_FILE}=/dev/zero")], "more than 16384 bytes"),
            (vec![format!("{KEY_FILE}=/dev/null")], "there is none"),
            (vec![format!("{KEY_FILE}={key}")], "It holds a key"),
            (vec![format!("{KEY}={key},{}", &key[..24])], "key 2 has 18 bytes"),
            (vec![format!("{KEY}={key}!")], "key 1 is not in base64"),
            (vec![format!("{KEY}=")], "It is empty"),
            (vec![format!("{KEY}={key}"), format!("{KEY_COMMAND}=echo {key}")], "encryption.key is set too"),
            (vec![format!("{KEY_COMMAND}=echo {key}; echo {key} >&2; exit 3")], "exit status: 3"),
            (vec![format!("{KEY_COMMAND}=yes {key}")], "more than 16384 bytes"),
            (
                vec![format!("{KEY_COMMAND}=echo {key}; sleep 60"), format!("{KEY_COMMAND}.timeout.ms=50")],
                "within 50 ms",
            ),
        ] {
            let error = ids(&pairs).unwrap_err();
            assert!(error.contains(said) && !error.contains(&key[..8]), "{error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn keys_are_found_between_any_separators_and_no_text_panics(
            keys in prop::collection::vec((any::<[u8; KEY_BYTES]>(), "[ \t]{0,2}(,|\n|\r\n|#[ -~]{0,9}\n)[ \n]{0,2}"), 1..4),
            noise in prop::collection::vec(any::<u8>(), 0..60),
        ) {
            let text: String = keys.iter().map(|(key, gap)| BASE64_STANDARD.encode(key) + gap).collect();
            let keys: Vec<_> = keys.into_iter().map(|(key, _)| key).collect();
            prop_assert_eq!(parse(text.as_bytes()).unwrap().ids(), MasterKeys::new(&keys[0], &keys[1..]).ids());
            let _ = parse(&[text.as_bytes(), &noise].concat());
        }
    }
}
