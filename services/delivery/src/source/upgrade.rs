//! Deliveries stored without their subjects, or without the mark of their rules. Their records show whether keys would get
//! another form than the target has.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use weir_json::Json;
use weir_table::connect::Wrapper;
use weir_table::entry::{Entry, Part};
use weir_table::mask::Root;

use super::chunk::Chunk;
use super::decoder::Decoder;
use super::sample::{MAX_RECORDS, records_before};
use crate::halt::Halt;
use crate::job::Job;
use crate::position::partition_of;

/// Time for reading the records that show which subjects a topic uses.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(15);
/// The key of the definition's revision in which [`check_key_masks`] has stopped the delivery.
const STOPPED_KEY: &str = "stopped-for-key-masks";

/// Decides for a delivery without stored subjects, which has decoded with the schemas of all subjects. It goes on doing so
/// if the records up to the end of `first` use other subjects than the topic's own, as those of a copied topic do.
pub(super) async fn needs_other_subjects(job: &Arc<Job>, first: &Chunk) -> Result<bool, Halt> {
    let Job { node, definition, settings, .. } = &**job;
    if !settings.needs_schema(Part::Key) && !settings.needs_schema(Part::Value) {
        return Ok(true);
    }
    let ends = first.entries.last().map(|last| (partition_of(first.partition), last.record.offset + 1));
    let ends = ends.into_iter().collect();
    let sample = timeout(SAMPLE_TIMEOUT, records_before(&job.client, &definition.topic, &ends, MAX_RECORDS)).await;
    // The next run decides then.
    let Ok(Ok(mut entries)) = sample else { return Ok(true) };
    entries.extend_from_slice(&first.entries);

    let decoder = Decoder::new(&definition.topic, settings, true);
    let mut framers = decoder.framers(&*node.schemas, &*job.caller, &entries).await?.framers;
    let mask = settings.mask.clone();
    let search =
        move || framers.iter_mut().any(|it| entries.iter().any(|entry| it.uses_other_subject(&entry.record, &mask)));
    let uses_others = node.compute(search).await;
    let update = node.state.update(|transaction| {
        job.confirm(transaction)?;
        definition.keep_to_own_subjects(transaction, !uses_others)
    });
    Ok(!update.await?)
}

/// Stops the delivery until a user resumes it, if a mask begins to match its keys. Without the mark, masks did not look inside
/// Kafka Connect's wrapper, so the target has these keys unmasked.
pub(super) async fn check_key_masks(job: &Job, first: &Chunk) -> Result<(), Halt> {
    let definition = &job.definition;
    if definition.has_present_rules() || !job.settings.has_keys() {
        return Ok(());
    }
    let is_inside = |(_, path): &(&str, &str)| {
        let (root, names) = Root::split(path);
        root == Root::Key && names.first().is_some_and(|name| !["schema", "payload"].contains(name))
    };
    let is_wrapped = |entry: &Entry| entry.record.key.as_deref().and_then(Json::parse).and_then(Wrapper::of).is_some();
    let mask = definition.options.masks().find(is_inside);
    let Some((option, path)) = mask.filter(|_| first.entries.iter().any(is_wrapped)) else { return Ok(()) };
    let key = definition.key(STOPPED_KEY);
    let stopped_in = if job.is_preview {
        job.node.state.get::<u64>(&key)?
    } else {
        let update = job.node.state.update(|transaction| {
            job.confirm(transaction)?;
            let stopped_in = transaction.get::<u64>(&key)?;
            if stopped_in.is_none() {
                transaction.put(&key, &definition.revision);
            }
            Ok(stopped_in)
        });
        update.await?
    };
    if stopped_in.is_some_and(|revision| revision < definition.revision) {
        return Ok(());
    }
    Err(Halt::stop(
        format_args!(
            "before its upgrade, the delivery did not apply --{option} {path:.200} inside Kafka Connect's wrapper"
        ),
        format!(
            "deliver to a new table or index, because this one has unmasked keys that masked keys neither replace nor \
             delete; `weir delivery resume {}` continues in spite of that",
            definition.name
        ),
    ))
}
