//! `create` and `alter` of a pattern. The masks are checked against all its topics together.

use futures_util::{StreamExt, TryStreamExt, stream};
use weir_admin::finding::some;
use weir_client::host::{Caller, Resource};
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

use super::commands::{MAX_CONCURRENT, unfinished_deletion};
use super::stored::{MAX_TOPICS, PATTERNS, Pattern, eligible_topics};
use crate::api::{Alter, Changed, Create};
use crate::job::Definition;
use crate::service::commands::{Session, failed, invalid, overtaken, refused};
use crate::service::{mask_rules, targets};
use crate::settings::{Options, Settings, Target, Version};
use crate::tables;

/// The most patterns of a cluster.
const MAX_PATTERNS: usize = 20;

impl Session {
    /// Stores the pattern alone. Its children follow within moments.
    pub(super) async fn create_pattern(&self, Create { name, topic, options }: &Create) -> Result<Changed, Refused> {
        let host = &*self.node.host;
        if topic.is_some() {
            return Err(invalid("--topic and --topic-pattern do not go together: leave one out".to_owned()));
        }
        self.node.state.catch_up().await?;
        let taken = || {
            let next = format!("change it with `weir delivery alter {name}`, or give another name");
            refused(ErrorCode::DuplicateResource, format!("delivery {name} exists with other options: {next}"))
        };
        match self.known_pattern(name)? {
            Some(old) if old.is_deleted => return Err(invalid(unfinished_deletion(name).to_string())),
            Some(old) if old.definition.open(host).as_ref() == Ok(options) => {
                return Ok(Changed { name: name.clone(), is_changed: false, notes: Vec::new() });
            }
            Some(_) => return Err(taken()),
            None => {}
        }
        let mut new = Pattern::new(Definition::new(name.clone(), String::new(), host.owner(&*self.caller), now_ms()));
        new.definition.restores = host.restores();
        let notes = self.complete_pattern(None, &mut new, options).await?;
        host.create_state_topic().await.map_err(failed)?;
        self.change(&format!("created delivery {name} with {options:?}"), &|transaction| {
            let patterns = transaction.scan::<Pattern>(PATTERNS)?;
            if let Some((_, other)) = patterns.iter().find(|(_, other)| other.definition.name == *name) {
                return Err(if self.sees_pattern(other) { overtaken() } else { taken() });
            }
            if transaction.get::<Definition>(&Definition::key_of(name))?.is_some() {
                return Err(taken());
            }
            if patterns.len() >= MAX_PATTERNS {
                return Err(invalid(format!(
                    "the cluster has {MAX_PATTERNS} patterns, which is the limit: delete one"
                )));
            }
            new.store(transaction);
            new.definition.keep_to_own_subjects(transaction, true)?;
            Ok(())
        })
        .await?;
        Ok(Changed { name: name.clone(), is_changed: true, notes })
    }

    pub(super) async fn alter_pattern(&self, old: &Pattern, alter: &Alter) -> Result<Changed, Refused> {
        let Alter { name, set, unset } = alter;
        let (definition, options) = self.altered(&old.definition, set, unset)?;
        let mut new = Pattern { definition, obstacle: None, ..old.clone() };
        let mut notes = self.complete_pattern(Some(&old.definition), &mut new, &options).await?;
        let definitions = Definition::all(&self.node.state)?;
        notes.extend(self.check_new_owner(old, &new, set, &definitions).await?);
        let children = old.children_among(&definitions).into_iter();
        let changes: Vec<_> =
            children.map(|it| self.alter_child(&old.definition, &new.definition, alter, it)).collect();
        let altered: Vec<_> = stream::iter(changes).buffered(MAX_CONCURRENT).try_collect().await?;
        let (children, child_notes): (Vec<_>, Vec<_>) = altered.into_iter().unzip();
        for note in child_notes.into_iter().flatten() {
            if !notes.contains(&note) {
                notes.push(note);
            }
        }
        let line = format!("altered delivery {name}: set {set:?}, unset {unset:?}");
        notes.extend(self.store_with_children(&line, old, &new, &children).await?);
        let is_dropped = |topic: &str| old.definition.options.matches_topic(topic) && !options.matches_topic(topic);
        let dropped: Vec<_> = children.iter().filter(|child| is_dropped(&child.topic)).map(|it| &it.name).collect();
        if !dropped.is_empty() {
            notes
                .push(format!("The deliveries of excluded topics are paused, and can be deleted: {}.", some(&dropped)));
        }
        Ok(Changed { name: name.clone(), is_changed: true, notes })
    }

    /// The owner's rights select topics too. So a new owner adds present topics only by naming the globs again.
    async fn check_new_owner(
        &self,
        old: &Pattern,
        new: &Pattern,
        set: &Options,
        definitions: &[Definition],
    ) -> Result<Option<String>, Refused> {
        let [before, after] = [old, new].map(|pattern| &pattern.definition.owner.name);
        if before == after {
            return Ok(None);
        }
        let former = self.node.host.act_for(&old.definition.owner);
        let may_read = |caller: &dyn Caller, topic: &str| caller.may(Operation::Read, Resource::Topic(topic));
        let mut gained = new.new_topics(&self.node, &eligible_topics(&self.node, definitions).await?, definitions);
        gained.retain(|topic| may_read(&*self.caller, topic) && !may_read(&*former, topic));
        if !gained.is_empty() && !set.is_pattern() {
            return Err(invalid(format!(
                "with your rights, the pattern would also deliver {}, which its owner {before} may not read: add them \
                 to --exclude-topic, or give --topic-pattern again to include them",
                some(&gained)
            )));
        }
        Ok(Some(format!("From now on the pattern takes the topics that {after} may describe, not those of {before}.")))
    }

    /// Pauses the child of a topic that is excluded now. It keeps its position, in case the topic is selected again.
    /// Returns warnings too.
    async fn alter_child(
        &self,
        old_parent: &Definition,
        parent: &Definition,
        alter: &Alter,
        old: &Definition,
    ) -> Result<(Definition, Vec<String>), Refused> {
        let host = &*self.node.host;
        let change = async {
            let (set, unset) = old_parent.options.change_of_child(&old.options, &alter.set, &alter.unset);
            let (mut new, options) = self.altered(old, &set, &unset)?;
            let settings = self.keyed_settings(&mut new, &options).await?;
            let is_replaced =
                |name: &&str| matches!(*name, "filter" | "keep-rows") && options.all(name) != old.options.all(name);
            if let Some(name) = old_parent.options.own_restrictions(&old.options).into_iter().find(is_replaced) {
                return Err(invalid(format!("this would replace its own --{name}: alter that delivery first")));
            }
            let mut notes = Vec::new();
            if let Ok(old_settings) = old.settings(host) {
                let before = Version { options: &old.options, settings: &old_settings };
                let has_decoded_keys = targets::key_forms(&self.node, old, &old_settings)?.has_decoded;
                notes = mask_rules::check_change(
                    before,
                    Version { options: &options, settings: &settings },
                    has_decoded_keys,
                )
                .map_err(invalid)?;
            }
            let is_selected = parent.options.matches_topic(&old.topic);
            if is_selected != old_parent.options.matches_topic(&old.topic) {
                new.is_paused = parent.is_paused || !is_selected;
            }
            // A child whose target is broken can still be excluded.
            if is_selected {
                self.complete(&mut new, &options, &settings).await?;
            } else {
                new.seal(host, &options).map_err(invalid)?;
            }
            Ok((new, notes))
        };
        change.await.map_err(|it: Refused| refused(it.code, format_args!("for its delivery {}, {it}", old.name)))
    }

    /// Puts the options into `new`, and checks the target and the masks. Returns warnings.
    async fn complete_pattern(
        &self,
        old: Option<&Definition>,
        new: &mut Pattern,
        options: &Options,
    ) -> Result<Vec<String>, Refused> {
        new.definition.topic = options.globs().join(",");
        let settings = self.keyed_settings(&mut new.definition, options).await?;
        new.definition.seal(&*self.node.host, options).map_err(invalid)?;
        targets::check(&self.node, &new.definition, &settings).await.map_err(invalid)?;
        let eligible = eligible_topics(&self.node, &Definition::all(&self.node.state)?).await?;
        let mut topics = new.new_topics(&self.node, &eligible, &[]);
        if old.is_none() && topics.len() > MAX_TOPICS {
            return Err(invalid(format!(
                "{} topics match, and a pattern takes {MAX_TOPICS}: narrow it, or add --exclude-topic",
                topics.len()
            )));
        }
        let mut notes = targets::notes(&new.definition, &settings);
        let visible = eligible.iter().filter(|topic| self.sees(topic)).cloned();
        let idle = options.idle_exclusions(old.map(|old| &old.options), &Vec::from_iter(visible));
        if !idle.is_empty() {
            notes.push(format!(
                "No present topic is left out by --exclude-topic {}. A glob must match the whole name.",
                some(&idle)
            ));
        }
        if topics.is_empty() {
            notes.push("No topic that you may describe matches the pattern yet.".to_owned());
        }
        topics.retain(|topic| self.caller.may(Operation::Read, Resource::Topic(topic)));
        let has_table = |topic: &&String| match Settings::parse(&new.definition.name, topic, &options.of_child(topic)) {
            Ok(Settings { target: Target::Table(table), .. }) => tables::location(&self.node.state, &table).is_some(),
            _ => false,
        };
        let unknown = topics.iter().filter(|topic| !new.children.contains_key(*topic));
        let with_table: Vec<_> = unknown.filter(has_table).collect();
        if !with_table.is_empty() {
            notes.push(format!(
                "Tables exist already for {}. A topic continues its own table if the options fit it, so filters and masks apply only to \
                 new rows. `weir delivery delete {}.TOPIC --purge` removes a table that has no delivery.",
                some(&with_table),
 new.definition.name
            ));
        }
        notes.extend(self.check_masks(old, &mut new.definition, &settings, &topics).await?);
        Ok(notes)
    }
}
