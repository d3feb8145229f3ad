//! Decodes the keys of records as a table does, since one key can have several encodings.

use std::sync::Arc;

use weir_client::host::Caller;
use weir_protocol::records::{Record, TimestampType};
use weir_table::change::write_key;
use weir_table::entry::Entry;
use weir_table::mask::Mask;

use crate::halt::Halt;
use crate::job::{Definition, Node};
use crate::settings::Settings;
use crate::source::decoder::Decoder;

pub(super) struct Keys<'a> {
    node: &'a Arc<Node>,
    /// The user who reads the schemas.
    caller: &'a dyn Caller,
    decoder: Decoder,
    mask: &'a Mask,
}

impl<'a> Keys<'a> {
    pub(super) fn new(
        node: &'a Arc<Node>,
        definition: &Definition,
        settings: &'a Settings,
        caller: &'a dyn Caller,
    ) -> Result<Self, Halt> {
        let decoder =
            Decoder::new(&definition.topic, settings, definition.takes_any_subject(&node.state)?.unwrap_or(true));
        Ok(Self { node, caller, decoder, mask: &settings.mask })
    }

    /// Applies `read` to each record, without its value. A key that cannot be decoded stays bytes.
    pub(super) async fn map<T: Send + 'static>(
        &self,
        records: &[Record],
        read: fn(&Entry, &Mask) -> T,
    ) -> Result<Vec<T>, Halt> {
        let entry = |record: &Record| Entry::new(Record { value: None, ..record.clone() }, TimestampType::CreateTime);
        let entries: Vec<_> = records.iter().map(entry).collect();
        let mut framers = self.decoder.framers(&*self.node.schemas, self.caller, &entries).await?;
        let mask = self.mask.clone();
        let each = move |mut entry: Entry| {
            let _ = framers.attach(&mut entry, &mask);
            read(&entry, &mask)
        };
        Ok(self.node.compute(move || entries.into_iter().map(each).collect()).await)
    }

    /// Gives each record the key of its row in a mirror.
    pub(super) async fn canonicalize(&self, records: &mut [Record]) -> Result<(), Halt> {
        let canonical = |entry: &Entry, mask: &Mask| {
            let mut key = Vec::new();
            write_key(entry, mask, &mut key).ok().map(|()| key)
        };
        let keys = self.map(records, canonical).await?;
        for (record, key) in records.iter_mut().zip(keys) {
            record.key = key.map(Into::into).or(record.key.take());
        }
        Ok(())
    }
}
