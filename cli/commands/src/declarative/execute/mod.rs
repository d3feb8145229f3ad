//! Sends the requests of a step, or has the cluster validate them. An error names the place of its item in the files.

mod delivery;
mod link;

use std::collections::BTreeMap;

use weir_admin::moves::replication::ReplicationChange;
use weir_client::{Admin, ClientError, ConfigChange, NewTopic, TopicSelector};
use weir_config::broker_keys::broker_key;
use weir_config::definition::Update;
use weir_protocol::acl::Acl;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::{ScramMechanism, Secret};

use super::files::Declaration;
use super::item::{Actual, Cluster, Instance, Item, Scope, Wanted};
use super::plan::Change;
use super::secret::SecretSource;
use super::steps::{Request, Step};
use super::subjects::{self, NoRegistry, Versions};
use crate::admin::moving::{MoveOptions, Mover};
use crate::admin::{queue_lookup, queue_start, topic_lookup};
use crate::error::{CommandError, Failure};
use crate::registry::Registry;

/// Keys of topics that Kafka 4.0 has removed.
const OBSOLETE_KEYS: [&str; 3] =
    ["message.format.version", "message.downconversion.enable", "message.timestamp.difference.max.ms"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Changes nothing, and finds as many errors as the protocol allows.
    Validate,
    Change,
}

pub(super) struct Executor<'a> {
    pub(super) admin: &'a Admin,
    pub(super) registry: Option<&'a Registry>,
    pub(super) declaration: &'a Declaration,
    pub(super) cluster: &'a Cluster,
    pub(super) changes: &'a [Change],
    pub(super) versions: Versions,
    /// `None` forbids moves of replicas.
    pub(super) moving: Option<MoveOptions>,
    /// Each is read once, because its file may be a pipe.
    pub(super) secrets: BTreeMap<SecretSource, Secret>,
}

/// The result of a step. Only the creation of topics can succeed in part.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) failures: Vec<CommandError>,
    /// Whether a failed request may have had its effect.
    pub(super) is_in_doubt: bool,
    /// The new topics or deliveries. An instance is missing if the client had to repeat the request, or the cluster has no ids.
    pub(super) created: BTreeMap<String, Option<Instance>>,
    /// The ids of the new ACLs, as far as the cluster has told them.
    pub(super) acl_ids: BTreeMap<Item, Instance>,
}

#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error("a starting broker does not change the replication factor of topic {0}")]
    NoMoves(String),
    #[error("queue {0} has consumers, so it cannot be given another topic")]
    QueueInUse(String),
    #[error("the link would copy {0}, which the files declare too")]
    Copied(Item),
    #[error("the file in commandConfig has neither TLS nor a login")]
    PlainLogin,
    #[error("another client has created {0} again since the plan was made")]
    Recreated(Item),
    #[error("`from` names another cluster than the source of link {0}")]
    OtherSource(String),
    #[error("{place}: {error}")]
    Placed { place: String, error: CommandError },
}

impl Failure for StepError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::NoMoves(_) => Some("run `weir apply` with these files, and with --throttle if needed".to_owned()),
            Self::QueueInUse(_) => Some("stop them, or let them subscribe to the topic".to_owned()),
            Self::Copied(_) => Some("exclude it from the link, or declare it after the promotion".to_owned()),
            Self::PlainLogin => Some("set security.protocol there, or remove the key".to_owned()),
            Self::Recreated(_) => Some("run the command again".to_owned()),
            Self::OtherSource(_) => Some("correct it, or give the new link another name".to_owned()),
            Self::Placed { error, .. } => error.hint(),
        }
    }
}

impl Executor<'_> {
    pub(super) async fn take(&mut self, step: &Step<'_>, mode: Mode) -> Outcome {
        let mut outcome = Outcome::default();
        if let Err(error) = self.send(step, mode, &mut outcome).await {
            self.fail(&mut outcome, &step.changes, error);
        }
        outcome
    }

    async fn send(&mut self, step: &Step<'_>, mode: Mode, outcome: &mut Outcome) -> Result<(), CommandError> {
        let admin = self.admin;
        let changes = &step.changes[..];
        let Some(first) = changes.first() else { return Ok(()) };
        let configure = async |scope: &Scope, changes: &[&Change]| {
            admin.alter_configs(&scope.resource(), &config_changes(changes), mode == Mode::Validate).await
        };
        let answer = match step.request {
            // These settings meet those of the earlier step, with which they must agree.
            Request::RestrictCluster if mode == Mode::Validate => {
                configure(&Scope::Cluster, &self.changes_of(&Scope::Cluster)).await
            }
            Request::ConfigureCluster | Request::RestrictCluster => configure(&Scope::Cluster, changes).await,
            Request::Configure(scope) => configure(scope, changes).await,
            Request::CreateTopics => self.create_topics(changes, mode, outcome).await,
            Request::Reshape(name) => return self.reshape(name, first, mode).await,
            Request::SetPassword(user, mechanism) => return self.set_password(user, mechanism, first, mode).await,
            Request::CreateQueue(name, topic) => return self.create_queue(name, topic, mode).await,
            Request::ChangeDelivery(name) | Request::DeleteDelivery(name) => {
                return self.change_delivery(name, first, mode, outcome).await;
            }
            Request::ChangeLink(name) => return self.change_link(name, first, mode).await,
            _ if mode == Mode::Validate => Ok(()),
            Request::ChangeSubject(_, name) => return self.change_subject(name, first).await,
            Request::AlterQuotas(entity) => admin.alter_quotas(entity, &quota_changes(changes)).await,
            Request::CreateDenials | Request::CreateGrants => {
                admin.create_acls_with_ids(&acls(changes)).await.map(|created| {
                    outcome.acl_ids.extend(
                        created.into_iter().filter_map(|(acl, id)| Some((Item::Acl(acl), Instance::AclId(id?)))),
                    );
                })
            }
            Request::DeleteGrants | Request::DeleteDenials => admin.delete_acls(&acls(changes)).await,
            Request::DeletePassword(user, mechanism) => admin.delete_password(user, mechanism).await,
            Request::DeleteTopics => {
                let ids = changes.iter().filter_map(|change| self.cluster.topic_of(&change.item)?.id);
                let answers = admin.delete_topics(&Vec::from_iter(ids.map(TopicSelector::Id))).await;
                answers.and_then(|answers| answers.into_iter().try_for_each(|(_, answer)| answer))
            }
        };
        let others = if changes.len() > 1 { format!(" and {} more", changes.len() - 1) } else { String::new() };
        answer.map_err(|error| CommandError::client(format!("{} {}{others}", first.verb(), first.item), error))
    }

    async fn create_topics(&self, changes: &[&Change], mode: Mode, outcome: &mut Outcome) -> Result<(), ClientError> {
        let topics = Vec::from_iter(changes.chunk_by(|a, b| a.item.topic() == b.item.topic()).filter_map(new_topic));
        for (name, answer) in self.admin.create_topics(&topics, mode == Mode::Validate).await? {
            match answer {
                Ok(created) => {
                    outcome
                        .created
                        .insert(name, Some(created.topic_id).filter(|id| !id.is_nil()).map(Instance::TopicId));
                }
                Err(error) => {
                    let own = Vec::from_iter(changes.iter().copied().filter(|it| it.item.topic() == Some(&name)));
                    let exists = error.code() == Some(ErrorCode::TopicAlreadyExists);
                    let hint = exists.then(|| "another client has just created it; run the command again".to_owned());
                    let error = CommandError::client(format!("create topic {name}"), error);
                    self.fail(outcome, &own, error.with_hint(hint));
                }
            }
        }
        Ok(())
    }

    /// The replication factor comes first, because new partitions get the factor of the present ones.
    async fn reshape(&self, name: &str, change: &Change, mode: Mode) -> Result<(), CommandError> {
        let Some(Wanted::Topic(shape)) = change.wanted() else { return Ok(()) };
        if let Some(factor) = shape.replication_factor {
            let moving = self.moving.ok_or_else(|| StepError::NoMoves(name.to_owned()))?;
            let mut configs = config_changes(&self.changes_of(&Scope::Topic(name.to_owned())));
            if mode == Mode::Validate {
                // The topic may inherit a new min.insync.replicas.
                let is_inherited = |key: &String| {
                    !self.cluster.items.contains_key(&Item::Setting(Scope::Topic(name.to_owned()), key.clone()))
                };
                configs.extend(
                    config_changes(&self.changes_of(&Scope::Cluster)).into_iter().filter(|(key, _)| is_inherited(key)),
                );
            }
            let planned = ReplicationChange::plan(self.admin, name, factor.unsigned_abs().into(), &configs).await?;
            if mode == Mode::Change {
                Mover::new(self.admin, moving).change_replication(&planned).await?;
            }
        }
        let Some(count) = shape.partitions else { return Ok(()) };
        let answer = self.admin.create_partitions(name, count, mode == Mode::Validate).await;
        answer.map_err(|error| CommandError::client(format!("give topic {name} {count} partitions"), error))
    }

    async fn set_password(
        &mut self,
        user: &str,
        mechanism: ScramMechanism,
        change: &Change,
        mode: Mode,
    ) -> Result<(), CommandError> {
        let Some(Wanted::Credential(source)) = change.wanted() else { return Ok(()) };
        let password = self.secret(source)?;
        if mode == Mode::Validate {
            return Ok(());
        }
        let iterations = match change.before {
            Some(Actual::Credential { iterations }) => iterations,
            _ => ScramMechanism::MIN_ITERATIONS,
        };
        let answer = self.admin.set_password(user, mechanism, &password, iterations).await;
        answer.map_err(|error| CommandError::client(format!("set the password of {}", change.item), error))
    }

    async fn create_queue(&self, name: &str, topic: &str, mode: Mode) -> Result<(), CommandError> {
        if mode == Mode::Validate {
            let has_consumers = queue_lookup::find(self.admin, name).await?.is_some_and(|it| !it.members.is_empty());
            return if has_consumers { Err(StepError::QueueInUse(name.to_owned()).into()) } else { Ok(()) };
        }
        topic_lookup::until_usable(self.admin, topic).await;
        if queue_lookup::find(self.admin, name).await?.is_none() {
            queue_start::equip(self.admin, name, topic).await?;
        }
        queue_start::begin(self.admin, name, topic).await
    }

    async fn change_subject(&mut self, name: &str, change: &Change) -> Result<(), CommandError> {
        let Some(Wanted::Schema(wanted)) = change.wanted() else { return Ok(()) };
        let changed = subjects::change(self.registry.ok_or(NoRegistry)?, name, wanted, &mut self.versions).await;
        changed.map_err(|error| error.at(format!("{} {}", change.verb(), change.item)))
    }

    fn changes_of(&self, scope: &Scope) -> Vec<&Change> {
        self.changes.iter().filter(|change| matches!(&change.item, Item::Setting(of, _) if of == scope)).collect()
    }

    fn secret(&mut self, source: &SecretSource) -> Result<Secret, CommandError> {
        let secret = self.secrets.get(source).cloned().map_or_else(|| source.read(), Ok)?;
        self.secrets.insert(source.clone(), secret.clone());
        Ok(secret)
    }

    /// Adds an error, at the place of the setting that the cluster's message mentions, or else of the first change.
    fn fail(&self, outcome: &mut Outcome, changes: &[&Change], error: CommandError) {
        let mut message = String::new();
        if let CommandError::Client { source, .. } = &error {
            outcome.is_in_doubt |= source.is_outcome_unknown();
            message = source.to_string();
        }
        let mentioned = changes.iter().find(|it| it.setting().is_some_and(|(key, _)| message.contains(&key)));
        let error = error.with_hint(mentioned.and_then(|it| remedy_for(&it.item)).map(str::to_owned));
        outcome.failures.push(
            match mentioned.or(changes.first()).and_then(|it| self.declaration.items.get(&it.item)) {
                Some(declared) => StepError::Placed { place: declared.place.to_string(), error }.into(),
                None => error,
            },
        );
    }
}

/// The remedy for a rejected setting whose key is at fault, and not its value.
fn remedy_for(item: &Item) -> Option<&'static str> {
    let Item::Setting(scope, key) = item else { return None };
    match (scope, key.as_str()) {
        (Scope::Topic(_), key) if OBSOLETE_KEYS.contains(&key) => {
            Some("remove the key: it is obsolete since Kafka 4.0")
        }
        (Scope::Cluster, "log.retention.hours" | "log.retention.minutes") => Some("use log.retention.ms, such as 7d"),
        (Scope::Cluster, key) if broker_key(key).is_some_and(|it| matches!(it.update, Update::ReadOnly)) => {
            Some("Weir reads this key only at its start: move it to the configuration file of the brokers")
        }
        _ => None,
    }
}

/// `changes` are the creation of a topic, and those of its settings.
fn new_topic(changes: &[&Change]) -> Option<NewTopic> {
    let (topic, settings) = changes.split_first()?;
    let Wanted::Topic(shape) = topic.wanted()? else { return None };
    Some(NewTopic {
        name: topic.item.topic()?.to_owned(),
        partitions: shape.partitions,
        replication_factor: shape.replication_factor,
        configs: settings.iter().filter_map(|it| it.setting()).filter_map(|(key, value)| Some((key, value?))).collect(),
        assignments: Vec::new(),
    })
}

fn config_changes(changes: &[&Change]) -> Vec<(String, ConfigChange)> {
    let settings = changes.iter().filter_map(|change| change.setting());
    settings.map(|(key, value)| (key, value.map_or(ConfigChange::Delete, ConfigChange::Set))).collect()
}

fn quota_changes<'a>(changes: &[&'a Change]) -> Vec<(&'a str, Option<f64>)> {
    Vec::from_iter(changes.iter().filter_map(|change| match (&change.item, change.wanted()) {
        (Item::Quota(_, key), Some(Wanted::Quota(value))) => Some((key.as_str(), Some(*value))),
        (Item::Quota(_, key), None) => Some((key.as_str(), None)),
        _ => None,
    }))
}

fn acls(changes: &[&Change]) -> Vec<Acl> {
    Vec::from_iter(changes.iter().filter_map(|change| match &change.item {
        Item::Acl(acl) => Some(acl.clone()),
        _ => None,
    }))
}
