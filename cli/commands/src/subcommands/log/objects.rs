//! Finds and reads the objects of a bucket for `weir log`: in a directory, or in an object store.
//!
//! The checksums of an object cover its name, `CLUSTER_ID/FOLDER/NAME`. So a file is read only below these two folders.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tokio::runtime::Runtime;
use weir_bucket::layout::{Contained, HEADER_BYTES, LayoutError, Manifest, contents_range, decode_contents};
use weir_bucket::{Bucket, BucketConfig, BucketError, FILES_FOLDER, Fault, Provider, TABLES_FOLDER};
use weir_client::one_thread_runtime;
use weir_config::BrokerConfig;
use weir_config::encryption::key_wrap;
use weir_protocol::bucket::ObjectId;

use super::keys::{GIVE_KEYS, Keys};
use crate::error::{CommandError, Failure};
use crate::node::NodeOptions;

const DATA: &str = "data";
const MANIFESTS: &str = "manifests";

/// The folders of a cluster. Of the objects in the last two, only the checksums are verified.
const FOLDERS: [&str; 4] = [DATA, MANIFESTS, "backups", "generations"];

/// Objects that a path names.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// The bucket's directory, or its URL.
    root: String,
    /// A folder in it, or an object; empty for all.
    name: String,
    is_object: bool,
}

/// The objects of a place, ready to be read.
pub(super) struct Objects {
    runtime: Runtime,
    bucket: Bucket,
    place: Place,
    pub(super) names: Vec<String>,
}

/// The content of an object, as far as it can be read.
#[derive(Debug, Default)]
pub(super) struct Object {
    /// The size of its content in bytes; 0 if it is damaged.
    pub(super) size: u64,
    /// Its first fault.
    pub(super) fault: Option<BucketError>,
    /// The parts of a data object, each with its batches unless they are damaged.
    pub(super) parts: Vec<(Contained, Option<Bytes>)>,
    /// The manifests, each with its position.
    pub(super) manifests: Vec<(usize, Manifest)>,
}

/// The bucket cannot be read at all.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct Unusable(BucketError);

impl Failure for Unusable {
    fn hint(&self) -> Option<String> {
        let hint = match self.0 {
            BucketError::NoKey { .. } | BucketError::WrongKey { .. } => GIVE_KEYS,
            BucketError::Store { fault: Fault::LostKey, .. } => {
                "a copy needs the bucket's folder keys beside CLUSTER_ID"
            }
            _ => return None,
        };
        Some(hint.to_owned())
    }
}

impl Place {
    /// The place of a URL such as `s3://name/prefix`, or of an object below that; `None` for any other text.
    pub(super) fn in_store(url: &str) -> Option<Self> {
        let (scheme, place) = Provider::of(url).and(url.split_once("://"))?;
        let words: Vec<_> = place.trim_end_matches('/').split('/').collect();
        let is_object = matches!(words[..], [_, .., _, DATA | MANIFESTS, name] if ObjectId::parse(name).is_some());
        let (root, name) = words.split_at(words.len() - if is_object { 3 } else { 0 });
        Some(Self { root: format!("{scheme}://{}", root.join("/")), name: name.join("/"), is_object })
    }

    /// The place of a bucket's directory, of a folder in it or of an object; `None` if `path` is none of these.
    pub(super) fn on_disk(path: &Path) -> Option<Self> {
        let path = fs::canonicalize(path).ok()?;
        let is_cluster = |path: &Path| FOLDERS.iter().any(|folder| is_folder(&path.join(folder)));
        let depth = match () {
            () if path.is_file() && path.parent().is_some_and(is_folder) => 3,
            () if is_folder(&path) => 2,
            () if is_cluster(&path) => 1,
            () if children(&path).any(|child| is_cluster(&child)) => 0,
            () => return None,
        };
        let root = path.ancestors().nth(depth)?;
        let name = path.strip_prefix(root).ok()?.to_str()?.to_owned();
        Some(Self { root: root.to_str()?.to_owned(), name, is_object: depth == 3 })
    }

    /// Lists the objects. A store is reached with the settings in the file `config` and in the environment.
    pub(super) fn open(self, config: Option<&Path>, keys: &Keys) -> Result<Objects, CommandError> {
        let mut keys = keys.get()?.cloned().map(key_wrap);
        let mut bucket = BucketConfig::directory(PathBuf::from(&self.root));
        if Provider::of(&self.root).is_some() {
            let options = NodeOptions::new(config.map(Path::to_owned), vec![format!("bucket.url={}", self.root)]);
            let (settings, _) = options.settings().map_err(CommandError::Serve)?;
            let node = BrokerConfig::new(settings).map_err(|error| CommandError::Serve(error.to_string()))?;
            if keys.is_none() {
                keys = node.key_wrap().map_err(|error| CommandError::Serve(error.to_string()))?;
            }
            bucket = node.bucket.map_or(bucket, |settings| settings.bucket);
        }
        let runtime = one_thread_runtime();
        let (runtime, bucket) =
            (runtime.map_err(CommandError::Runtime)?, Bucket::open(&bucket, keys).map_err(Unusable)?);
        let mut names = vec![self.name.clone()];
        if !self.is_object {
            names =
                runtime.block_on(bucket.list(&self.name)).map_err(Unusable)?.into_iter().map(|it| it.name).collect();
            names.retain(|name| folder_of(name).is_some_and(|folder| FOLDERS.contains(&folder)));
        }
        if names.is_empty() {
            let message = format!(
                "{} is not a bucket with objects of Weir's: name it as bucket.url does, or one object",
                self.root
            );
            return Err(CommandError::Usage(message));
        }
        Ok(Objects { runtime, bucket, place: self, names })
    }
}

impl Objects {
    /// The path or the URL of an object.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        let path = Path::new(&self.place.root).join(name);
        let relative = std::env::current_dir().ok().and_then(|here| Some(path.strip_prefix(here).ok()?.to_owned()));
        relative.unwrap_or(path)
    }

    /// Reads an object; `None` if the cluster has deleted it since the listing.
    pub(super) fn read(&self, name: &str) -> Result<Option<Object>, CommandError> {
        let (content, mut object) = (self.get(name, None)?, Object::default());
        match &content {
            Ok(content) => object.size = content.len() as u64,
            Err(BucketError::Missing { .. }) if !self.place.is_object => return Ok(None),
            Err(error) => object.fault = Some(error.clone()),
        }
        match (folder_of(name), content) {
            (Some(DATA), content) => self.read_parts(name, content.ok(), &mut object)?,
            (Some(MANIFESTS), Ok(content)) => {
                let read = read_manifests(&content, &mut object.manifests);
                object.fault = read.err().map(|error| error.in_object(name.to_owned()));
            }
            _ => {}
        }
        Ok(Some(object))
    }

    /// Without the whole `content`, each part is read by itself: damage in one leaves the others readable.
    fn read_parts(&self, name: &str, content: Option<Bytes>, object: &mut Object) -> Result<(), CommandError> {
        let faulty = |error: LayoutError| error.in_object(name.to_owned());
        let read = |range: Range<u64>| match &content {
            Some(all) if range.end <= all.len() as u64 => Ok(Ok(all.slice(range.start as usize..range.end as usize))),
            _ => self.get(name, Some(range)),
        };
        let contents = match read(0..HEADER_BYTES.into())?.and_then(|header| contents_range(&header).map_err(faulty)) {
            Ok(range) => read(range)?.and_then(|contents| decode_contents(&contents).map_err(faulty)),
            Err(error) => Err(error),
        };
        let mut note = |error: BucketError| object.fault = object.fault.take().or(Some(error));
        for part in contents.map_err(&mut note).unwrap_or_default().into_iter().filter(|it| it.level == 0) {
            let start = u64::from(part.position);
            object.parts.push((part, read(start..start + u64::from(part.length))?.map_err(&mut note).ok()));
        }
        Ok(())
    }

    /// The outer error ends the command, and the inner one is the object's.
    fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Result<Bytes, BucketError>, CommandError> {
        let read = match range {
            Some(range) => self.runtime.block_on(self.bucket.get_range(name, range)),
            None => self.runtime.block_on(self.bucket.get(name)),
        };
        match read {
            Ok(_) | Err(BucketError::Missing { .. } | BucketError::Damaged { .. } | BucketError::Newer { .. }) => {
                Ok(read)
            }
            Err(error) => Err(Unusable(error).into()),
        }
    }
}

fn read_manifests(content: &Bytes, manifests: &mut Vec<(usize, Manifest)>) -> Result<(), LayoutError> {
    let mut position = 0;
    while position < content.len() {
        let (manifest, length) = Manifest::decode_first(&content.slice(position..))?;
        manifests.push((position, manifest));
        position += length;
    }
    Ok(())
}

/// The folder below the cluster's in the name of an object; `None` for an object of a delivery.
fn folder_of(name: &str) -> Option<&str> {
    let (top, rest) = name.split_once('/')?;
    rest.split('/').next().filter(|_| ![TABLES_FOLDER, FILES_FOLDER].contains(&top))
}

/// Whether `path` is a cluster's folder of data objects or of manifests.
fn is_folder(path: &Path) -> bool {
    let is_object = |file: PathBuf| file.file_name().and_then(|name| ObjectId::parse(name.to_str()?)).is_some();
    (path.ends_with(DATA) || path.ends_with(MANIFESTS)) && children(path).any(is_object)
}

fn children(path: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_delivery_named_data_are_no_data_objects() {
        assert_eq!((folder_of("id/data/a"), folder_of("files/data/a")), (Some(DATA), None));
    }

    #[test]
    fn a_url_names_a_bucket_or_one_object() {
        let split = |url: &str| Place::in_store(url).map(|place| (place.root, place.name));
        let object = "id/data/0000000001-00000000000000ab";
        assert_eq!(split(&format!("s3://b/p/{object}")), Some(("s3://b/p".to_owned(), object.to_owned())));
        assert_eq!(split(&format!("s3://b/{object}")), Some(("s3://b".to_owned(), object.to_owned())));
        assert_eq!(split("s3://b/my/data/"), Some(("s3://b/my/data".to_owned(), String::new())));
        assert_eq!(split("data/orders-0"), None);
    }
}
