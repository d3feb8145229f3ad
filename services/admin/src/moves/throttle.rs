//! Sets, finds and removes throttles of moves over the Kafka protocol.

use weir_client::{Admin, ClientError, ConfigChange, ConfigResource};
use weir_controller::moves::{Throttle, ThrottleChange, ThrottledResource};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::departure::any_has_left;
use super::set_throttles::SetThrottles;
use crate::failure::Failed;
use crate::text::quantity;

/// How the caller knows that the brokers of a throttle have rates.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rates {
    /// It has just read them, and will report their removal.
    Seen,
    /// They belong to its moves. A broker that was down may never have got them.
    Assumed,
}

/// The result of a search for throttles.
pub struct Found {
    /// The topics and brokers that have one.
    pub throttle: Throttle,
    unread: Vec<BrokerId>,
}

impl Found {
    fn of(set: SetThrottles) -> Self {
        Self { throttle: set.throttle(), unread: set.unread }
    }

    /// Why the search may have missed a throttle, for each broker that it could not read.
    pub fn gaps(&self) -> impl Iterator<Item = String> {
        self.unread.iter().map(|id| format!("broker {id} is down, and this cluster cannot show or remove its throttle"))
    }
}

/// Reads a rate in bytes per second. Zero would stop the moves.
pub fn parse_rate(text: &str) -> Result<u64, String> {
    match quantity::size_bytes(text)? {
        0 => Err("nothing would move".to_owned()),
        bytes => Ok(bytes),
    }
}

/// Finds the throttles that are set now, such as one that an interrupted command has left.
pub async fn find_set(admin: &Admin) -> Result<Found, Failed> {
    SetThrottles::find(admin).await.map(Found::of)
}

/// Sets a throttle, up to the first failure.
pub(super) async fn set(admin: &Admin, changes: &[ThrottleChange], lasting: &SetThrottles) -> Result<(), Failed> {
    for change in changes {
        // A broker that is not in service replicates nothing, so it needs no throttle.
        let altered = alter(admin, &change.resource, &values(change, lasting)).await;
        altered.map_err(|error| Failed::new(format!("throttle the replicas of {}", change.resource), error))?;
    }
    Ok(())
}

/// Removes a throttle wherever that is possible, even a lasting one. Returns the failures.
pub async fn remove(admin: &Admin, throttle: &Throttle) -> Vec<Failed> {
    revert(admin, throttle, &SetThrottles::default(), Rates::Seen).await
}

/// Leaves only the `lasting` values on the resources of a throttle. Returns the failures.
async fn revert(admin: &Admin, throttle: &Throttle, lasting: &SetThrottles, rates: Rates) -> Vec<Failed> {
    let mut failures = Vec::new();
    for change in throttle.remove() {
        let freed = free(admin, &change, lasting, rates).await;
        failures
            .extend(freed.err().map(|error| Failed::new(format!("free the replicas of {}", change.resource), error)));
    }
    failures
}

/// Replaces the throttle of a run that has ended by the `lasting` one from before it. Returns the failures.
///
/// All runs share a broker's rate. So the rates stay while another throttled topic moves, and the last run removes all.
pub(super) async fn release(admin: &Admin, own: &Throttle, lasting: &SetThrottles) -> Vec<Failed> {
    if own.is_empty() {
        return Vec::new();
    }
    let (topics, mut brokers): (Vec<_>, Vec<_>) = own.resources().partition(is_topic);
    let mut failures = revert(admin, &topics.iter().cloned().collect(), lasting, Rates::Assumed).await;
    // If the cluster does not tell of other runs, this one removes its own rates.
    if let (Ok(set), Ok(moves)) = tokio::join!(SetThrottles::find(admin), admin.list_reassignments()) {
        let (_, of_moves) = set.split();
        let (others, rates): (Vec<_>, Vec<_>) =
            of_moves.throttle().resources().filter(|it| !topics.contains(it)).partition(is_topic);
        if moves.into_iter().any(|it| others.contains(&ThrottledResource::Topic(it.partition.topic))) {
            // The other run may not know the lasting rates.
            let with_rates = lasting.throttle();
            brokers.retain(|broker| with_rates.resources().any(|it| it == *broker));
        } else if others.is_empty() {
            brokers.extend(rates);
        }
    }
    failures.extend(revert(admin, &brokers.into_iter().collect(), lasting, Rates::Assumed).await);
    failures
}

/// Removes the throttle of moves if none is left, as Kafka's tool does after a cancellation. Returns it if there was one.
///
/// The broker that is asked may still list the moves that have just `ended`.
pub async fn remove_unused(admin: &Admin, ended: &[TopicPartition]) -> Result<Option<Found>, Failed> {
    let moves = admin.list_reassignments().await.map_err(|error| Failed::new("list the moves", error))?;
    if !moves.iter().all(|it| ended.contains(&it.partition)) {
        return Ok(None);
    }
    let (lasting, of_moves) = SetThrottles::find(admin).await?.split();
    let unused = Found::of(of_moves);
    // Rates without any list of replicas are an operator's limit for the balancer.
    if !unused.throttle.resources().any(|it| is_topic(&it)) {
        return Ok(None);
    }
    let failures = revert(admin, &unused.throttle, &lasting, Rates::Seen).await;
    failures.into_iter().next().map_or(Ok(Some(unused)), Err)
}

fn is_topic(resource: &ThrottledResource) -> bool {
    matches!(resource, ThrottledResource::Topic(_))
}

/// The changes of the configs, with the `lasting` values in place of deletions.
fn values(change: &ThrottleChange, lasting: &SetThrottles) -> Vec<(String, ConfigChange)> {
    Vec::from_iter(change.configs.iter().filter_map(|(key, new)| {
        let value = match lasting.value(&change.resource, key) {
            // The topic's `*` covers the moving replicas too.
            Some(_) if is_topic(&change.resource) => return None,
            lasting => new.as_deref().or(lasting),
        };
        Some(((*key).to_owned(), value.map_or(ConfigChange::Delete, |it| ConfigChange::Set(it.to_owned()))))
    }))
}

/// Also reaches a broker that is not in service. It would otherwise return with its rates, and slow down later moves.
async fn free(admin: &Admin, change: &ThrottleChange, lasting: &SetThrottles, rates: Rates) -> Result<(), ClientError> {
    let changes = values(change, lasting);
    let absent = alter(admin, &change.resource, &changes).await?;
    let Some(absent) = absent.filter(|id| !lasting.may_lack(*id)) else { return Ok(()) };
    match admin.alter_absent_broker(absent, &changes).await {
        Err(error) if error.code() == Some(ErrorCode::BrokerIdNotRegistered) => Ok(()),
        // Kafka does not offer this.
        Err(error) if error.code() == Some(ErrorCode::InvalidRequest) && rates == Rates::Assumed => Ok(()),
        freed => freed,
    }
}

/// Makes the changes, unless the topic is deleted or the broker is not in service. Returns such a broker.
async fn alter(
    admin: &Admin,
    resource: &ThrottledResource,
    changes: &[(String, ConfigChange)],
) -> Result<Option<BrokerId>, ClientError> {
    match resource {
        _ if changes.is_empty() => Ok(None),
        ThrottledResource::Broker(id) if !admin.client().metadata().brokers.contains_key(id) => Ok(Some(*id)),
        ThrottledResource::Broker(id) => {
            match admin.alter_configs(&ConfigResource::Broker(*id), changes, false).await {
                Err(error) if any_has_left(admin, &error, &[*id]).await => Ok(Some(*id)),
                altered => altered.map(|()| None),
            }
        }
        ThrottledResource::Topic(name) => {
            match admin.alter_configs(&ConfigResource::Topic(name.to_string()), changes, false).await {
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
                altered => altered.map(|()| None),
            }
        }
    }
}
