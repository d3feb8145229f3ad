//! Lists a folder of any size in bounded memory. A store may list in any order, so each listing passes all names and keeps a
//! slice of them.

use std::collections::BTreeMap;

use weir_bucket::layout::Folder;
use weir_bucket::{BucketError, Listed};
use weir_protocol::bucket::ObjectId;

use crate::durability::tiering::Tiering;

/// The most objects in a slice. Each takes about 50 bytes.
const SLICE_OBJECTS: usize = 1_000_000;

/// The stored size of a small object beyond its content, roughly.
pub(super) const OVERHEAD_BYTES: u64 = 64;

/// The number and the stored size of objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Totals {
    pub(super) objects: u64,
    pub(super) bytes: u64,
}

impl Totals {
    fn add(&mut self, object: Listed) {
        self.objects += 1;
        self.bytes += object.size;
    }
}

/// Consecutive objects of a folder.
#[derive(Debug)]
pub(super) struct Slice {
    /// Sorted, each with its stored size.
    pub(super) objects: Vec<(ObjectId, u64)>,
    /// Whether no object follows them.
    pub(super) is_last: bool,
    /// The totals of the whole folder.
    pub(super) totals: Totals,
}

#[derive(Clone)]
struct Selection {
    prefix: String,
    after: Option<ObjectId>,
    most: usize,
    objects: BTreeMap<ObjectId, u64>,
    is_last: bool,
    totals: Totals,
}

impl Selection {
    fn new(path: &str, after: Option<ObjectId>, most: usize) -> Self {
        let (objects, totals) = Default::default();
        Self { prefix: format!("{path}/"), after, most, objects, is_last: true, totals }
    }

    fn add(&mut self, listed: Listed) {
        let object = listed.name.strip_prefix(&self.prefix).and_then(ObjectId::parse);
        if let Some(object) = object.filter(|object| Some(*object) > self.after) {
            self.objects.insert(object, listed.size);
            if self.objects.len() > self.most {
                self.objects.pop_last();
                self.is_last = false;
            }
        }
        self.totals.add(listed);
    }
}

impl Slice {
    /// The first objects after `after`, without any that this cluster has not named.
    pub(super) async fn list(tiering: &Tiering, folder: Folder, after: Option<ObjectId>) -> Result<Self, BucketError> {
        let path = tiering.path(folder);
        let empty = Selection::new(&path, after, SLICE_OBJECTS);
        let Selection { objects, is_last, totals, .. } = tiering.store.fold(&path, empty, Selection::add).await?;
        Ok(Self { objects: objects.into_iter().collect(), is_last, totals })
    }
}

pub(super) async fn totals(tiering: &Tiering, path: &str) -> Result<Totals, BucketError> {
    tiering.store.fold(path, Totals::default(), Totals::add).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_cover_a_folder_that_is_listed_in_any_order() {
        let mut seen = Vec::new();
        let mut after = None;
        loop {
            let mut selection = Selection::new("c/data", after, 3);
            for random in (0..10).map(|number| number * 7 % 10) {
                selection.add(Listed { name: Folder::Data.name("c", ObjectId { sweep: 1, random }), size: 2 });
                assert!(selection.objects.len() <= 3);
            }
            selection.add(Listed { name: "c/data/notes.txt".to_owned(), size: 1 });
            assert_eq!(selection.totals, Totals { objects: 11, bytes: 21 });
            seen.extend(selection.objects.keys().map(|object| object.random));
            after = selection.objects.keys().last().copied();
            if selection.is_last {
                break;
            }
        }
        assert_eq!(seen, Vec::from_iter(0..10));
    }
}
