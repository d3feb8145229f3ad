//! The lines of objects: parts with their batches, and manifests with their entries and producers.

use std::io::{self, Write};

use weir_bucket::layout::{Contained, Manifest};
use weir_protocol::records::RecordBuffer;
use weir_protocol::records::batch::{batches, verify_crc};
use weir_storage::inspect::Batch;
use weir_storage::producer_state::decode_snapshot;

use super::Dump;
use crate::error::CommandError;
use crate::subcommands::log::metadata::LogKind;
use crate::subcommands::log::objects::{Object, Objects};

impl<W: Write> Dump<W> {
    pub(super) fn objects(&mut self, objects: &Objects) -> Result<(), CommandError> {
        for name in &objects.names {
            let (Some(object), path) = (objects.read(name)?, objects.path(name)) else { continue };
            self.lines.set_file(&path);
            self.is_file_whole = true;
            self.object(&object).map_err(CommandError::Output)?;
            match object.fault {
                Some(fault) => self.pass_over(&path, &fault.to_string()).map_err(CommandError::Output)?,
                None => self.incomplete_files += usize::from(!self.is_file_whole),
            }
        }
        Ok(())
    }

    fn object(&mut self, object: &Object) -> io::Result<()> {
        for (part, batches) in &object.parts {
            if part.end.get() > *self.offsets.start() {
                self.part(part, batches.as_deref())?;
            }
        }
        object.manifests.iter().try_for_each(|(position, manifest)| self.manifest(*position, manifest))
    }

    fn part(&mut self, part: &Contained, bytes: Option<&[u8]>) -> io::Result<()> {
        let first = bytes.and_then(|bytes| batches(bytes).next()?.ok()).map(|(header, _)| header.base_offset);
        if first.is_some_and(|first| first > *self.offsets.end()) {
            return Ok(());
        }
        let line = self.lines.begin("part")?.field("topic_id", part.topic_id.to_string())?;
        line.field("partition", part.partition.get())?.field("base_offset", first)?;
        line.field("last_offset", part.end.get().saturating_sub(1))?;
        line.field("position", part.position)?.field("bytes", part.length)?.end()?;
        let (mut position, end) = (u64::from(part.position), u64::from(part.position) + u64::from(part.length));
        let Some(bytes) = bytes else { return self.unreadable(position, end - position, "the object is damaged here") };
        let (offsets, mut buffer) = (self.offsets.clone(), RecordBuffer::default());
        for found in batches(bytes) {
            let (header, bytes) = match found.and_then(|(header, bytes)| verify_crc(bytes).map(|()| (header, bytes))) {
                Ok(found) => found,
                Err(error) => {
                    self.is_file_whole = false;
                    return self.unreadable(position, end - position, &error.to_string());
                }
            };
            if header.last_offset() >= *offsets.start() && header.base_offset <= *offsets.end() {
                let batch = Batch::new(position, header, bytes);
                self.batch(&batch)?;
                if self.shows_records || header.is_control() {
                    self.records(&batch, &mut buffer, &offsets, LogKind::Topic)?;
                }
            }
            position += bytes.len() as u64;
        }
        Ok(())
    }

    fn manifest(&mut self, position: usize, manifest: &Manifest) -> io::Result<()> {
        let line = self.lines.begin("manifest")?.field("topic_id", manifest.topic_id.to_string())?;
        line.field("partition", manifest.partition.get())?.field("position", position)?.end()?;
        let (from, to) = (*self.offsets.start(), *self.offsets.end());
        for entry in manifest.entries.iter().filter(|entry| entry.end.get() > from && entry.start.get() <= to) {
            let line = self.lines.begin("entry")?.field("level", entry.level)?;
            line.field("base_offset", entry.start.get())?.field("last_offset", entry.end.get() - 1)?;
            line.field("leader_epoch", entry.first_epoch.get())?.time("max_timestamp", entry.max_timestamp)?;
            line.field("bytes", entry.bytes)?.field("object", entry.at.object.to_string())?;
            line.field("position", entry.at.position)?.end()?;
        }
        if manifest.producers.is_empty() {
            return Ok(());
        }
        match decode_snapshot(&manifest.producers) {
            Ok(producers) => self.producers(&producers),
            Err(error) => {
                self.is_file_whole = false;
                self.unreadable(position as u64, manifest.producers.len() as u64, &error.to_string())
            }
        }
    }
}
