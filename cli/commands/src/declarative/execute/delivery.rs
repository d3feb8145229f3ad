//! Creates, alters and deletes a delivery. The data that it has delivered always stay.

use weir_delivery::api::{self, Alter, Create};
use weir_delivery::settings::Settings;

use super::{Executor, Mode, Outcome, StepError};
use crate::admin::deliveries::failed;
use crate::declarative::item::{Actual, Instance, Wanted};
use crate::declarative::plan::Change;
use crate::error::CommandError;
use crate::output::remark;

impl Executor<'_> {
    pub(super) async fn change_delivery(
        &mut self,
        name: &str,
        change: &Change,
        mode: Mode,
        outcome: &mut Outcome,
    ) -> Result<(), CommandError> {
        let client = self.admin.client();
        let failed = |error| failed(format!("{} {}", change.verb(), change.item), error);
        let Some(Wanted::Delivery(wanted)) = change.wanted() else {
            if mode == Mode::Change {
                // The plan may have waited long for its confirmation, and a deletion goes by name.
                let present = api::describe(client, name).await.map_err(failed)?;
                if self.cluster.instance_of(&change.item) != Some(Instance::CreatedMs(present.created_ms)) {
                    return Err(StepError::Recreated(change.item.clone()).into());
                }
                api::delete(client, name, false).await.map_err(failed)?.notes.iter().for_each(|note| remark(note));
            }
            return Ok(());
        };
        let mut options = wanted.options.clone();
        for (option, source) in &wanted.secrets {
            options.0.insert(option.clone(), vec![String::from_utf8_lossy(self.secret(source)?.expose()).into_owned()]);
        }
        if mode == Mode::Validate {
            let topic = wanted.topic.as_deref().unwrap_or(name);
            return Settings::parse(name, topic, &options).map(drop).map_err(CommandError::Usage);
        }
        let changed = if let Some(Actual::Delivery(present)) = &change.before {
            let (differing, hidden) = (wanted.differences(&present.options), options.secrets());
            let unset = differing.iter().filter(|option| !options.has(option)).map(ToString::to_string).collect();
            options.0.retain(|option, _| {
                differing.contains(&option.as_str()) || hidden.has(option) || wanted.secrets.contains_key(option)
            });
            api::alter(client, Alter { name: name.to_owned(), set: options, unset }).await.map_err(failed)?
        } else {
            let create = Create { name: name.to_owned(), topic: wanted.topic.clone(), options };
            let created = api::create(client, create).await.map_err(failed)?;
            if created.is_changed {
                let instance = api::describe(client, name).await.ok().map(|it| Instance::CreatedMs(it.created_ms));
                outcome.created.insert(name.to_owned(), instance);
            }
            created
        };
        changed.notes.iter().for_each(|note| remark(note));
        Ok(())
    }
}
