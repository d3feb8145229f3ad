//! Explains a refusal by the authoriser: the principal, the operation, the resource, and the line that allows it.
//!
//! Kafka's answers carry only a code. The operation follows from the API, and the resource from the request's subject.

use std::sync::OnceLock;
use std::time::Duration;

use weir_client::host::{DELIVERIES_TOPIC, DELIVERY_GROUP_PREFIX};
use weir_client::{Client, ClientConfig, one_thread_runtime};
use weir_private::accounts::{AccountsRequest, AccountsResponse};
use weir_protocol::acl::{ANONYMOUS, Operation, ResourceType};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ApiKey;

use weir_admin::text::acl_words::{operation_word, resource_option};
use weir_admin::text::shell::quoted;

/// Longest wait for the broker to answer a request about the refusal.
const PATIENCE: Duration = Duration::from_secs(3);

/// The settings with which this process has reached its cluster.
static CONFIG: OnceLock<ClientConfig> = OnceLock::new();

/// Notes the settings of the command's connections, for [`hint`].
pub(crate) fn remember(config: &ClientConfig) {
    CONFIG.get_or_init(|| config.clone());
}

/// Whether `code` is the authoriser's.
pub(crate) fn is_denial(code: ErrorCode) -> bool {
    Need::of(code, ApiKey::Metadata, "").is_some()
}

/// The explanation, if `code` is the authoriser's. Asks the cluster for the principal.
pub fn hint(code: ErrorCode, api: ApiKey, subject: &str) -> Option<String> {
    static PRINCIPAL: OnceLock<Option<String>> = OnceLock::new();
    let need = Need::of(code, api, subject)?;
    if need.is_reserved_for_deliveries() {
        return Some("the nodes keep it for deliveries, and no ACL on it helps: use `weir delivery`".to_owned());
    }
    let principal = PRINCIPAL.get_or_init(principal).as_deref();
    let Some(topic) = need.changed_topic().filter(|topic| is_guarded(topic)) else {
        return Some(need.explain(principal));
    };
    let of_nodes = Need {
        operation: Operation::ClusterAction,
        resource_type: ResourceType::Cluster,
        name: None,
        is_lookup: false,
    };
    Some(format!(
        "topic {topic} belongs to the brokers: to change it, a client needs the right of nodes, which opens the whole cluster\n  {}",
        of_nodes.explain(principal)
    ))
}

/// Whether no right on `topic` lets this client change it: it is that of the audit log, or of usage.
fn is_guarded(topic: &str) -> bool {
    static ANSWER: OnceLock<Option<AccountsResponse>> = OnceLock::new();
    let answer = ANSWER.get_or_init(|| ask(&AccountsRequest::GuardedTopics));
    matches!(answer, Some(AccountsResponse::GuardedTopics(names)) if names.iter().any(|name| name == topic))
}

fn principal() -> Option<String> {
    if let Some(AccountsResponse::Principal(principal)) = ask(&AccountsRequest::Principal) {
        return Some(principal);
    }
    let config = CONFIG.get()?;
    match &config.login {
        Some(login) => login.user().map(|user| format!("User:{user}")),
        None => config.tls.is_none().then(|| ANONYMOUS.to_owned()),
    }
}

/// Asks over a new connection. `None` if the broker does not know the question, or does not answer in time.
fn ask(request: &AccountsRequest) -> Option<AccountsResponse> {
    let config = CONFIG.get()?;
    let ask = async { Client::connect(config.clone()).await.ok()?.ask_accounts(request).await.ok() };
    let wait = || {
        let runtime = one_thread_runtime().ok()?;
        let told = runtime.block_on(async { tokio::time::timeout(PATIENCE, ask).await });
        runtime.shutdown_background();
        told.ok().flatten()
    };
    // The caller's thread may be in a runtime already.
    std::thread::scope(|scope| scope.spawn(wait).join().ok().flatten())
}

/// A right that a request needs.
#[derive(Debug)]
struct Need<'a> {
    operation: Operation,
    resource_type: ResourceType,
    /// `None` for the cluster, and where the error does not name the resource.
    name: Option<&'a str>,
    /// Whether the request only prepares others, which need more.
    is_lookup: bool,
}

impl<'a> Need<'a> {
    fn of(code: ErrorCode, api: ApiKey, subject: &'a str) -> Option<Self> {
        let (resource_type, name) = match (code, api) {
            // A producer gets its id if it may write to any topic.
            (ErrorCode::ClusterAuthorizationFailed, ApiKey::InitProducerId) => {
                (ResourceType::Topic, subject.strip_prefix("topic "))
            }
            (ErrorCode::ClusterAuthorizationFailed, _) => (ResourceType::Cluster, None),
            (ErrorCode::TopicAuthorizationFailed, _) => (ResourceType::Topic, topic_in(api, subject)),
            (ErrorCode::GroupAuthorizationFailed, _) => (ResourceType::Group, group_in(api, subject)),
            (ErrorCode::TransactionalIdAuthorizationFailed, _) => (ResourceType::TransactionalId, Some(subject)),
            _ => return None,
        };
        let is_lookup = matches!(api, ApiKey::Metadata | ApiKey::FindCoordinator);
        Some(Self { operation: operation(api, resource_type), resource_type, name, is_lookup })
    }

    /// Whether it concerns the topic or a group of deliveries. A change of settings has the hint of any guarded topic.
    fn is_reserved_for_deliveries(&self) -> bool {
        match (self.resource_type, self.operation) {
            (_, Operation::Describe | Operation::DescribeConfigs) | (ResourceType::Topic, Operation::AlterConfigs) => {
                false
            }
            (ResourceType::Topic, _) => self.name == Some(DELIVERIES_TOPIC),
            (ResourceType::Group, _) => self.name.is_some_and(|id| id.starts_with(DELIVERY_GROUP_PREFIX)),
            _ => false,
        }
    }

    /// The topic, if the request would change one.
    fn changed_topic(&self) -> Option<&'a str> {
        let reads = matches!(self.operation, Operation::Read | Operation::Describe | Operation::DescribeConfigs);
        self.name.filter(|_| self.resource_type == ResourceType::Topic && !reads)
    }

    fn explain(&self, principal: Option<&str>) -> String {
        let (kind, operation) = (resource_option(self.resource_type), operation_word(self.operation));
        let (resource, option) = match (self.resource_type, self.name) {
            (ResourceType::Cluster, _) => ("the cluster".to_owned(), format!("--{kind}")),
            (_, Some(name)) if name.starts_with('-') => {
                (format!("{kind} {name}"), format!("--{kind}={}", quoted(name)))
            }
            (_, Some(name)) => (format!("{kind} {name}"), format!("--{kind} {}", quoted(name))),
            (_, None) => (format!("the {kind}"), format!("--{kind} NAME")),
        };
        let (who, typed) = principal.map_or(("this client", "PRINCIPAL".into()), |it| (it, quoted(it)));
        let more = match self.resource_type {
            ResourceType::Topic if self.is_lookup => {
                "\n  (in place of --operation, --producer also lets it write, and --consumer read)"
            }
            ResourceType::Group if self.is_lookup => {
                "\n  (in place of --operation, --consumer also lets it be a member)"
            }
            _ => "",
        };
        format!(
            "{who} lacks the right {} on {resource}; unless an ACL denies it, an administrator allows it with\n  \
             `weir acl allow {typed} {option} --operation {operation}`{more}",
            self.operation
        )
    }
}

/// The operation that Kafka's protocol documents for a request of `api` on this type of resource.
fn operation(api: ApiKey, resource_type: ResourceType) -> Operation {
    use ApiKey::*;
    match api {
        Produce | InitProducerId => Operation::Write,
        OffsetDelete if resource_type == ResourceType::Topic => Operation::Read,
        ConsumerGroupHeartbeat | ShareGroupHeartbeat if resource_type == ResourceType::Topic => Operation::Describe,
        DeleteShareGroupOffsets if resource_type == ResourceType::Topic => Operation::Read,
        ShareGroupHeartbeat | ShareFetch | ShareAcknowledge | AlterShareGroupOffsets => Operation::Read,
        Fetch | OffsetCommit | JoinGroup | SyncGroup | Heartbeat | LeaveGroup => Operation::Read,
        ConsumerGroupHeartbeat | DescribeProducers => Operation::Read,
        CreateTopics => Operation::Create,
        DeleteTopics | DeleteRecords | DeleteGroups | OffsetDelete | DeleteShareGroupOffsets => Operation::Delete,
        DescribeConfigs | ListConfigResources | DescribeClientQuotas => Operation::DescribeConfigs,
        AlterConfigs | IncrementalAlterConfigs | AlterClientQuotas => Operation::AlterConfigs,
        CreatePartitions | CreateAcls | DeleteAcls | AlterUserScramCredentials | WriteTxnMarkers => Operation::Alter,
        ElectLeaders | AlterPartitionReassignments | AlterReplicaLogDirs => Operation::Alter,
        UpdateFeatures | UnregisterBroker | AddRaftVoter | RemoveRaftVoter => Operation::Alter,
        _ => Operation::Describe,
    }
}

/// The topic in `orders`, `topic orders`, `orders-3` or `orders-3 at offset 7`.
fn topic_in(api: ApiKey, subject: &str) -> Option<&str> {
    use ApiKey::*;
    match api {
        Metadata | DescribeConfigs | IncrementalAlterConfigs => Some(subject.strip_prefix("topic ").unwrap_or(subject)),
        CreateTopics | DeleteTopics | CreatePartitions | DescribeTopicPartitions | DeleteShareGroupOffsets => {
            Some(subject)
        }
        // The subject is a group.
        JoinGroup | ConsumerGroupHeartbeat | ConsumerGroupDescribe => None,
        ShareGroupHeartbeat | ShareGroupDescribe | StreamsGroupDescribe => None,
        _ => subject.split(' ').next()?.rsplit_once('-').map(|(topic, _)| topic),
    }
}

fn group_in(api: ApiKey, subject: &str) -> Option<&str> {
    match api {
        ApiKey::JoinGroup | ApiKey::OffsetCommit | ApiKey::DescribeConfigs | ApiKey::IncrementalAlterConfigs => {
            subject.strip_prefix("group ")
        }
        _ => Some(subject),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(code: ErrorCode, api: ApiKey, subject: &str, options: &str) {
        let text = Need::of(code, api, subject).unwrap().explain(Some("User:alice"));
        assert!(text.contains(&format!("`weir acl allow User:alice {options}`")), "{text}");
    }

    #[test]
    fn a_refusal_names_the_line_that_allows_the_request() {
        let (topic, group) = (ErrorCode::TopicAuthorizationFailed, ErrorCode::GroupAuthorizationFailed);
        check(topic, ApiKey::Metadata, "topic a-1", "--topic a-1 --operation describe");
        check(topic, ApiKey::Fetch, "a-1-0 at offset 7", "--topic a-1 --operation read");
        check(topic, ApiKey::DescribeConfigs, "topic -a", "--topic=-a --operation describe-configs");
        check(topic, ApiKey::ShareFetch, "jobs-0", "--topic jobs --operation read");
        check(group, ApiKey::AlterShareGroupOffsets, "jobs.redrive", "--group jobs.redrive --operation read");
        check(group, ApiKey::JoinGroup, "group my app", "--group 'my app' --operation read");
        check(ErrorCode::ClusterAuthorizationFailed, ApiKey::CreateAcls, "the ACLs", "--cluster --operation alter");
        check(ErrorCode::ClusterAuthorizationFailed, ApiKey::InitProducerId, "", "--topic NAME --operation write");
        let transaction = ErrorCode::TransactionalIdAuthorizationFailed;
        check(transaction, ApiKey::InitProducerId, "t", "--transactional-id t --operation write");
        assert!(Need::of(ErrorCode::InvalidConfig, ApiKey::Fetch, "a-0").is_none());
    }
}
