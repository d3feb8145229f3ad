//! `delete`. The table, the files and the dead letters stay, unless the table is purged.

use uuid::Uuid;
use weir_client::Admin;
use weir_client::host::Resource;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;

use super::commands::{Session, invalid, overtaken, refused};
use super::{identity, standby, survey, targets, topic};
use crate::api::Changed;
use crate::job::{Definition, Erasure};
use crate::settings::Kind;
use crate::{files, tables, topics};

impl Session {
    pub(super) async fn delete(&self, name: &str, purge: bool) -> Result<Changed, Refused> {
        let found = self.find(name).await;
        let mut notes = Vec::new();
        match &found {
            Ok(definition) if purge && definition.options.kind() != Ok(Kind::Table) => {
                return Err(invalid(format!("--purge removes a table, and delivery {name} has none: leave it out")));
            }
            Ok(definition) => {
                notes.extend(self.release_child(definition).await?);
                notes.extend(self.remove(definition).await?);
            }
            Err(refused) if refused.code == ErrorCode::ResourceNotFound => {}
            Err(refused) => return Err(refused.clone()),
        }
        // A table can be purged long after its delivery has gone.
        if !(purge && self.purge(name, found.as_ref().ok().map(|it| it.id)).await?) {
            found?;
        }
        Ok(Changed { name: name.to_owned(), is_changed: true, notes })
    }

    /// Returns warnings.
    pub(super) async fn remove(&self, definition: &Definition) -> Result<Vec<String>, Refused> {
        self.need(Operation::Read, &definition.topic)?;
        let mut notes = Vec::new();
        let mut place = None;
        // The staged files of a copy are the source's.
        if definition.options.kind() == Ok(Kind::Files) && !standby::is_copy(&self.node.state, definition)? {
            // Only the delivery's keys know the files that are committed and not yet in their place.
            self.set_paused(&definition.name, true).await?;
            let published = async {
                identity::check(&self.node)?;
                files::forget(&self.node, definition, &definition.settings(&*self.node.host)?).await
            };
            notes.extend(published.await.err().map(|halt| format!("Its last files may be missing: {}.", halt.cause)));
            notes.push("Its files stay. A new delivery of the topic to the same place continues them.".to_owned());
            place = targets::place(&self.node, definition);
        }
        if Erasure::load(&self.node.state, definition).is_ok_and(|it| it.as_ref().is_some_and(Erasure::is_running)) {
            notes.push(
                "Its unfinished erasure is cancelled. Unless the table is purged, it may still have the rows."
                    .to_owned(),
            );
        }
        let key = Definition::key_of(&definition.name);
        self.change(&format!("deleted delivery {}", definition.name), &|transaction| {
            if transaction.get::<Definition>(&key)?.is_none_or(|stored| stored.id != definition.id) {
                return Err(overtaken());
            }
            place.iter().try_for_each(|place| files::retire(transaction, definition, place))?;
            definition.delete_keys(transaction)?;
            transaction.delete(&key);
            Ok(())
        })
        .await?;
        notes.extend(survey::settle(&*self.caller, &|reports| reports.iter().all(|it| it.id != definition.id)).await);
        // A group that stays, because a dead node is still its member, expires as any other.
        let mut groups = vec![definition.group()];
        groups.extend((definition.options.kind() == Ok(Kind::Topic)).then(|| topics::receipt_group(definition)));
        let groups: Vec<_> = groups.iter().map(String::as_str).collect();
        let _ = Admin::new(topic::quick_client(self.node.host.own_client())).delete_groups(&groups).await;
        Ok(notes)
    }

    /// Returns whether there was a table.
    pub(super) async fn purge(&self, name: &str, deleted: Option<Uuid>) -> Result<bool, Refused> {
        let may_read = |topic: &str| self.caller.authorise(Operation::Read, Resource::Topic(topic));
        let outcome = tables::purge(&self.node, name, deleted, &may_read).await;
        if outcome != Ok(false) {
            let doubt = if outcome.is_ok() { "" } else { " (not confirmed)" };
            self.caller.note_change(&format!("purged the table of delivery {name}{doubt}"));
        }
        outcome.map_err(|halt| {
            let message = format!("the delivery is deleted, but not its table: {halt}; then repeat the command");
            refused(ErrorCode::BrokerNotAvailable, message)
        })
    }
}
