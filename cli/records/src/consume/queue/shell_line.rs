//! Finds out what the exit status 126 or 127 says about the line of `--exec`: a program may be missing for every record, or
//! one record may have caused the status.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// Programs that run the program in their arguments.
const WRAPPERS: [&str; 5] = ["env", "exec", "nice", "nohup", "timeout"];

/// Whether the line is one pipeline whose last program cannot be started. It then fails alike for every record.
pub(super) fn lacks_program(line: &str) -> bool {
    let Some(command) = last_of_pipeline(line) else { return false };
    let is_prefix = |word: &&str| WRAPPERS.contains(word) || word.starts_with(|it: char| it.is_ascii_digit());
    let is_plain =
        |word: &&str| !word.starts_with('-') && word.chars().all(|it| it.is_alphanumeric() || "/._-+".contains(it));
    let mut words = command.split_whitespace().skip_while(is_prefix).take_while(is_plain);
    match words.next() {
        Some("sh" | "bash") => words.next().is_some_and(|file| !Path::new(file).is_file()),
        Some(program) if program.contains('/') => {
            let start = start_of_program(Path::new(program));
            start.is_none_or(|start| interpreter(&start).is_some_and(|it| !it.is_file()))
        }
        Some(program) => {
            // Only the shell knows its builtins.
            let mut ask = Command::new("/bin/sh");
            ask.args(["-c", "command -v \"$0\"", program]).stdin(Stdio::null());
            ask.output().is_ok_and(|answer| !answer.status.success())
        }
        None => false,
    }
}

/// The command that gives the line its exit status; `None` if that may depend on the record.
fn last_of_pipeline(line: &str) -> Option<&str> {
    let mut quote = None;
    let mut start = 0;
    for (place, character) in line.char_indices() {
        match (quote, character) {
            (Some(open), _) if character == open => quote = None,
            (Some('\''), _) => {}
            (_, '\\' | '`') | (None, ';' | '&' | '(' | '#' | '\n') => return None,
            (None, '\'' | '"') => quote = Some(character),
            (None, '|') if place == start => return None,
            (None, '|') => start = place + 1,
            _ => {}
        }
    }
    Some(&line[start..])
}

/// Whether the line does nothing but run a script that exists, so that its exit status is the script's own. Any other line
/// may have a typing error, also behind a program such as `timeout`.
pub(super) fn only_runs_script(line: &str) -> bool {
    if line.contains(['|', ';', '&', '`', '(', '\n']) {
        return false;
    }
    let mut words = line.split_whitespace();
    match words.next() {
        Some("sh" | "bash") => words.next().is_some_and(|file| Path::new(file).is_file()),
        Some(program) if program.contains('/') => is_script(Path::new(program)),
        Some(program) => std::env::var_os("PATH")
            .is_some_and(|all| std::env::split_paths(&all).any(|directory| is_script(&directory.join(program)))),
        None => false,
    }
}

/// Whether the file is executable, and names an interpreter that exists.
fn is_script(path: &Path) -> bool {
    start_of_program(path).is_some_and(|start| interpreter(&start).is_some_and(Path::is_file))
}

/// The first bytes of an executable file, as far as they can be read.
fn start_of_program(path: &Path) -> Option<Vec<u8>> {
    fs::metadata(path).ok().filter(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)?;
    let mut start = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(256).read_to_end(&mut start));
    Some(start)
}

fn interpreter(start: &[u8]) -> Option<&Path> {
    let name = start.strip_prefix(b"#!")?.split(|byte| b" \t\n".contains(byte)).find(|it| !it.is_empty())?;
    Some(Path::new(OsStr::from_bytes(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_script_that_can_start_answers_for_its_exit_status() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("work.sh");
        let runs = |line: &str, text: &str, mode: u32| {
            fs::write(&path, text).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            only_runs_script(&line.replace("FILE", path.to_str().unwrap()))
        };
        let script = "#!/bin/sh\nmissing-tool\n";
        assert!(runs("FILE --fast", script, 0o755) && runs("sh FILE", script, 0o644));
        assert!(!runs("FILE", script, 0o644) && !runs("FILE", "#!/bin/hs\n", 0o755));
        for typo in ["FILEx", "sh FILEx", "FILE | wrok", "env FILEx"] {
            assert!(!runs(typo, script, 0o755), "{typo}");
        }
    }

    #[test]
    fn a_program_is_missing_only_if_no_record_can_change_that() {
        for typo in ["./wrok.sh", "wrok --fast", "jq '.a | .b;' | ./wrok.sh", "timeout 5s ./wrok.sh", "sh wrok.sh"] {
            assert!(lacks_program(typo), "{typo}");
        }
        for line in ["cat | sh", "exit 127", "grep -q a && wrok", "true || wrok", "$RECORD_KEY", "timeout -s KILL 5 sh"]
        {
            assert!(!lacks_program(line), "{line}");
        }
    }
}
