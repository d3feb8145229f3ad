//! The commands on a pattern and their rights; `pause`, `resume` and `delete`. A change needs Read on each child's topic.

use std::collections::BTreeSet;

use futures_util::{StreamExt, TryStreamExt, stream};
use weir_client::host::Resource;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

use super::stored::Pattern;
use crate::api::{Changed, Command, Obstacle};
use crate::halt::Halt;
use crate::job::Definition;
use crate::service::board::Report;
use crate::service::commands::{Session, invalid, overtaken, refused};
use crate::service::define::MAX_RACES;
use crate::service::{survey, topic};
use crate::settings::Kind;

/// The most children on which a command works at once.
pub(super) const MAX_CONCURRENT: usize = 16;

impl Session {
    /// Carries out a command that changes a pattern. `None` if it is another command.
    pub(in crate::service) async fn change_pattern(&self, command: &Command) -> Result<Option<Changed>, Refused> {
        for _ in 0..MAX_RACES {
            match self.try_change_pattern(command).await {
                Err(refused) if refused == overtaken() => {}
                outcome => return outcome,
            }
        }
        Err(overtaken())
    }

    async fn try_change_pattern(&self, command: &Command) -> Result<Option<Changed>, Refused> {
        let name = match command {
            Command::Create(create) if create.options.is_pattern() => {
                return self.create_pattern(create).await.map(Some);
            }
            Command::Alter(alter) => &alter.name,
            Command::Pause { name }
            | Command::Resume { name }
            | Command::Delete { name, .. }
            | Command::Redrive { name, .. }
            | Command::Erase { name, .. } => name,
            _ => return Ok(None),
        };
        self.node.state.catch_up().await?;
        let Some(pattern) = &self.known_pattern(name)? else { return Ok(None) };
        self.need_topics_of(pattern)?;
        let changed = match command {
            Command::Delete { purge, .. } => self.delete_pattern(pattern, *purge).await,
            _ if pattern.is_deleted => Err(invalid(unfinished_deletion(name).to_string())),
            Command::Alter(alter) => self.alter_pattern(pattern, alter).await,
            Command::Pause { .. } => self.pause_pattern(pattern, true).await,
            Command::Resume { .. } => self.pause_pattern(pattern, false).await,
            _ => Err(invalid(format!(
                "delivery {name} has a pattern of topics: name the delivery of one topic, {name}.TOPIC"
            ))),
        };
        let has_lost_race = changed.as_ref().is_err_and(|refused| *refused == overtaken());
        if has_lost_race || pattern.held_ms.is_some() {
            self.hold_children(name, has_lost_race.then(now_ms)).await;
        }
        changed.map(Some)
    }

    /// Suspends or continues the creation of children. A command would otherwise lose each race until the last is created.
    async fn hold_children(&self, name: &str, held_ms: Option<i64>) {
        let update = self.node.state.update(|transaction| {
            if let Some(stored) = transaction.get::<Pattern>(&Pattern::key_of(name))? {
                Pattern { held_ms, ..stored }.store(transaction);
            }
            Ok(())
        });
        // A hold ends by itself.
        let _ = update.await;
    }

    /// No command creates a delivery with a pattern's name, but a stored state may have one. It hides the pattern.
    pub(in crate::service) fn known_pattern(&self, name: &str) -> Result<Option<Pattern>, Halt> {
        let is_hidden = self.node.state.get::<Definition>(&Definition::key_of(name))?.is_some();
        Ok(self.node.state.get(&Pattern::key_of(name))?.filter(|pattern| !is_hidden && self.sees_pattern(pattern)))
    }

    /// A glob counts as a topic's name, so an ACL on its prefix shows a pattern that has no topic yet.
    pub(super) fn sees_pattern(&self, Pattern { definition, children, .. }: &Pattern) -> bool {
        definition.owner.name == self.caller.name()
            || definition.options.globs().iter().chain(children.keys()).any(|topic| self.sees(topic))
    }

    fn need_topics_of(&self, pattern: &Pattern) -> Result<(), Refused> {
        if pattern.children.keys().all(|topic| self.caller.authorise(Operation::Read, Resource::Topic(topic))) {
            return Ok(());
        }
        // The caller may not be allowed to know the topic's name.
        let message =
            format!("{} needs Read on each topic of delivery {}", self.caller.name(), pattern.definition.name);
        Err(refused(ErrorCode::TopicAuthorizationFailed, message))
    }

    /// The child of an excluded topic is not resumed.
    async fn pause_pattern(&self, old: &Pattern, is_paused: bool) -> Result<Changed, Refused> {
        let definitions = Definition::all(&self.node.state)?;
        let mut children = old.children_among(&definitions);
        children.retain(|child| is_paused || old.definition.options.matches_topic(&child.topic));
        let is_changed = children.iter().copied().chain([&old.definition]).any(|it| self.paused(it, is_paused) != *it);
        let children: Vec<_> = children.into_iter().map(|child| self.revised(child, is_paused)).collect();
        let new = Pattern { definition: self.revised(&old.definition, is_paused), obstacle: None, ..old.clone() };
        let name = old.definition.name.clone();
        let line = format!("{} delivery {name}", if is_paused { "paused" } else { "resumed" });
        let notes = self.store_with_children(&line, old, &new, &children).await?;
        Ok(Changed { name, is_changed, notes })
    }

    fn revised(&self, old: &Definition, is_paused: bool) -> Definition {
        Definition { revision: old.revision + 1, ..self.paused(old, is_paused) }
    }

    /// Pauses all children in the update that begins the deletion. The pattern goes last, and remembers the tables to purge.
    async fn delete_pattern(&self, old: &Pattern, purge: bool) -> Result<Changed, Refused> {
        let name = &old.definition.name;
        if purge && old.definition.options.kind() != Ok(Kind::Table) {
            return Err(invalid(format!("--purge removes tables, and delivery {name} has none: leave it out")));
        }
        let definitions = Definition::all(&self.node.state)?;
        let children: Vec<_> = old.children_among(&definitions).into_iter().map(|it| self.revised(it, true)).collect();
        let obstacle = Obstacle { halt: unfinished_deletion(name), partitions: Vec::new(), since_ms: now_ms() };
        let marked = Pattern {
            children: old.children.clone(),
            obstacle: Some(obstacle),
            is_deleted: true,
            ..Pattern::new(self.revised(&old.definition, true))
        };
        self.store_with_children(&format!("began to delete delivery {name}"), old, &marked, &children).await?;

        let removals: Vec<_> = children.iter().map(|child| self.remove(child)).collect();
        let notes: Vec<_> = stream::iter(removals).buffer_unordered(MAX_CONCURRENT).try_collect().await?;
        if purge {
            for (topic, id) in &marked.children {
                self.purge(&marked.child_name(topic), Some(*id)).await?;
                self.node.step("pattern-table-purged");
            }
        }
        self.change(&format!("deleted delivery {name}"), &|transaction| {
            marked.reread(transaction)?;
            marked.definition.delete_keys(transaction)?;
            transaction.delete(Pattern::key_of(name));
            Ok(())
        })
        .await?;
        let notes: BTreeSet<_> = notes.into_iter().flatten().collect();
        Ok(Changed { name: name.clone(), is_changed: true, notes: Vec::from_iter(notes) })
    }

    /// Stores a pattern and the next revisions of its children in one update, and waits for the nodes. Returns warnings.
    pub(super) async fn store_with_children(
        &self,
        line: &str,
        old: &Pattern,
        new: &Pattern,
        children: &[Definition],
    ) -> Result<Vec<String>, Refused> {
        self.change(line, &|transaction| {
            let stored = old.reread(transaction)?;
            if (&stored.children, &stored.guarded) != (&old.children, &old.guarded) {
                return Err(overtaken());
            }
            for child in children {
                let stored = transaction.get::<Definition>(&Definition::key_of(&child.name))?;
                if stored.is_none_or(|stored| (stored.id, stored.revision + 1) != child.version()) {
                    return Err(overtaken());
                }
            }
            children.iter().for_each(|child| transaction.put(Definition::key_of(&child.name), child));
            new.store(transaction);
            Ok(())
        })
        .await?;
        let follows = |reports: &[Report]| children.iter().all(|child| reports.iter().any(|it| it.follows(child)));
        Ok(survey::settle(&*self.caller, &follows).await)
    }

    /// Refuses to delete a child that its pattern would create again for the same topic. Otherwise it makes sure that no
    /// later child delivers what this one has held back, and returns a note on that.
    pub(in crate::service) async fn release_child(&self, child: &Definition) -> Result<Option<String>, Refused> {
        let Definition { topic, topic_id, .. } = child;
        let is_parent = |it: &Pattern| it.has_child(child) && !it.is_deleted;
        let Some(pattern) = Pattern::all(&self.node.state)?.into_iter().find(is_parent) else { return Ok(None) };
        let Definition { name, options, .. } = &pattern.definition;
        let found = topic::find(&topic::quick_client(self.node.host.own_client()), topic).await.map_err(Halt::from)?;
        if options.matches_topic(topic) && found.is_some_and(|found| found.id == Some(*topic_id)) {
            return Err(invalid(format!(
                "the pattern of delivery {name} would create it again: first add {topic} to --exclude-topic with `weir \
                 delivery alter {name}`"
            )));
        }
        let own = options.own_restrictions(&child.options);
        if own.is_empty() {
            return Ok(None);
        }
        self.change(
            &format!("made the next delivery of topic {topic} in pattern {name} begin paused"),
            &|transaction| {
                let mut stored = pattern.reread(transaction)?;
                stored.guarded.insert(topic.clone());
                stored.store(transaction);
                Ok(())
            },
        )
        .await?;
        Ok(Some(format!(
            "Its own --{} will not apply to the next delivery of topic {topic}. So that one begins paused: alter it, and \
             then resume it.",
            own.join(", --")
        )))
    }
}

pub(super) fn unfinished_deletion(name: &str) -> Halt {
    Halt::wait(
        "its deletion has not finished",
        format!("repeat `weir delivery delete {name}`, with --purge if it had that"),
    )
}
