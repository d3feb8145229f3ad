//! A store in a directory: an object is a file. Several nodes may share it.
//!
//! A put writes a file in `.incoming`, flushes it, renames it and flushes the folders above it. So an object is whole or
//! absent, also after a power cut. All work runs on the runtime's blocking threads.
//!
//! `.incoming` also marks the directory. Once it has been seen, its absence is an error: a volume that is no longer mounted
//! must neither look empty nor be written beneath.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use uuid::Uuid;
use weir_os::budget::{self, SLICE_BYTES, disk};

use super::{Entry, MAX_LISTED, Readers, Stream, too_many_objects};
use crate::error::{Fault, StoreError};

/// The folder of files that are being written.
const INCOMING: &str = ".incoming";
/// The age at which such a file counts as left by a process that has ended.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);
/// The most bytes of one read.
const CHUNK_BYTES: u64 = 1024 * 1024;
/// Attempts to put a file into a folder that deletions remove meanwhile.
const MAX_RENAMES: usize = 8;

#[derive(Debug)]
pub(super) struct Directory {
    root: Arc<Path>,
    /// The mode of a new file, before the umask.
    file_mode: u32,
    has_seen_mark: Arc<AtomicBool>,
}

impl Directory {
    pub(super) fn new(root: &Path, readers: Readers) -> Self {
        Self {
            root: std::path::absolute(root).unwrap_or_else(|_| root.to_owned()).into(),
            file_mode: if readers == Readers::Nodes { 0o660 } else { 0o666 },
            has_seen_mark: Arc::default(),
        }
    }

    /// Runs `work` on a blocking thread, unless the directory has gone.
    async fn work<T: Send + 'static>(
        &self,
        done: &'static str,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let (mark, has_seen_mark) = (self.root.join(INCOMING), self.has_seen_mark.clone());
        let check = move || {
            let was_seen = has_seen_mark.load(Ordering::Relaxed);
            if mark.try_exists()? {
                has_seen_mark.store(true, Ordering::Relaxed);
            } else if was_seen {
                return Err(io::Error::other(format!("it has gone, with its folder {INCOMING}")));
            }
            Ok(())
        };
        blocking(done, move || {
            check()?;
            let result = work()?;
            check().map(|()| result)
        })
        .await
    }

    pub(super) async fn put(&self, name: &str, stored: Vec<Bytes>) -> Result<(), StoreError> {
        let (root, path) = (self.root.clone(), self.root.join(name));
        let mode = self.file_mode;
        self.work("written", move || {
            let incoming = root.join(INCOMING);
            create_durably(&incoming)?;
            remove_abandoned(&incoming);
            let temporary = incoming.join(Uuid::new_v4().simple().to_string());
            let outcome = write(&temporary, mode, &stored).and_then(|()| publish(&temporary, &path, &root));
            outcome.inspect_err(|_| drop(fs::remove_file(&temporary)))
        })
        .await
    }

    pub(super) async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Stream, StoreError> {
        let (path, start) = (self.root.join(name), range.as_ref().map_or(0, |range| range.start));
        let opened = self.work("read", move || {
            let Some(mut file) = if_present(File::open(path))? else { return Ok(None) };
            file.seek(SeekFrom::Start(start))?;
            Ok(Some((file.metadata()?.len(), file)))
        });
        let (file_bytes, file) = opened.await?.ok_or(StoreError::Missing)?;
        let size = match range {
            Some(_) if start >= file_bytes => return Err(StoreError::BeyondEnd),
            Some(range) => range.end.min(file_bytes) - start,
            None => file_bytes,
        };
        let chunks = stream::try_unfold(file.take(size), |mut file| async move {
            if file.limit() == 0 {
                return Ok(None);
            }
            blocking("read", move || {
                let mut chunk = vec![0; file.limit().min(CHUNK_BYTES) as usize];
                file.read_exact(&mut chunk)?;
                Ok(Some((Bytes::from(chunk), file)))
            })
            .await
        });
        Ok(Stream { size, chunks: chunks.boxed() })
    }

    pub(super) async fn list<T: Send + 'static>(
        &self,
        folder: &str,
        pick: impl Fn(Entry) -> Option<T> + Send + 'static,
    ) -> Result<Vec<T>, StoreError> {
        let (root, folder) = (self.root.clone(), folder.to_owned());
        let listing = self.work("listed", move || {
            let mut picked = Vec::new();
            visit_files(&root, folder, usize::MAX, |entry| {
                if picked.len() <= MAX_LISTED {
                    picked.extend(pick(entry));
                }
            })?;
            Ok((picked.len() <= MAX_LISTED).then_some(picked))
        });
        listing.await?.ok_or_else(too_many_objects)
    }

    pub(super) async fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let (root, folder) = (self.root.clone(), folder.to_owned());
        self.work("listed", move || {
            let mut folders = Vec::new();
            for child in children(&root.join(&folder))? {
                let (name, metadata) = child?;
                if metadata.is_dir() && visit_files(&root, joined(&folder, &name), 1, drop)? > 0 {
                    folders.push(name);
                }
            }
            Ok(folders)
        })
        .await
    }

    pub(super) async fn delete(&self, names: &[String]) -> Result<(), StoreError> {
        let root = self.root.clone();
        let paths: Vec<PathBuf> = names.iter().map(|name| root.join(name)).collect();
        self.work("cleared", move || {
            for path in &paths {
                if_present(fs::remove_file(path))?;
                // A folder goes with its last object, as in S3.
                let mut folders = path.ancestors().skip(1).take_while(|folder| *folder != &*root);
                let _ = folders.try_for_each(fs::remove_dir);
            }
            Ok(())
        })
        .await
    }
}

async fn blocking<T: Send + 'static>(
    done: &'static str,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, StoreError> {
    let outcome = tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error)));
    outcome.map_err(|error| StoreError::Failed(Fault::Directory, format!("the directory cannot be {done}: {error}")))
}

fn write(path: &Path, mode: u32, stored: &[Bytes]) -> io::Result<()> {
    let file = File::options().write(true).create_new(true).mode(mode).open(path)?;
    let mut file = BufWriter::with_capacity(SLICE_BYTES, file);
    let mut size = 0;
    for slice in stored.iter().flat_map(|piece| piece.chunks(SLICE_BYTES)) {
        budget::give_way();
        file.write_all(slice)?;
        let start = size;
        size += slice.len() as u64;
        if let Some(end) = disk::write_back_end(start..size).filter(|_| budget::is_background()) {
            file.flush()?;
            disk::write_back(file.get_ref(), end)?;
        }
    }
    file.into_inner()?.sync_all()
}

fn publish(temporary: &Path, path: &Path, root: &Path) -> io::Result<()> {
    let mut attempts = 1..MAX_RENAMES;
    while let Err(error) = fs::create_dir_all(path.parent().unwrap_or(root)).and_then(|()| fs::rename(temporary, path))
    {
        if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::AlreadyExists) || attempts.next().is_none() {
            return Err(error);
        }
    }
    // Another writer may have made one of these folders, and not flushed it yet.
    let mut folders = path.ancestors().skip(1).take_while(|folder| folder.starts_with(root));
    folders.try_for_each(|folder| File::open(folder)?.sync_all())
}

/// Makes `folder` and those above it, and flushes the entry of each new one.
fn create_durably(folder: &Path) -> io::Result<()> {
    let Some(parent) = folder.parent().filter(|_| !folder.exists()) else { return Ok(()) };
    create_durably(parent)?;
    match fs::create_dir(folder) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
        _ => File::open(parent)?.sync_all(),
    }
}

/// Failures are ignored: the next put tries again.
fn remove_abandoned(incoming: &Path) {
    for (name, metadata) in children(incoming).into_iter().flatten().flatten() {
        if metadata.modified().is_ok_and(|time| time.elapsed().is_ok_and(|age| age > ABANDONED_AFTER)) {
            let _ = fs::remove_file(incoming.join(name));
        }
    }
}

/// Visits the files below `folder`, up to `most` of them, and returns their number.
fn visit_files(root: &Path, folder: String, most: usize, mut visit: impl FnMut(Entry)) -> io::Result<usize> {
    let (mut count, mut folders) = (0, vec![folder]);
    while let Some(folder) = folders.pop() {
        for child in children(&root.join(&folder))? {
            let (name, metadata) = child?;
            let name = joined(&folder, &name);
            if metadata.is_dir() {
                folders.push(name);
                continue;
            }
            visit(Entry { name, size: metadata.len(), modified: metadata.modified()? });
            count += 1;
            if count == most {
                return Ok(count);
            }
        }
    }
    Ok(count)
}

/// The entries of `folder` that may be objects or hold some. Those that go meanwhile are left out.
fn children(folder: &Path) -> io::Result<impl Iterator<Item = io::Result<(String, fs::Metadata)>> + use<>> {
    let child = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok().filter(|name| ![INCOMING, "lost+found"].contains(&&**name));
        name.map_or(Ok(None), |name| Ok(if_present(entry.metadata())?.map(|metadata| (name, metadata))))
    };
    Ok(if_present(fs::read_dir(folder))?
        .into_iter()
        .flatten()
        .filter_map(move |entry| entry.and_then(child).transpose()))
}

fn joined(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

fn if_present<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        outcome => outcome.map(Some),
    }
}
