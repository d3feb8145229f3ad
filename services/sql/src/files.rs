//! The paths under which DuckDB opens files: those of a table's folder, and files in memory.
//!
//! A file in memory has no name in any folder, so no copy of a record outlives the query, not even after a crash. Only Linux
//! has such files. Elsewhere the user's own DuckDB gets temporary files, and no confined DuckDB runs.

use std::collections::HashMap;
use std::fs::File;
use std::io;

use weir_bucket::Provider;
use weir_client::host::Caller;
use weir_delivery::service::Deliveries;
use weir_os::SharedFile;

use crate::syntax;

/// The most files in memory. It is below the usual limit of open files.
const MAX_IN_MEMORY: usize = 900;

/// The process that reads the files.
#[derive(Clone, Copy)]
pub enum Reader<'a> {
    /// The user's own DuckDB, with the user's access to folders and to buckets.
    User {
        /// The address of the object store from this machine, if not the one that the nodes use.
        s3_endpoint: Option<&'a str>,
    },
    /// A confined DuckDB on a node. It has no network and no extension, so the node downloads files for it.
    Confined {
        /// The node's deliveries.
        deliveries: &'a Deliveries,
        /// The user.
        caller: &'a dyn Caller,
    },
}

/// The files of one run of DuckDB.
pub(crate) struct Files {
    pub(crate) is_confined: bool,
    /// The memory that is left for files.
    pub(crate) room_bytes: u64,
    pub(crate) in_memory: Vec<SharedFile>,
    /// The path of each file in memory, by the URL that stands for it.
    kept: HashMap<String, String>,
    /// Each path that a view names, and the pattern that matches only this path.
    pub(crate) used: Vec<String>,
}

impl Files {
    pub(crate) fn new(is_confined: bool, room_bytes: u64) -> Self {
        Self { is_confined, room_bytes, in_memory: Vec::new(), kept: HashMap::new(), used: Vec::new() }
    }

    /// Makes `url` stand for a file in memory, which nothing can change any more.
    pub(crate) fn keep(&mut self, url: &str, content: &[u8]) -> Result<(), String> {
        if !self.has_room(1, content.len() as u64) {
            return Err(format!("its files do not fit into the query's memory ({})", self.limit_name()));
        }
        let file = SharedFile::new("weir-sql", content)
            .map_err(|error| format!("a file cannot be kept in memory: {error}"))?;
        // A confined process inherits the files. The user's DuckDB may have a launcher that closes them.
        let path = if self.is_confined { file.inherited_path() } else { file.path() };
        self.kept.insert(url.to_owned(), path);
        self.in_memory.push(file);
        self.room_bytes -= content.len() as u64;
        Ok(())
    }

    /// Whether `count` more files with `bytes` in all can be kept.
    pub(crate) fn has_room(&self, count: usize, bytes: u64) -> bool {
        bytes <= self.room_bytes && self.in_memory.len() + count <= MAX_IN_MEMORY
    }

    /// The setting or the option that limits the memory.
    pub(crate) fn limit_name(&self) -> &'static str {
        if self.is_confined { "console.sql.memory.bytes" } else { "--max-bytes" }
    }

    /// Returns the quoted paths of these files, with commas between them.
    pub(crate) fn list<'a>(&mut self, urls: impl Iterator<Item = &'a String>) -> Result<String, String> {
        let mut quoted = Vec::new();
        for url in urls {
            let path = self.path(url)?.to_owned();
            let pattern = syntax::pattern(&path);
            quoted.push(syntax::text(&pattern));
            self.used.extend((pattern != path).then_some(pattern));
            self.used.push(path);
        }
        Ok(quoted.join(", "))
    }

    /// Returns the path of a file, if the reader can open it.
    pub(crate) fn path<'a>(&'a self, url: &'a str) -> Result<&'a str, String> {
        if let Some(path) = self.kept.get(url) {
            return Ok(path);
        }
        if is_in_bucket(url) && !self.is_confined {
            return Ok(url);
        }
        let path = url.strip_prefix("file://").or(url.strip_prefix("file:")).unwrap_or(url);
        if self.is_confined && (!path.starts_with('/') || path.split('/').any(|part| part == "..")) {
            return Err(format!("the file {path} is outside its folder"));
        }
        match File::open(path) {
            Ok(_) => Ok(path),
            Err(error) if self.is_confined => Err(format!("this node cannot open {path}: {error}")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(format!(
                "there is no file {path} here; if the node runs on another machine or in a container, run `weir sql` \
                 there, mount its folder under the same path, or deliver to a bucket"
            )),
            Err(error) => {
                Err(format!("cannot open {path}: {error}; run `weir sql` as a user who may read the node's folder"))
            }
        }
    }
}

pub(crate) fn is_in_bucket(url: &str) -> bool {
    Provider::of(url).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_in_memory_cannot_be_changed_and_counts_against_the_room() {
        let mut files = Files::new(false, 5);
        files.keep("a", b"abc").unwrap();
        let path = files.path("a").unwrap().to_owned();
        assert!(std::fs::write(&path, "x").is_err());
        assert_eq!(std::fs::read(&path).unwrap(), b"abc");
        assert!(files.keep("b", b"abc").is_err());
    }

    #[test]
    fn a_confined_reader_gets_no_url_and_no_way_out_of_a_folder() {
        let files = Files::new(true, 0);
        assert_eq!(files.path("file:///dev/null"), Ok("/dev/null"));
        assert!(files.path("s3://bucket/a").is_err() && files.path("/dev/../dev/null").is_err());
    }
}
