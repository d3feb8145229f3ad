//! Passwords: from a file, from the terminal, or newly made. No error quotes one, and none is ever an argument.

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use weir_protocol::sasl::{Secret, random_bytes};

use super::text;
use crate::error::{CommandError, Failure};

/// The longest file or line that is read.
const MAX_BYTES: u64 = 4096;

static MAY_ASK: AtomicBool = AtomicBool::new(true);

#[derive(Debug, thiserror::Error)]
#[error("{} {fault}", .path.display())]
struct NoPassword {
    path: PathBuf,
    fault: &'static str,
}

impl Failure for NoPassword {
    fn hint(&self) -> Option<String> {
        Some("the file must hold the password alone, in one line of UTF-8".to_owned())
    }
}

/// The password in a file, which may be a pipe.
pub fn read(path: &Path) -> Result<Secret, CommandError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes));
    // A word that does not look like a path may be the password itself.
    let is_path = path.to_string_lossy().contains(['/', '.']) || path.exists();
    let shown = if is_path { path.to_owned() } else { "the password's file (the option takes a path)".into() };
    read.map_err(|source| CommandError::File { path: shown, source })?;
    Ok(parse(bytes).map_err(|fault| NoPassword { path: path.to_owned(), fault })?)
}

/// Takes the one line of a file. Blanks at its ends may or may not be meant, so they are refused.
fn parse(bytes: Vec<u8>) -> Result<Secret, &'static str> {
    if bytes.len() as u64 > MAX_BYTES {
        return Err("is too long for a password");
    }
    let text = text::utf8(&bytes).map_err(|_| "is not text in UTF-8")?;
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    match (lines.next(), lines.next()) {
        (None, _) => Err("is empty"),
        (_, Some(_)) => Err("has several lines"),
        (Some(line), _) if line.trim() != line => Err("has a blank before or after the password"),
        (Some(line), _) if line.contains(char::is_control) => Err("has a control character"),
        (Some(line), _) => Ok(Secret::new(line)),
    }
}

/// Keeps this process from asking: it completes a word for a shell.
pub fn never_ask() {
    MAY_ASK.store(false, Ordering::Relaxed);
}

/// Asks on the terminal, without an echo. `None` if no person can answer, or the answer is empty.
pub fn ask(question: &str) -> Option<Secret> {
    if !MAY_ASK.load(Ordering::Relaxed) || !io::stderr().is_terminal() {
        return None;
    }
    // The prompt uses the terminal itself, because standard input may carry records.
    let terminal = OpenOptions::new().read(true).write(true).open("/dev/tty").ok()?;
    let usual = tcgetattr(&terminal).ok()?;
    let mut silent = usual.clone();
    silent.local_modes.remove(LocalModes::ECHO);
    silent.local_modes.insert(LocalModes::ECHONL);
    tcsetattr(&terminal, OptionalActions::Flush, &silent).ok()?;
    let mut line = String::new();
    let asked = write!(&terminal, "{}: ", crate::terminal::escaped(question, &[]));
    let answered = asked.and_then(|()| BufReader::new((&terminal).take(MAX_BYTES)).read_line(&mut line));
    tcsetattr(&terminal, OptionalActions::Now, &usual).ok().and(answered.ok())?;
    Some(line.trim_end_matches(['\r', '\n'])).filter(|line| !line.is_empty()).map(Secret::new)
}

/// A password of 160 random bits, in letters and digits that no file format or shell escapes.
pub fn generate() -> String {
    const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
    random_bytes::<32>().iter().map(|byte| char::from(LETTERS[usize::from(*byte) % LETTERS.len()])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_and_a_byte_order_mark_are_no_part_of_a_password() {
        for bytes in ["a ü", "a ü\n", "\u{feff}a ü\r\n", "\na ü\n \n"].map(Vec::from) {
            assert_eq!(parse(bytes), Ok(Secret::new("a ü")));
        }
    }

    #[test]
    fn a_file_that_may_mean_several_passwords_is_refused() {
        assert_eq!(parse(b"alice\nsecret\n".into()), Err("has several lines"));
        assert_eq!(parse(b"secret \n".into()), Err("has a blank before or after the password"));
        assert_eq!(parse(b"gr\xfcn\n".into()), Err("is not text in UTF-8"));
        assert_eq!(parse(b"\n".into()), Err("is empty"));
    }
}
