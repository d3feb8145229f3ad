//! Kills and power cuts, and the files that a disk may hold after them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use weir_protocol::compression::Codec;
use weir_protocol::ids::Offset;
use weir_protocol::records::BatchBuilder;

use super::NOW;
use super::harness::Harness;
use crate::log::{Depth, Shutdown};
use crate::segment::SegmentFile;

impl Harness {
    pub(super) fn kill(&mut self, torn_bytes: u8, lost_index: Option<&str>) {
        let dir = self.dir();
        if let Some(last) = segment_files(&dir, ".log").pop() {
            // The process died in the middle of a write.
            let mut builder = BatchBuilder::new(Codec::None).base_offset(self.model.log_end);
            builder.append(NOW, None, Some(&[9; 300]), &[]).unwrap();
            let mut bytes = fs::read(&last).unwrap();
            bytes.extend_from_slice(&builder.build().unwrap()[..usize::from(torn_bytes)]);
            fs::write(&last, bytes).unwrap();
        }
        if let Some(index) = lost_index.and_then(|suffix| segment_files(&dir, suffix).pop()) {
            fs::remove_file(index).unwrap();
        }
        self.reopen(Shutdown::SameBoot);
        if lost_index.is_some() {
            // Rebuilt indexes of flushed records are durable before the log serves.
            self.durable.extend(files(&dir).into_iter().filter(|(path, _)| path.to_str().unwrap().ends_with("index")));
        }
    }

    pub(super) fn power_cut_after_acknowledgement(&mut self, seed: u64) {
        self.log.flush_to_depth(Offset(i64::MAX), Depth::Records).unwrap();
        let end = self.log.flushed_offset();
        assert_eq!(end.0, self.model.log_end);
        if self.log.recovery_point().0 > self.model.flushed {
            // The model writes each recovery point at once.
            self.flush();
        }
        self.durable
            .extend(files(&self.dir()).into_iter().filter(|(path, _)| path.to_str().unwrap().ends_with(".log")));
        self.power_cut(seed);
        assert_eq!(self.log.log_end_offset(), end);
    }

    pub(super) fn power_cut(&mut self, seed: u64) {
        self.log.close_handles();
        let dir = self.dir();
        damage(&dir, &self.durable, seed);
        self.reopen(Shutdown::Unclean);
        let end = self.log.log_end_offset().0;
        assert!(end >= self.model.flushed, "the log ends at {end}, {} was flushed", self.model.flushed);
        assert!(end <= self.model.log_end);
        self.model.cut(end);
        if !self.model.batches.is_empty() && end > self.model.log_start {
            assert_eq!(self.end_after_cut(), end, "the log was not cut at a batch's edge");
        }
        self.model.settle(end);
        self.flush();
    }
}

pub(super) fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect()
}

pub(super) fn segment_files(dir: &Path, suffix: &str) -> Vec<PathBuf> {
    let mut found: Vec<_> = files(dir).into_keys().filter(|path| path.to_str().unwrap().ends_with(suffix)).collect();
    found.sort();
    found
}

/// Leaves the folder as a disk may hold it after a power cut: with everything that was flushed, and a part of the rest.
fn damage(dir: &Path, durable: &BTreeMap<PathBuf, Vec<u8>>, mut seed: u64) {
    let mut random = move |below: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % below.max(1)
    };
    let logs = segment_files(dir, ".log");
    // An encrypted file that takes the place of an empty one is made durable at once.
    let segment = |path: &Path| SegmentFile::parse(path.file_name().unwrap().to_str().unwrap());
    let is_new = |path: &&PathBuf| durable.keys().all(|known| segment(known) != segment(path));
    let new: Vec<_> = logs.iter().filter(is_new).cloned().collect();
    // File names become durable in the order in which the files were made.
    for vanished in new.iter().skip(random(new.len() + 1)) {
        if logs.len() > 1 || durable.is_empty() {
            fs::remove_file(vanished).unwrap();
        }
    }
    for (path, now) in files(dir) {
        let name = path.to_str().unwrap();
        let was = durable.get(&path).map_or(&[][..], Vec::as_slice);
        let synced = was.len().min(now.len());
        if name.ends_with(".log") {
            let mut bytes = now[..synced + random(now.len() - synced + 1)].to_vec();
            if bytes.len() > synced {
                let at = synced + random(bytes.len() - synced);
                match random(3) {
                    0 => bytes[at..].fill(0),
                    // At least a sector: the format has no checksum over a batch's base offset alone.
                    1 => {
                        let end = (at + 512).min(bytes.len());
                        bytes[at..end].fill(0xa5);
                    }
                    _ => {}
                }
            }
            fs::write(&path, bytes).unwrap();
        } else if name.ends_with("index") {
            match (random(4), durable.contains_key(&path)) {
                (0, false) => fs::remove_file(&path).unwrap(),
                (0, true) => fs::write(&path, &now[..synced]).unwrap(),
                (1, _) => fs::write(&path, &now[..synced + random(now.len() - synced + 1)]).unwrap(),
                (2, _) => {
                    let mut bytes = now.clone();
                    bytes[synced..].fill(0);
                    fs::write(&path, bytes).unwrap();
                }
                _ => {}
            }
        } else if name.ends_with(".snapshot") && !durable.contains_key(&path) {
            match random(3) {
                0 => fs::remove_file(&path).unwrap(),
                1 => fs::write(&path, &now[..random(now.len())]).unwrap(),
                _ => {}
            }
        } else if name.ends_with("leader-epoch-checkpoint") && random(2) == 0 && durable.contains_key(&path) {
            fs::write(&path, was).unwrap();
        }
    }
}
