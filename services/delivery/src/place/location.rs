//! The address of a folder, and the rules for it.

use std::path::{Path, PathBuf};

use weir_bucket::{CloudBucket, FILES_FOLDER, TABLES_FOLDER};

use crate::halt::Halt;

/// S3 allows 1024 bytes for a name, of which prefix and file need the rest.
const MAX_LOCATION_BYTES: usize = 400;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Location<'a> {
    Directory(&'a Path),
    S3 { bucket: &'a str, prefix: &'a str },
    Cloud { bucket: CloudBucket, prefix: &'a str },
}

impl<'a> Location<'a> {
    /// Also reads Hadoop's spellings, which catalogs use. An error does not repeat `url`, which may hold a password.
    pub(super) fn parse(url: &'a str) -> Result<Self, Halt> {
        let wrong =
            |cause| Halt::wait(cause, "use a URL of s3, gs or abfss, or the absolute path of a folder on the nodes");
        if url.len() > MAX_LOCATION_BYTES {
            return Err(Halt::wait(
                format!("the location has more than {MAX_LOCATION_BYTES} bytes"),
                "use a shorter one",
            ));
        }
        let after = |starts: [&str; 3]| starts.into_iter().find_map(|it| url.trim_end_matches('/').strip_prefix(it));
        let cloud = CloudBucket::split(url.trim_end_matches('/'))
            .map_err(|form| Halt::wait("the location names no bucket", form.to_string()))?;
        let (location, names) = if let Some((bucket, prefix)) = cloud {
            if prefix.is_empty() {
                return Ok(Self::Cloud { bucket, prefix });
            }
            (Self::Cloud { bucket, prefix }, prefix)
        } else if let Some(names) = after(["s3://", "s3a://", "s3n://"]) {
            let (bucket, prefix) = names.split_once('/').unwrap_or((names, ""));
            if !bucket.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte)) {
                return Err(wrong("the bucket's name has more than letters, digits, dots and hyphens"));
            }
            (Self::S3 { bucket, prefix }, names)
        } else {
            let path = after(["file://", "file:", ""]).filter(|path| path.starts_with('/'));
            let path = path.ok_or_else(|| wrong("the location is neither in a bucket nor in a folder"))?;
            (Self::Directory(Path::new(path)), &path[1..])
        };
        if names.split('/').any(|name| matches!(name, "" | "." | "..")) || names.contains(char::is_control) {
            return Err(wrong("the location has //, . or .. in its path, or a control character"));
        }
        Ok(location)
    }
}

/// Whether the folder is the storage of a table in Amazon S3 Tables, which has neither listings nor deletions.
pub(crate) fn is_in_s3_tables(url: &str) -> bool {
    matches!(Location::parse(url), Ok(Location::S3 { bucket, .. }) if bucket.ends_with("--table-s3"))
}

/// The way from `own`, the top of Weir's objects, to `path`; `None` if the two lie apart.
///
/// A table removes unknown files, so a place above Weir's objects is refused like one among them.
pub(super) fn within_own<'a>(own: &Path, path: &'a Path) -> Result<Option<&'a str>, Halt> {
    let way = path.strip_prefix(own).ok().and_then(Path::to_str);
    let top = way.and_then(|way| way.split_once('/')).map(|(top, _)| top);
    if matches!(top, Some(TABLES_FOLDER | FILES_FOLDER)) || !(path.starts_with(own) || own.starts_with(path)) {
        return Ok(way);
    }
    Err(Halt::wait("the location overlaps Weir's own objects", "name one beside bucket.url, or leave --to out"))
}

/// `path` without symbolic links, as far as it exists.
pub(super) fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let through =
        |start: &Path| Some(start.canonicalize().ok()?.iter().chain(path.strip_prefix(start).ok()?).collect());
    path.ancestors().find_map(through).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_has_one_meaning_or_is_refused() {
        assert_eq!(Location::parse("s3a://b/x/y/"), Ok(Location::S3 { bucket: "b", prefix: "x/y" }));
        assert_eq!(Location::parse("s3://b"), Ok(Location::S3 { bucket: "b", prefix: "" }));
        for url in ["/a/b", "file:/a/b", "file:///a/b/"] {
            assert_eq!(Location::parse(url), Ok(Location::Directory(Path::new("/a/b"))));
        }
        let odd = ["", "/", "a", "s3://", "s3:///a", "s3://../a", "s3://k:hunter2@b", "s3://b//a", "/a/../b", "/a\n"];
        for url in odd.into_iter().chain(["gs://lake/../a", "hdfs://lake/a", "file://host/a", &"/a".repeat(201)]) {
            assert!(!Location::parse(url).unwrap_err().to_string().contains("hunter2"));
        }
    }

    #[test]
    fn only_tables_and_files_may_lie_among_the_own_objects() {
        let judge = |path| within_own(Path::new("b/weir"), Path::new(path));
        assert_eq!((judge("b/weir2/keys"), judge("b/weir/files/a")), (Ok(None), Ok(Some("files/a"))));
        for path in ["b", "b/weir", "b/weir/keys", "b/weir/id/data", "b/weir/tables", "b/weir/tables2/a"] {
            assert!(judge(path).is_err(), "{path}");
        }
    }
}
