//! Creates and alters a link.

use uuid::Uuid;
use weir_admin::links;
use weir_controller::decide::MAX_LINKS;
use weir_private::links::{LinkDescription, LinkRequest};
use weir_protocol::link::{Extra, LinkSettings};
use weir_protocol::sasl::Secret;

use super::{Executor, Mode, StepError};
use crate::admin::links::{change, encoded, failed};
use crate::declarative::item::{Actual, Item, Wanted};
use crate::declarative::plan::Change;
use crate::error::CommandError;
use crate::output::remark;

impl Executor<'_> {
    pub(super) async fn change_link(&self, name: &str, planned: &Change, mode: Mode) -> Result<(), CommandError> {
        let Some(Wanted::Link(wanted)) = planned.wanted() else { return Ok(()) };
        let (client, name) = (self.admin.client(), name.to_owned());
        let failed = failed(format!("{} {}", planned.verb(), planned.item));
        let access = wanted.source.access()?;
        // It would be drift for ever.
        if wanted.source.command_config.is_some()
            && access.as_ref().is_some_and(|it| it.tls.is_none() && it.login.is_none())
        {
            return Err(StepError::PlainLogin.into());
        }
        match (access.as_ref().map(encoded).transpose()?, &planned.before) {
            (Some(access), None) => {
                let settings = wanted.settings.applied_to(&LinkSettings::default());
                let request = LinkRequest::Create { name, access, settings, dry_run: mode == Mode::Validate };
                let link = links::one(client, &request).await.map_err(failed)?;
                if mode == Mode::Change {
                    remark_on(&link);
                    return Ok(());
                }
                let mut copies = link.topics.into_iter().map(|topic| Item::Topic(topic.name));
                copies
                    .find(|it| self.declaration.items.contains_key(it))
                    .map_or(Ok(()), |it| Err(StepError::Copied(it).into()))
            }
            (Some(access), Some(Actual::Link(present))) if mode == Mode::Validate && self.has_room_for_link() => {
                let reached = links::one(client, &trial_of(access)).await.map_err(failed)?;
                if reached.source_cluster_id != present.source_cluster_id {
                    return Err(StepError::OtherSource(name).into());
                }
                Ok(())
            }
            _ if mode == Mode::Validate => Ok(()),
            (access, _) => {
                let request = LinkRequest::Alter { name: name.clone(), access, settings: wanted.settings.clone() };
                change(client, &request).await.map_err(failed)?;
                // The change is made, whether or not the link can be described now.
                links::one(client, &LinkRequest::Describe { name }).await.iter().for_each(remark_on);
                Ok(())
            }
        }
    }

    fn has_room_for_link(&self) -> bool {
        self.cluster.items.keys().filter(|item| matches!(item, Item::Link(_))).count() < MAX_LINKS
    }
}

/// Only a creation has a dry run. That of a link which selects nothing tests the addresses and the login.
fn trial_of(access: Secret) -> LinkRequest {
    let settings =
        LinkSettings { exclude_topics: vec![".*".to_owned()], without: Extra::ALL.into(), ..LinkSettings::default() };
    LinkRequest::Create { name: format!("trial-{}", Uuid::new_v4().simple()), access, settings, dry_run: true }
}

fn remark_on(link: &LinkDescription) {
    for it in link.problems.iter().chain(&link.left_behind) {
        remark(&format!("link {}: {}: {}", link.name, it.subject, it.reason));
    }
}
