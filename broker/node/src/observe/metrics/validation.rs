//! The metrics of the check of records against their schemas.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::validation::Figures;

use super::{Detail, table};

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, figures: &Figures, detail: Detail) -> std::fmt::Result {
    table::VALIDATION_REFUSED_RECORDS.write(encoder, &figures.refused_records)?;
    table::VALIDATION_COUNTED_RECORDS.write(encoder, &figures.counted_records)?;
    table::VALIDATION_UNCHECKED_RECORDS.write(encoder, &figures.unchecked_records)?;
    table::VALIDATION_UNDECIDED_BATCHES.write(encoder, &figures.undecided_batches)?;
    if detail == Detail::Broker {
        return Ok(());
    }
    let tallies = figures.by_topic();
    let samples = tallies.iter().flat_map(|((topic, outcome), tally)| {
        let faults = [("id", tally.bad_ids), ("payload", tally.bad_payloads)];
        faults.map(|(fault, count)| ([&**topic, outcome.name(), fault], count))
    });
    table::TOPIC_INVALID_RECORDS.write_all(encoder, samples)
}
