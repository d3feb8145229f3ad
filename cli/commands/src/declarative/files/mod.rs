//! Reads a file, or all YAML files below a folder, into a [`Declaration`]. One unreadable file fails the whole set.
//!
//! | file | owns |
//! |---|---|
//! | `yaml`, `node` | the syntax; typed access to values |
//! | `native`, `strimzi` | the two forms of a document |
//! | `delivery`, `link`, `schema` | the entries of these kinds |
//! | `declaration` | the declared items, and the checks that both forms share |
//! | `mistake` | errors with file, line and key |

mod declaration;
mod delivery;
mod link;
mod mistake;
pub(super) mod native;
mod node;
mod schema;
mod strimzi;
#[cfg(test)]
pub(super) mod tests;
mod yaml;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

pub(crate) use declaration::{Declaration, Declared};
pub(super) use mistake::Mistake;

use crate::error::{CommandError, Failure};

const MAX_FILE_BYTES: u64 = 64 << 20;
/// Ends a circle of symbolic links.
const MAX_FOLDER_DEPTH: usize = 16;

#[derive(Debug, thiserror::Error)]
#[error("the folder {} has no .yaml or .yml file", .0.display())]
struct NoFiles(PathBuf);

impl Failure for NoFiles {
    fn hint(&self) -> Option<String> {
        Some("check the path; `weir export` prints a first file".to_owned())
    }
}

/// Reports the first mistake of each file.
pub(crate) fn read(path: &Path) -> Result<Declaration, CommandError> {
    let path = if path == Path::new("-") { Path::new("/dev/stdin") } else { path };
    let folder = path.is_dir().then(|| path.to_owned());
    let files = if folder.is_some() { yaml_files(path, 0)? } else { vec![path.to_owned()] };
    if files.is_empty() {
        return Err(NoFiles(path.to_owned()).into());
    }
    let mut declaration = Declaration { folder, ..Declaration::default() };
    note_neighbours(&mut declaration, path);
    let mut mistakes = Vec::new();
    for file in files {
        let bytes = contents(&file).map_err(|source| CommandError::File { path: file.clone(), source })?;
        mistakes.extend(add_file(&mut declaration, &file, &bytes).err().map(CommandError::from));
    }
    CommandError::all(mistakes).map(|()| declaration)
}

/// Has no effect for a folder or a pipe.
fn note_neighbours(declaration: &mut Declaration, path: &Path) {
    let Some(file) = path.canonicalize().ok().filter(|it| it.is_file()) else { return };
    let name = |path: &Path| Some(path.file_name()?.to_string_lossy().into_owned());
    let entries = file.parent().and_then(|folder| fs::read_dir(folder).ok()).into_iter().flatten().flatten();
    declaration.neighbours = entries.map(|it| it.path()).filter(|it| *it != file).filter_map(|it| name(&it)).collect();
    declaration.file = name(&file);
}

fn add_file(declaration: &mut Declaration, file: &Path, bytes: &[u8]) -> Result<(), Mistake> {
    let documents = yaml::documents(file, bytes)?;
    if documents.iter().all(|document| matches!(document.content, node::Content::Null)) {
        declaration.empty_file = Some(file.to_owned());
    }
    for mut document in documents {
        if document.get("kind").is_some() {
            document.drop_nulls();
            strimzi::add(declaration, &document)?;
        } else if file.file_stem().is_some_and(|stem| stem == "kustomization") {
            declaration.warn(&document, "a file of Kustomize is skipped");
        } else {
            native::add(declaration, &document)?;
        }
    }
    Ok(())
}

/// Hidden names are skipped: `.git`, and the second copy of each file in a mounted ConfigMap.
fn yaml_files(folder: &Path, depth: usize) -> Result<Vec<PathBuf>, CommandError> {
    let failed = |source| CommandError::File { path: folder.to_owned(), source };
    if depth > MAX_FOLDER_DEPTH {
        return Err(failed(io::Error::other(format!("more than {MAX_FOLDER_DEPTH} folders are nested"))));
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if name.starts_with('.') {
            continue;
        }
        // A broken link may stand for a folder, whose items would be pruned.
        let path = entry.path();
        if fs::metadata(&path).map_err(|source| CommandError::File { path: path.clone(), source })?.is_dir() {
            files.extend(yaml_files(&path, depth + 1)?);
        } else if name.ends_with(".yaml") || name.ends_with(".yml") {
            files.push(path);
        }
    }
    files.sort_unstable();
    Ok(files)
}

fn contents(file: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if File::open(file)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other(format!("it is larger than {} MiB; split it", MAX_FILE_BYTES >> 20)));
    }
    Ok(bytes)
}
