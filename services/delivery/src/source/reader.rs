//! A job's decoder, with all that earlier runs have settled: the subjects that it uses, and the forms of its keys.

use std::sync::Arc;

use parking_lot::Mutex;
use weir_table::change::key_template;
use weir_table::entry::{Entry, Part};
use weir_table::mask::Rule;

use super::chunk::Chunk;
use super::decoder::{Decoder, Framers};
use super::sample::{Sample, unmatched_mask};
use super::upgrade;
use crate::halt::Halt;
use crate::job::{Job, KeyForms, MATCHED_MASKS_KEY};

pub(super) struct Reader {
    job: Arc<Job>,
    decoder: Decoder,
    /// The key of the forms in the state, if the target's keys must keep them.
    forms_key: Option<String>,
    forms: Mutex<Arc<KeyForms>>,
}

impl Reader {
    /// `first` is the run's first chunk with records.
    pub(super) async fn open(job: &Arc<Job>, first: &Chunk) -> Result<Self, Halt> {
        upgrade::check_key_masks(job, first).await?;
        let forms_key = KeyForms::key(&job.definition, &job.settings, job.table.get().copied());
        let mut forms = KeyForms::load(&job.node.state, forms_key.as_deref())?;
        if let Some(key) = &forms_key
            && (job.previews_earlier_table || forms.may_lack_glue(&job.node.state, &job.definition)?)
            && forms.keep_glue_as_bytes(&job.settings)
            && !job.is_preview
        {
            forms = forms.store(job, key).await?;
        }
        let takes_any_subject = match job.definition.takes_any_subject(&job.node.state)? {
            Some(takes_any_subject) => takes_any_subject,
            None => job.is_preview || upgrade::needs_other_subjects(job, first).await?,
        };
        Ok(Self {
            job: job.clone(),
            decoder: Decoder::new(&job.definition.topic, &job.settings, takes_any_subject),
            forms: Mutex::new(forms.into()),
            forms_key,
        })
    }

    /// Stops the delivery if a mask that could not be checked before matches none of its first readable records.
    pub(super) async fn check_masks(&self, entries: &[Entry]) -> Result<(), Halt> {
        let Job { node, definition, settings, .. } = &*self.job;
        if definition.unchecked_masks.is_empty() {
            return Ok(());
        }
        let unchecked = definition.unmatched_masks(&node.state)?.unwrap_or_else(|| definition.unchecked_masks.clone());
        if unchecked.is_empty() {
            return Ok(());
        }
        let mut framers = self.framers(entries).await?;
        let entries = entries.to_vec();
        let mask = settings.mask.clone();
        let sample = node.compute(move || Sample::of(entries, &mut framers, &mask)).await;
        if sample.records == sample.failed {
            return Ok(());
        }
        let masks = definition.options.masks().enumerate();
        let unmatched = masks.filter(|(index, (_, path))| unchecked.contains(*path) && !sample.matched.contains(index));
        let unmatched = Vec::from_iter(unmatched.map(|(_, mask)| mask));
        if !self.job.is_preview {
            let mut matched = definition.unchecked_masks.clone();
            matched.retain(|path| unmatched.iter().all(|(_, other)| other != path));
            let update = node.state.update(|transaction| {
                self.job.confirm(transaction)?;
                transaction.put(definition.key(MATCHED_MASKS_KEY), &matched);
                Ok(())
            });
            update.await?;
        }
        unmatched.first().map_or(Ok(()), |(option, path)| Err(unmatched_mask(option, path, "first", sample.records)))
    }

    pub(super) async fn framers(&self, entries: &[Entry]) -> Result<Framers, Halt> {
        let mut framers = self.decoder.framers(&*self.job.node.schemas, &*self.job.caller, entries).await?;
        for framer in framers.framers.iter_mut().filter(|it| it.part == Part::Key && self.forms_key.is_some()) {
            framer.earlier_keys = Some(self.forms.lock().clone());
        }
        Ok(framers)
    }

    /// The forms among the keys of `entries` that are not stored yet.
    pub(super) fn new_forms(&self, framers: &Framers, entries: &[Entry]) -> KeyForms {
        let mut news = KeyForms::default();
        if self.forms_key.is_none() || self.job.is_preview {
            return news;
        }
        let known = self.forms.lock().clone();
        let settings = &self.job.settings;
        // A mask on a key's fields makes a dead letter of bytes, which a redrive must be able to decode.
        let delivers_bytes = !matches!(settings.mask.key(), Rule::Within(_));
        let needs_templates = settings.hashes_written_keys() && !known.lacks_templates;
        for entry in entries {
            match framers.framers.iter().find_map(|framer| framer.new_reading(&entry.record)) {
                Some((tag, true)) => news.decoded.extend([tag]),
                Some((tag, false)) if delivers_bytes => news.bytes.extend([tag]),
                _ => {}
            }
            news.has_decoded |= !known.has_decoded && entry.key_schema.is_some();
            if needs_templates && let Ok(Some(key)) = entry.unmasked_text(Part::Key) {
                news.templates.extend(Some(key_template(&key)).filter(|it| !known.templates.contains(it)));
            }
        }
        news
    }

    /// Stores the result of [`Self::new_forms`]. Its keys must not be delivered before.
    pub(super) async fn remember(&self, news: &KeyForms) -> Result<(), Halt> {
        if let Some(key) = self.forms_key.as_ref().filter(|_| *news != KeyForms::default()) {
            let all = news.store(&self.job, key).await?;
            *self.forms.lock() = all.into();
        }
        Ok(())
    }
}
