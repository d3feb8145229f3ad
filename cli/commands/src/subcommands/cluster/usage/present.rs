//! Asks every broker for the present use of the limits, and adds the answers up.
//!
//! A client at its limit of connections gets no metadata. The question about usage does not count as a connection, so the
//! broker that has closed the connection still answers it.

use std::collections::BTreeMap;

use serde::Serialize;
use tokio::task::JoinSet;
use weir_client::{Client, ClientConfig, ClientError, PrivateApiError};
use weir_private::usage::{LimitUse, PresentUse, UsageResponse};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::quota::QuotaKey;

use super::{NotServerless, size};
use crate::connection::connect;
use crate::error::{CommandError, Failure};
use crate::output::{self, Format, numbers, words};

/// The use of the whole cluster.
#[derive(Debug, Default, Serialize)]
pub(super) struct ClusterUse {
    /// By key.
    limits: BTreeMap<String, Figure>,
    principals: BTreeMap<String, PrincipalUse>,
    /// The brokers that have not answered, with the reasons. Their use is missing.
    unanswered: BTreeMap<i32, String>,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Figure {
    limit: Option<u64>,
    used: Option<u64>,
}

#[derive(Debug, Default, Serialize)]
struct PrincipalUse {
    quotas: BTreeMap<String, Figure>,
    throttled_by: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
enum Unanswered {
    #[error("cannot get the use of the limits: {}", .0.name())]
    Refused(ErrorCode),
    #[error("no broker has reported the use of the limits: {0}")]
    ByAll(String),
}

impl Failure for Unanswered {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Refused(_) => "it needs the right DescribeConfigs on the cluster".to_owned(),
            Self::ByAll(_) => "`weir health` checks the brokers".to_owned(),
        })
    }
}

pub(super) async fn run(config: ClientConfig, format: Format) -> Result<(), CommandError> {
    let cluster = match connect(config.clone()).await {
        Ok(client) => ask_all(&client).await?,
        Err(error) => ask_closing_broker(config, &error).await.ok_or(error)?,
    };
    for (broker, reason) in &cluster.unanswered {
        output::remark(&format!("the use of broker {broker} is missing: {reason}"));
    }
    match format {
        Format::Json => output::print_json(&cluster),
        Format::Table => output::print(&format!("{}\n\n{}", cluster.limits_table(), cluster.principals_table())),
    }
}

/// The use at the first broker that has closed the connection, if `error` names one and it answers.
async fn ask_closing_broker(config: ClientConfig, error: &CommandError) -> Option<ClusterUse> {
    let CommandError::Client { source, .. } = error else { return None };
    let ClientError::NoBroker { attempts } = &**source else { return None };
    let (address, _) = attempts.iter().find(|(_, error)| matches!(**error, ClientError::Disconnected { .. }))?;
    let UsageResponse::Use(of_broker) = Client::new(config).present_use(address).await.ok()? else { return None };
    output::remark(&format!("{address} admits no further connection, so this is the use at that broker alone"));
    let mut cluster = ClusterUse::default();
    cluster.add(of_broker);
    Some(cluster)
}

pub(super) async fn ask_all(client: &Client) -> Result<ClusterUse, CommandError> {
    let mut asking = JoinSet::new();
    for broker in client.metadata().brokers.values().cloned() {
        let client = client.clone();
        asking.spawn(async move { (broker.id, client.present_use(&broker.address).await) });
    }
    let (mut cluster, mut lacks_mode) = (ClusterUse::default(), false);
    for (broker, answer) in asking.join_all().await {
        let reason = match answer {
            Ok(UsageResponse::Use(of_broker)) => {
                cluster.add(of_broker);
                continue;
            }
            Ok(UsageResponse::Refused(code)) => return Err(Unanswered::Refused(code).into()),
            Ok(UsageResponse::NotServerless) | Err(PrivateApiError::Closed) => {
                lacks_mode = true;
                "it is not in serverless mode".to_owned()
            }
            Err(error) => error.to_string(),
        };
        cluster.unanswered.insert(broker.get(), reason);
    }
    if !cluster.limits.is_empty() {
        Ok(cluster)
    } else if lacks_mode {
        Err(NotServerless.into())
    } else {
        Err(Unanswered::ByAll(cluster.unanswered.into_values().next().unwrap_or_default()).into())
    }
}

fn add_figures(sums: &mut BTreeMap<String, Figure>, of_broker: BTreeMap<String, LimitUse>) {
    for (name, LimitUse { limit, used, adds_up }) in of_broker {
        let sum = sums.entry(name).or_default();
        let added = sum.used.zip(used).filter(|_| adds_up).map(|(sum, used)| sum.saturating_add(used));
        *sum = Figure { limit, used: added.or(sum.used.max(used)) };
    }
}

/// An amount in the unit of the limit or quota with this name.
fn amount(name: &str, amount: u64) -> String {
    match name {
        _ if name.contains("byte") => format!("{}/s", size(amount)),
        _ if name.contains("request") => format!("{amount}/s"),
        _ => amount.to_string(),
    }
}

impl ClusterUse {
    fn add(&mut self, of_broker: PresentUse) {
        add_figures(&mut self.limits, of_broker.limits);
        for (principal, tenant) in of_broker.tenants {
            let sum = self.principals.entry(principal).or_default();
            add_figures(&mut sum.quotas, tenant.quotas);
            sum.throttled_by.extend(tenant.throttled_by);
            sum.throttled_by.sort_unstable();
            sum.throttled_by.dedup();
        }
    }

    fn limits_table(&self) -> String {
        let row = |(key, Figure { limit, used }): (&String, &Figure)| {
            let percent = used.zip(*limit).and_then(|(used, limit)| used.saturating_mul(100).checked_div(limit));
            [
                key.clone(),
                limit.map_or("none".to_owned(), |limit| amount(key, limit)),
                output::or_dash(used.map(|used| amount(key, used))),
                output::or_dash(percent.map(|percent| format!("{percent} %"))),
            ]
        };
        output::table([words("KEY"), numbers("LIMIT"), numbers("USE"), numbers("SHARE")], self.limits.iter().map(row))
    }

    fn principals_table(&self) -> String {
        let row = |(principal, used): (&String, &PrincipalUse)| {
            let cell = |key: QuotaKey| {
                let Figure { limit, used } = used.quotas.get(key.name()).copied().unwrap_or_default();
                let of = limit.map(|limit| format!(" of {}", amount(key.name(), limit)));
                amount(key.name(), used.unwrap_or(0)) + &of.unwrap_or_default()
            };
            [
                principal.clone(),
                cell(QuotaKey::ClusterProducerByteRate),
                cell(QuotaKey::ClusterConsumerByteRate),
                cell(QuotaKey::ClusterRequestRate),
                cell(QuotaKey::ClusterConnections),
                output::or_dash((!used.throttled_by.is_empty()).then(|| used.throttled_by.join(","))),
            ]
        };
        let columns = [
            words("PRINCIPAL"),
            numbers("IN"),
            numbers("OUT"),
            numbers("REQUESTS"),
            numbers("CONNECTIONS"),
            words("THROTTLED BY"),
        ];
        output::table(columns, self.principals.iter().map(row))
    }
}
