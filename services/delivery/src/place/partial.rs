//! The partial files that a killed or frozen node leaves in a directory store.
//!
//! The store writes each object below `.incoming` first, under a random name, and removes leftovers only after an hour.
//! Deleting the file of an upload that is still running makes that upload fail and start again.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_bucket::BucketConfig;

use super::location::{Location, resolved};
use super::own_places;
use crate::Folder;
use crate::halt::Halt;
use crate::job::Node;

const INCOMING: &str = ".incoming";
/// The first bytes of Parquet and of Avro. The store's other files hold no row of a table.
const MAGIC_NUMBERS: [[u8; 4]; 2] = [*b"PAR1", *b"Obj\x01"];
/// Time in which a running upload may finish.
const PATIENCE: Duration = Duration::from_secs(3);
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Returns when each upload of a table's file that had begun in the store of `folder` is finished or deleted.
pub(crate) async fn remove_partial_uploads(node: &Node, folder: &Folder) -> Result<(), Halt> {
    let Ok(Location::Directory(path)) = Location::parse(folder.url()) else { return Ok(()) };
    let own_top = own_places(node).find_map(|own| match own {
        BucketConfig::Directory(top) if resolved(path).starts_with(resolved(&top)) => Some(top),
        _ => None,
    });
    let incoming = own_top.as_deref().unwrap_or(path).join(INCOMING);
    let failed = |error: io::Error| {
        Halt::wait(format!("{} cannot be cleared: {error}", incoming.display()), "check the folder and its permissions")
    };
    let listed = incoming.clone();
    let mut files = node.compute(move || table_files(&listed)).await.map_err(failed)?;
    let deadline = Instant::now() + PATIENCE;
    while !files.is_empty() && Instant::now() < deadline {
        sleep(LOOK_INTERVAL).await;
        files = node.compute(move || files.into_iter().filter(|file| file.exists()).collect()).await;
    }
    let remove = move || files.iter().try_for_each(|file| unless_absent(fs::remove_file(file)).map(drop));
    node.compute(remove).await.map_err(failed)
}

fn table_files(incoming: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in unless_absent(fs::read_dir(incoming))?.into_iter().flatten() {
        let path = entry?.path();
        let mut start = [0; 4];
        let read = File::open(&path).and_then(|mut file| file.read_exact(&mut start));
        if unless_absent(read)?.is_some() && MAGIC_NUMBERS.contains(&start) {
            files.push(path);
        }
    }
    Ok(files)
}

/// `None` for a file that has gone, is still empty, or is a folder.
fn unless_absent<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error)
            if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof | ErrorKind::IsADirectory) =>
        {
            Ok(None)
        }
        outcome => outcome.map(Some),
    }
}
