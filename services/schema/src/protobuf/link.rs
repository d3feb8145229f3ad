//! Resolves imports and type names. An import is a reference or a built-in file, and never a file on disk.

use std::collections::{BTreeSet, HashMap, HashSet};

use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::editions::{self, Edition};
use super::limits::{MAX_IMPORT_DEPTH, MAX_ITEMS, MAX_MEMBERS, at_most};
use super::source::SubmittedFile;
use super::{builtin, check, tree};
use crate::terms::Import;

/// The path of the schema's own file. No import can have it, since imports are relative.
const ROOT: &str = "/schema";

/// Links `written` with the files that it imports. The result has the same declarations in the same order.
pub(super) fn link(written: &FileDescriptorProto, imports: &[Import<'_>]) -> Result<FileDescriptor, String> {
    let mut linker = Linker { texts: imports.iter().map(|it| (it.name, it.text)).collect(), ..Linker::default() };
    linker.add(ROOT, written.clone())?;
    check_extensions(&linker.pool)?;
    Ok(linker.pool.get_file_by_name(ROOT).expect("the file was added"))
}

/// Refuses two extensions with one number. `prost-reflect` accepts them, and then panics at a value.
pub(super) fn check_extensions(pool: &DescriptorPool) -> Result<(), String> {
    for message in pool.all_messages() {
        at_most(MAX_MEMBERS, message.extensions().len(), message.full_name(), "extensions")?;
        let mut numbers = HashSet::new();
        if let Some(second) = message.extensions().find(|it| !numbers.insert(it.number())) {
            return Err(format!("two extensions of {} have the number {}", message.full_name(), second.number()));
        }
    }
    Ok(())
}

#[derive(Default)]
struct Linker<'a> {
    texts: HashMap<&'a str, &'a str>,
    pool: DescriptorPool,
    /// For each file in the pool, the files that an import of it makes visible.
    exports: HashMap<String, BTreeSet<String>>,
    /// The files that wait for an import.
    chain: Vec<String>,
    declarations: usize,
}

impl Linker<'_> {
    fn add(&mut self, path: &str, mut file: FileDescriptorProto) -> Result<(), String> {
        at_most(MAX_IMPORT_DEPTH, self.chain.len(), "the schema", "levels of imports")?;
        self.count(check::declarations(&file))?;
        if editions::is_since_2024(&file) {
            // Clients send no references for the files that only options need.
            let mut paths = editions::descriptor::take_option_imports(&mut file);
            paths.retain(|path| self.texts.contains_key(&**path) || builtin::text(path).is_some());
            file.dependency.extend(paths);
        }
        if Edition::of(&file).is_some() {
            editions::features::apply(&mut file).map_err(|reason| within(path, reason))?;
        }
        strip(&mut file);
        // `prost-reflect` misses public imports of the second level, so each file gets a flat list.
        let public: HashSet<_> = file.public_dependency.drain(..).collect();
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::from([path.to_owned()]));
        self.chain.push(path.to_owned());
        for (index, import) in (0..).zip(&file.dependency) {
            if !self.exports.contains_key(import) {
                self.add(import, self.open(import)?)?;
            }
            self.count(self.exports[import].len() - 1)?;
            visible.extend(self.exports[import].iter().cloned());
            if public.contains(&index) {
                exported.extend(self.exports[import].iter().cloned());
            }
        }
        self.chain.pop();
        self.exports.insert(path.to_owned(), exported);
        file.name = Some(path.to_owned());
        file.dependency = visible.into_iter().collect();
        self.pool.add_file_descriptor_proto(file).map_err(|error| within(path, error.to_string()))
    }

    fn open(&self, path: &str) -> Result<FileDescriptorProto, String> {
        if self.chain.iter().any(|it| it == path) {
            return Err(format!("the imports form a circle: {} -> {path}", self.chain[1..].join(" -> ")));
        }
        if let Some(file) = builtin::well_known(path) {
            return Ok(file);
        }
        let builtin = builtin::text(path);
        let text = self.texts.get(path).copied().or(builtin.as_deref());
        let text = text.ok_or_else(|| format!("the import {path:?} is unknown: add a reference with that name"))?;
        SubmittedFile::of(text).read(None).map_err(|reason| within(path, reason))
    }

    fn count(&mut self, declarations: usize) -> Result<(), String> {
        self.declarations += declarations;
        at_most(MAX_ITEMS, self.declarations, "the schema with its imports", "declarations")
    }
}

fn within(path: &str, reason: String) -> String {
    if path == ROOT { reason } else { format!("in the import {path:?}, {reason}") }
}

/// Removes what payloads do not depend on. Options may thus be undeclared, as other registries allow.
fn strip(file: &mut FileDescriptorProto) {
    file.weak_dependency.clear();
    tree::edit_messages(file, |_, message| {
        message.reserved_range = Vec::new();
        message.reserved_name = Vec::new();
        separate_names(message);
        if tree::is_entry(message) {
            message.options.get_or_insert_default().map_entry = Some(true);
        }
    });
    tree::edit_fields(file, |field| {
        if let Some(options) = &mut field.options {
            options.packed = options.packed.or(tree::flag(&options.uninterpreted_option, "packed"));
        }
    });
    tree::edit_enums(file, |_, declaration| {
        declaration.reserved_range = Vec::new();
        declaration.reserved_name = Vec::new();
        if let Some(options) = &mut declaration.options {
            options.allow_alias = tree::flag(&options.uninterpreted_option, "allow_alias");
        }
    });
    tree::edit_options(file, |_, _, options| *options = Vec::new());
}

/// The name of a linked field without the suffix of [`separate_names`].
pub(super) fn written_name(linked: &str) -> &str {
    linked.split_once('#').map_or(linked, |(name, _)| name)
}

/// Appends its number to a field such as `username` after `user_name`, and keeps its name in JSON.
/// Today's compilers accept such a pair, but `prost-reflect` does not.
fn separate_names(message: &mut DescriptorProto) {
    let (mut exact, mut folded) = (HashSet::new(), HashSet::new());
    for field in &mut message.field {
        if exact.insert(field.name().to_owned()) && !folded.insert(field.name().replace('_', "").to_ascii_lowercase()) {
            field.json_name = field.json_name.take().or_else(|| Some(tree::camel_case(field.name())));
            field.name = Some(format!("{}#{}", field.name(), field.number()));
        }
    }
}
