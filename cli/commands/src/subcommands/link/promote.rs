//! `weir link promote`. The brokers keep no state of the wait, so Ctrl-C before the last step changes nothing.

use std::time::{Duration, Instant};

use clap::Args;
use weir_admin::links;
use weir_admin::text::quantity;
use weir_client::Client;
use weir_private::links::{LinkAnswer, LinkRequest, Promote};
use weir_protocol::error_code::ErrorCode;

use super::{Named, failed, shown};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format, remark};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time before the first word about a wait, and between two.
const FIRST_REMARK: Duration = Duration::from_secs(1);
const REMARK_INTERVAL: Duration = Duration::from_secs(5);
/// The time for which a step is repeated while brokers of this cluster do not answer.
const FAILOVER: Duration = Duration::from_secs(15);

#[derive(Debug, Args)]
#[command(after_help = examples!["weir link promote old", "weir link promote old orders payments", "weir link promote old --force"])]
pub(super) struct Arguments {
    #[command(flatten)]
    link: Named,
    /// Only these topics.
    #[arg(add = candidates::topics())]
    topics: Vec<String>,
    /// Promote the copy as it is, because the source is lost, and say what is missing.
    #[arg(long)]
    force: bool,
    /// The time for which the source must have received no record.
    #[arg(long, default_value = "3s", value_name = "DURATION", value_parser = quantity::duration)]
    quiet_for: Duration,
    /// Give up after this time; by default the wait has no end.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    timeout: Option<Duration>,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, thiserror::Error)]
#[error("the promotion has not ended in time: {0}")]
struct TimedOut(String);

impl Failure for TimedOut {
    fn hint(&self) -> Option<String> {
        Some(
            "run the command again; topics that `weir link describe` shows as promoting finish by themselves"
                .to_owned(),
        )
    }
}

pub(super) async fn run(client: &Client, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { link: Named { name }, topics, force, quiet_for, timeout, confirmation } = arguments;
    if force {
        confirmation
            .ask(&format!("promote the copies of link {name} as they are, and lose the records and parts of transactions that they lack?"))?;
    }
    let quiet_ms = quiet_for.as_millis() as u64;
    let mut step = Promote { name: name.clone(), topics, force, quiet_ms, waited_ms: 0, stops_at_transactions: true };
    let (began, mut first_answer) = (Instant::now(), None::<Instant>);
    let (mut last_answer, mut next_remark) = (began, began + FIRST_REMARK);
    loop {
        step.waited_ms = first_answer.map_or(0, |at| at.elapsed().as_millis() as u64);
        let wait = match links::ask(client, &LinkRequest::Promote(step.clone())).await {
            Ok(LinkAnswer::Promoted(promotion)) if format == Format::Json => return output::print_json(&promotion),
            Ok(LinkAnswer::Promoted(promotion)) => return output::print(&shown::promotion(&name, &promotion)),
            Ok(LinkAnswer::Waiting { lag, reason }) => {
                last_answer = Instant::now();
                first_answer.get_or_insert(last_answer);
                if lag == 0 { reason } else { format!("{reason}; {lag} offsets are left") }
            }
            Ok(LinkAnswer::OpenTransactions(open)) if step.stops_at_transactions => {
                remark(&shown::before_abort(&open));
                confirmation.ask("abort these transactions here, and promote?")?;
                step.stops_at_transactions = false;
                last_answer = Instant::now();
                first_answer.get_or_insert(last_answer);
                continue;
            }
            Ok(_) => return Err(failed(format!("promote link {name}"))(links::other_answer())),
            Err(error) => {
                let is_passing =
                    error.code().map_or(first_answer.is_some(), |code| code == ErrorCode::BrokerNotAvailable);
                if !is_passing || last_answer.elapsed() > FAILOVER {
                    return Err(failed(format!("promote link {name}"))(error));
                }
                error.to_string()
            }
        };
        if timeout.is_some_and(|timeout| began.elapsed() >= timeout) {
            return Err(TimedOut(wait).into());
        }
        if next_remark <= Instant::now() {
            remark(&format!("waiting: {wait}"));
            next_remark = Instant::now() + REMARK_INTERVAL;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
