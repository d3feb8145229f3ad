//! Files that are made in memory and then written together. No file that exists is ever replaced.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::SetupError;

/// The permissions of a file. Only its owner may enter a directory.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mode {
    Secret = 0o600,
    Public = 0o644,
    Script = 0o755,
}

/// The files of a directory that does not exist yet, or is empty.
#[derive(Default)]
pub(super) struct Folder {
    files: Vec<(PathBuf, Mode, String)>,
}

impl Folder {
    pub(super) fn add(&mut self, name: impl Into<PathBuf>, mode: Mode, content: impl Into<String>) {
        self.files.push((name.into(), mode, content.into()));
    }

    /// Fails if there is anything at `dir` but an empty directory.
    pub(super) fn check_free(dir: &Path) -> Result<(), SetupError> {
        match fs::read_dir(dir).map(|mut entries| entries.next().is_none()) {
            Ok(true) => Ok(()),
            Ok(false) => Err(SetupError::new(format!("{} exists already, and is left as it is", dir.display()))
                .hinting("--dir names another folder; `weir security add-node HOST` adds a node to this one")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(SetupError::new(format!("cannot write into {}: {error}", dir.display()))),
        }
    }

    /// Writes all files below `dir` and returns their paths. After a failure, none of them is left.
    pub(super) fn write(&self, dir: &Path) -> Result<Vec<PathBuf>, SetupError> {
        Self::check_free(dir)?;
        let mut written = Vec::new();
        for (name, mode, content) in &self.files {
            let path = dir.join(name);
            if let Err(error) = create(&path, *mode, content, &mut written) {
                remove(dir, &written);
                return Err(SetupError::new(format!("cannot write {}: {error}", path.display())));
            }
        }
        Ok(written)
    }
}

fn create(path: &Path, mode: Mode, content: &str, created: &mut Vec<PathBuf>) -> io::Result<()> {
    path.parent().map_or(Ok(()), |parent| DirBuilder::new().recursive(true).mode(0o700).create(parent))?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode as u32).open(path)?;
    created.push(path.to_owned());
    file.write_all(content.as_bytes())?;
    file.sync_all()
}

/// Removes files that were just written, and the directories below `dir` that this leaves empty.
pub(super) fn remove(dir: &Path, written: &[PathBuf]) {
    // Failures are ignored here: the caller reports the error that caused the removal.
    for path in written {
        let _ = fs::remove_file(path);
        let _ = path.parent().filter(|parent| *parent != dir).map(fs::remove_dir);
    }
}
