//! A tree of `.proto` files on disk, with their imports found as `protoc` finds them.
//!
//! The subject of a file is its import path, which is where Confluent's serializers register and look up imports.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

use weir_admin::schemas::context;
use weir_schema::{Format, Schema};

use super::schema_file::read_text;
use super::stored::Reference;
use super::{Catalog, Definition, Place, Stored};
use crate::error::{CommandError, Failure};

/// The most files of a tree, the most bytes in them, and the most entries of its folders that are looked at.
const MAX_FILES: usize = 10_000;
const MAX_BYTES: usize = 128 << 20;
const MAX_ENTRIES: usize = 1_000_000;
/// Every registry has these files itself.
const WELL_KNOWN: &str = "google/protobuf/";

/// The files. Each is in the catalog as the version [`Self::LOCAL`] of its subject.
#[derive(Debug, Default)]
pub struct ProtoTree {
    pub catalog: Catalog,
    /// The file of each subject.
    pub paths: BTreeMap<String, PathBuf>,
    size_bytes: usize,
}

#[derive(Debug, thiserror::Error)]
enum TreeError {
    #[error("{} has no .proto file", .0.display())]
    Empty(PathBuf),
    #[error(
        "the tree has more than {MAX_FILES} .proto files, {MAX_BYTES} bytes or {MAX_ENTRIES} entries: name a smaller folder"
    )]
    TooLarge,
    #[error("{} and {} would both be the subject {subject}", .first.display(), .second.display())]
    SameSubject { subject: String, first: PathBuf, second: PathBuf },
    #[error("{} is not valid: {reason}", .path.display())]
    Invalid { path: PathBuf, reason: String },
    #[error("{} imports {import}, which is in none of the folders", .path.display())]
    Unresolved { path: PathBuf, import: String },
    #[error("no file imports {0}, which --reference names")]
    Unused(String),
}

impl Failure for TreeError {
    fn hint(&self) -> Option<String> {
        let Self::Unresolved { import, .. } = self else { return None };
        Some(format!(
            "-I FOLDER names the folder at which that path begins, --reference {import}=SUBJECT a registered schema"
        ))
    }
}

impl ProtoTree {
    /// The version of a file that is not registered yet. No registry has it.
    pub const LOCAL: i32 = 0;

    /// All files below `folder`, and those that they import. `named` are the imports that are registered already.
    pub fn of_folder(folder: &Path, includes: &[PathBuf], named: &[Reference]) -> Result<Self, CommandError> {
        let roots = [includes, &[folder.to_owned()]].concat();
        let absolute_roots = roots.iter().map(|root| absolute(root)).collect::<Result<Vec<_>, _>>()?;
        let mut tree = Self::default();
        for relative in proto_files(folder)? {
            let file = absolute_roots[includes.len()].join(&relative);
            let name = absolute_roots.iter().find_map(|root| file.strip_prefix(root).ok()).unwrap_or(&relative);
            if !name.starts_with(WELL_KNOWN) {
                tree.add(name.to_string_lossy().into_owned(), folder.join(&relative))?;
            }
        }
        if tree.paths.is_empty() {
            return Err(TreeError::Empty(folder.to_owned()).into());
        }
        tree.with_imports(&roots, named)
    }

    /// One file for `subject`, and those that it imports. Their subjects are in the same context.
    pub fn of_file(
        subject: &str,
        file: &Path,
        includes: &[PathBuf],
        named: &[Reference],
    ) -> Result<Self, CommandError> {
        includes.iter().try_for_each(|root| absolute(root).map(drop))?;
        let mut tree = Self::default();
        tree.add(context::qualify(context::DEFAULT_CONTEXT, subject).into_owned(), file.to_owned())?;
        tree.with_imports(includes, named)
    }

    /// The subjects and their schemas, each after those that it imports.
    pub fn in_order(&self) -> Vec<(&str, &Definition)> {
        let ordered = self.catalog.references_first(self.paths.keys().map(|subject| local(subject)));
        let files = ordered.into_iter().filter(|(place, _)| place.version == Self::LOCAL);
        files.map(|(place, stored)| (&*place.subject, &stored.definition)).collect()
    }

    /// Parses a file, once the catalog also has the registered versions that the tree refers to.
    pub fn parse(&self, subject: &str, definition: &Definition) -> Result<Schema, CommandError> {
        self.catalog.parse(subject, definition).map_err(|error| self.invalid(subject, error.0))
    }

    fn add(&mut self, subject: String, path: PathBuf) -> Result<(), CommandError> {
        if let Some(first) = self.paths.get(&subject) {
            return Err(TreeError::SameSubject { first: first.clone(), second: path, subject }.into());
        }
        let schema = read_text(&path)?;
        self.size_bytes += schema.len();
        if self.paths.len() == MAX_FILES || self.size_bytes > MAX_BYTES {
            return Err(TreeError::TooLarge.into());
        }
        let definition =
            Definition { schema, schema_type: Some(Format::Protobuf.name().to_owned()), ..Definition::default() };
        self.catalog.versions.insert(local(&subject), Stored { definition, ..Stored::default() });
        self.paths.insert(subject, path);
        Ok(())
    }

    /// Gives each file its references, and adds the files that they name.
    fn with_imports(mut self, roots: &[PathBuf], named: &[Reference]) -> Result<Self, CommandError> {
        let mut unused: BTreeSet<_> = named.iter().map(|it| &it.name).collect();
        let mut pending: Vec<_> = self.paths.keys().rev().cloned().collect();
        while let Some(subject) = pending.pop() {
            let text = &self.catalog.versions[&local(&subject)].definition.schema;
            let mut references = Vec::new();
            for import in Schema::protobuf_imports(text).map_err(|error| self.invalid(&subject, error.0))? {
                if let Some(reference) = named.iter().find(|it| it.name == import) {
                    unused.remove(&reference.name);
                    references.push(reference.clone());
                    continue;
                }
                let reference = Reference { name: import.clone(), subject: import, version: Self::LOCAL };
                let target = reference.place(&subject).subject;
                if !self.paths.contains_key(&target) {
                    match find(roots, &reference.name) {
                        Some(path) => self.add(target.clone(), path)?,
                        None if Schema::is_built_in(&reference.name) => continue,
                        None => {
                            let path = self.paths[&subject].clone();
                            return Err(TreeError::Unresolved { path, import: reference.name }.into());
                        }
                    }
                    pending.push(target);
                }
                references.push(reference);
            }
            self.catalog.versions.entry(local(&subject)).or_default().definition.references = references;
        }
        unused.pop_first().map_or(Ok(self), |name| Err(TreeError::Unused(name.clone()).into()))
    }

    fn invalid(&self, subject: &str, reason: String) -> CommandError {
        TreeError::Invalid { path: self.paths[subject].clone(), reason }.into()
    }
}

fn local(subject: &str) -> Place {
    Place { subject: subject.to_owned(), version: ProtoTree::LOCAL }
}

fn absolute(folder: &Path) -> Result<PathBuf, CommandError> {
    folder.join(".").canonicalize().map_err(|source| CommandError::File { path: folder.to_owned(), source })
}

/// The file of an import in the first root that has it. No import leads out of its root.
fn find(roots: &[PathBuf], import: &str) -> Option<PathBuf> {
    let is_inside = Path::new(import).components().all(|part| matches!(part, Component::Normal(_)));
    let paths = roots.iter().map(|root| root.join(import));
    paths.filter(|_| is_inside && !import.starts_with(WELL_KNOWN)).find(|path| path.is_file())
}

/// The `.proto` files below `folder`, relative to it. Hidden entries and links to folders are skipped.
fn proto_files(folder: &Path) -> Result<BTreeSet<PathBuf>, CommandError> {
    let mut files = BTreeSet::new();
    let mut pending = vec![PathBuf::new()];
    let mut entries = 0;
    while let Some(relative) = pending.pop() {
        let unreadable = |source| CommandError::File { path: folder.join(&relative), source };
        for entry in fs::read_dir(folder.join(&relative)).map_err(unreadable)? {
            entries += 1;
            if entries > MAX_ENTRIES {
                return Err(TreeError::TooLarge.into());
            }
            let entry = entry.map_err(unreadable)?;
            let path = relative.join(entry.file_name());
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            }
            if entry.file_type().map_err(unreadable)?.is_dir() {
                pending.push(path);
            } else if path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("proto")) {
                files.insert(path);
            }
        }
    }
    Ok(files)
}
