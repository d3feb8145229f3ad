//! Puts a [`Question`] to one broker or to all, and tells which have not answered.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;
use weir_client::{Client, ClientError, PrivateApiError};
use weir_controller::image::WEIR_METADATA_VERSION_FEATURE;
use weir_private::{Outcome, Question, Refused};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{ApiVersionsRequest, DescribeClusterRequest, StrBytes};

/// Why a broker has not answered.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Unanswered {
    /// The controller has fenced it.
    #[error("it is down")]
    Down,
    /// It did not answer in time.
    #[error("it did not answer within {0:?}")]
    Silent(Duration),
    /// It closed the connection, as a broker does that does not know the question.
    #[error("it closed the connection: it stops, or is Apache Kafka, or Weir of another release than this program")]
    Closed,
    /// It refused.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// It was not reached, or its answer cannot be read.
    #[error(transparent)]
    Failed(PrivateApiError),
}

impl Unanswered {
    /// The code of a refusal.
    pub fn code(&self) -> Option<ErrorCode> {
        if let Self::Refused(refused) = self { Some(refused.code) } else { None }
    }
}

/// The outcome of a question to all brokers.
pub struct Answers<A> {
    /// The answers that came.
    pub answers: BTreeMap<BrokerId, A>,
    /// The other registered brokers.
    pub missing: BTreeMap<BrokerId, Unanswered>,
}

/// Asks one broker, once. Dial and answer together get the client's request timeout.
pub async fn ask<Q: Question>(client: &Client, broker: BrokerId, question: &Q) -> Result<Q::Answer, Unanswered> {
    let patience = client.config().request_timeout;
    let unreadable = |error: serde_json::Error| PrivateApiError::Unanswered(error.to_string());
    let exchange = async {
        let body = serde_json::to_vec(question).map_err(unreadable)?;
        let answer = client.connection(broker).await?.call_private(Q::API, Q::VERSION, &body, patience).await?;
        serde_json::from_slice::<Outcome<Q>>(&answer).map_err(unreadable)
    };
    match timeout(patience, exchange).await {
        Ok(Ok(outcome)) => Ok(outcome?),
        Ok(Err(PrivateApiError::Closed)) => Err(Unanswered::Closed),
        Ok(Err(error)) => Err(Unanswered::Failed(error)),
        Err(_) => Err(Unanswered::Silent(patience)),
    }
}

/// Asks the first broker that can be reached, once.
pub async fn ask_any<Q: Question>(client: &Client, question: &Q) -> Result<Q::Answer, Unanswered> {
    let failed = |error: ClientError| Unanswered::Failed(error.into());
    let mut unreached = None;
    for broker in client.refresh(Some(&[]), false).await.map_err(failed)?.brokers.keys() {
        match client.connection(*broker).await {
            Ok(_) => return ask(client, *broker, question).await,
            Err(error) => unreached = Some(failed(error)),
        }
    }
    Err(unreached.unwrap_or(Unanswered::Down))
}

/// Whether the cluster is Weir. A closed connection does not tell that: a broker that stops closes it too.
pub async fn is_weir(client: &Client) -> Result<bool, ClientError> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("weir"))
        .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
    let features = client.ask_any(&request).await?.supported_features;
    Ok(features.iter().any(|it| it.name.as_str() == WEIR_METADATA_VERSION_FEATURE))
}

/// Asks all brokers at once.
pub async fn ask_all<Q: Question>(client: &Client, question: &Q) -> Result<Answers<Q::Answer>, ClientError> {
    let cluster = client.ask_any(&DescribeClusterRequest::default().with_include_fenced_brokers(true)).await?;
    let outcomes = join_all(cluster.brokers.iter().map(|broker| async move {
        let id = BrokerId(broker.broker_id.0);
        (id, if broker.is_fenced { Err(Unanswered::Down) } else { ask(client, id, question).await })
    }));
    let mut all = Answers { answers: BTreeMap::new(), missing: BTreeMap::new() };
    for (broker, outcome) in outcomes.await {
        match outcome {
            Ok(answer) => drop(all.answers.insert(broker, answer)),
            Err(cause) => drop(all.missing.insert(broker, cause)),
        }
    }
    Ok(all)
}
