//! The record of a block of producer ids (KIP-730).

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{BrokerEpoch, BrokerId, ProducerId};

use super::RecordBody;

/// A broker was given a block of producer ids (`ProducerIdsRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerIdsRecord {
    /// The broker that has the block.
    pub broker: BrokerId,
    /// The epoch of that broker's registration.
    pub broker_epoch: BrokerEpoch,
    /// The first producer id after this block.
    pub next_producer_id: ProducerId,
}

impl RecordBody for ProducerIdsRecord {
    const TYPE: u16 = 15;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.i32(self.broker.get());
        out.i64(self.broker_epoch.get());
        out.i64(self.next_producer_id.get());
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self {
            broker: BrokerId(input.i32()?),
            broker_epoch: BrokerEpoch(input.i64()?),
            next_producer_id: ProducerId(input.i64()?),
        };
        input.skip_tags()?;
        Ok(record)
    }
}
