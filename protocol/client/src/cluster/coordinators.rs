//! Requests about many groups: each coordinator is asked for its own groups, many in one request, and all coordinators
//! at the same time (KIP-699). Kafka: `AdminApiDriver` with `CoordinatorStrategy`.
//!
//! Only groups whose coordinator has moved, still loads or does not answer are asked for again.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{ApiKey, FindCoordinatorRequest, StrBytes};
use weir_protocol::ordered::Ordered;

use super::{Client, CoordinatorKind, lock};
use crate::ClientError;
use crate::connection::retry::Failures;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Most groups in one request, which bounds the size of its answer.
const GROUPS_PER_REQUEST: usize = 1000;
/// First version of FindCoordinator with several keys in one request.
const FIRST_WITH_SEVERAL_KEYS: i16 = 4;

/// One result for each group.
pub type GroupResults<T> = BTreeMap<String, Result<T, ClientError>>;

impl Client {
    /// Asks the coordinators of `groups`. `ask` sends a request of this `api` about some groups to the broker that
    /// coordinates them.
    pub(crate) async fn ask_coordinators<T, F>(
        &self,
        api: ApiKey,
        groups: &[&str],
        ask: impl Fn(BrokerId, Vec<String>) -> F,
    ) -> GroupResults<T>
    where
        F: Future<Output = Result<GroupResults<T>, ClientError>>,
    {
        self.change_at_coordinators(api, groups, ask, Err).await
    }

    /// [`Client::ask_coordinators`] for a change. `on_repetition` judges the refusal of a repeated change: the coordinator may
    /// have carried out an earlier attempt, whose answer was lost.
    pub(crate) async fn change_at_coordinators<T, F>(
        &self,
        api: ApiKey,
        groups: &[&str],
        ask: impl Fn(BrokerId, Vec<String>) -> F,
        on_repetition: impl Fn(ClientError) -> Result<T, ClientError>,
    ) -> GroupResults<T>
    where
        F: Future<Output = Result<GroupResults<T>, ClientError>>,
    {
        let ask_one = async |broker: BrokerId, groups: &[String]| {
            let mut answers = match ask(broker, groups.to_vec()).await {
                Ok(answers) => answers,
                Err(error) => groups.iter().map(|group| (group.clone(), Err(error.clone()))).into_map(),
            };
            for group in groups {
                let missing = || ClientError::Missing { address: self.address_of(broker), api, subject: group.clone() };
                answers.entry(group.clone()).or_insert_with(|| Err(missing()));
            }
            answers
        };
        let mut results = GroupResults::new();
        let mut left: Vec<String> = groups.iter().map(|group| (*group).to_owned()).collect();
        let mut repeated = BTreeSet::new();
        let mut failures = Failures::none(Instant::now());
        while !left.is_empty() {
            let (coordinators, mut answers) = self.coordinators(std::mem::take(&mut left)).await;
            let requests = coordinators
                .iter()
                .flat_map(|(broker, groups)| groups.chunks(GROUPS_PER_REQUEST).map(|groups| ask_one(*broker, groups)));
            answers.extend(join_all(requests).await.into_iter().flatten());
            // All groups that failed in one round share its pause and count as one failure.
            let (before, mut pause) = (failures, Duration::ZERO);
            for (group, answer) in answers {
                let answer = match answer {
                    Err(error) => {
                        lock(&self.inner.known).coordinators.remove(&(CoordinatorKind::Group, group.clone()));
                        if error.is_outcome_unknown() {
                            repeated.insert(group.clone());
                        }
                        let mut counted = before;
                        match counted.add(self.config(), Instant::now(), error) {
                            Ok(next) => {
                                (failures, pause) = (counted, next);
                                left.push(group);
                                continue;
                            }
                            Err(error) if repeated.contains(&group) => on_repetition(error),
                            Err(error) => Err(error),
                        }
                    }
                    answer => answer,
                };
                results.insert(group, answer);
            }
            if !left.is_empty() {
                tokio::time::sleep(pause).await;
            }
        }
        results
    }

    /// The groups of each coordinator, and the errors of groups whose coordinator was not found.
    async fn coordinators<T>(&self, groups: Vec<String>) -> (BTreeMap<BrokerId, Vec<String>>, GroupResults<T>) {
        let mut found: BTreeMap<BrokerId, Vec<String>> = BTreeMap::new();
        let mut failed = GroupResults::new();
        let mut unknown = Vec::new();
        for group in groups {
            match lock(&self.inner.known).coordinators.get(&(CoordinatorKind::Group, group.clone())) {
                Some(broker) => found.entry(*broker).or_default().push(group),
                None => unknown.push(group),
            }
        }
        for groups in unknown.chunks(GROUPS_PER_REQUEST) {
            let looked_up = match self.find_coordinators(groups).await {
                Ok(looked_up) => looked_up,
                Err(error) => groups.iter().map(|group| (group.clone(), Err(error.clone()))).into_map(),
            };
            for (group, coordinator) in looked_up {
                match coordinator {
                    Ok(broker) => found.entry(broker).or_default().push(group),
                    Err(error) => {
                        failed.insert(group, Err(error));
                    }
                }
            }
        }
        (found, failed)
    }

    /// FindCoordinator for several groups; older brokers are asked for one after the other.
    async fn find_coordinators(&self, groups: &[String]) -> Result<GroupResults<BrokerId>, ClientError> {
        let (connection, version) = self.any_connection::<FindCoordinatorRequest>().await?;
        let mut found = GroupResults::new();
        if version < FIRST_WITH_SEVERAL_KEYS {
            for group in groups {
                found.insert(group.clone(), self.coordinator(CoordinatorKind::Group, group).await);
            }
            return Ok(found);
        }
        let keys = groups.iter().map(|group| StrBytes::from_string(group.clone())).collect();
        let request = FindCoordinatorRequest::default().with_coordinator_keys(keys);
        for answer in connection.call(&request, version).await?.coordinators {
            let (group, broker) = (answer.key.to_string(), BrokerId(answer.node_id.0));
            let coordinator = match ErrorCode::from_code(answer.error_code) {
                ErrorCode::None => {
                    self.note_coordinator(&group, broker);
                    Ok(broker)
                }
                code => {
                    let (address, subject) = (connection.address().clone(), group.clone());
                    let message = answer.error_message.map(|message| message.to_string());
                    Err(ClientError::Refused { address, api: ApiKey::FindCoordinator, subject, code, message })
                }
            };
            found.insert(group, coordinator);
        }
        Ok(found)
    }

    /// Remembers the coordinator of a group, which the broker itself has named.
    pub(crate) fn note_coordinator(&self, group: &str, broker: BrokerId) {
        lock(&self.inner.known).coordinators.insert((CoordinatorKind::Group, group.to_owned()), broker);
    }
}
