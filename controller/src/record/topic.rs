//! Records of topics as a whole.

use std::sync::Arc;

use uuid::Uuid;
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::RecordBody;

/// A topic exists from here on (`TopicRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicRecord {
    /// Its name.
    pub name: Arc<str>,
    /// Its id. No other topic gets it.
    pub topic_id: Uuid,
}

impl RecordBody for TopicRecord {
    const TYPE: u16 = 2;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.name);
        out.uuid(&self.topic_id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self { name: input.string("TopicRecord.name")?, topic_id: input.uuid()? };
        input.skip_tags()?;
        Ok(record)
    }
}

/// A topic was deleted, with its partitions and configs (`RemoveTopicRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveTopicRecord {
    /// The topic's id.
    pub topic_id: Uuid,
}

impl RecordBody for RemoveTopicRecord {
    const TYPE: u16 = 9;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.uuid(&self.topic_id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self { topic_id: input.uuid()? };
        input.skip_tags()?;
        Ok(record)
    }
}
