//! The requests about links that brokers send each other, and their work at the receiver.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};
use weir_broker::durability::tiering::{WholeLog, on_disk};
use weir_broker::partition::{Isolation, Partition, PartitionKey, Reader};
use weir_broker::peers::Purpose;
use weir_controller::image::MetadataImage;
use weir_controller::record::{LinkStage, TopicLink};
use weir_private::links::{LinkAnswer, LinkRequest};
use weir_private::numbers::PrivateApi;
use weir_private::{Outcome, Question, Refused};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};
use weir_protocol::ordered::Ordered;

use super::copy::Standing;
use super::{LinkName, Links, commands, refused};

/// The time that a broker has for a step other than a command.
const PATIENCE: Duration = Duration::from_secs(3);
/// The time that a change of settings waits for the driver's round.
const SETTLE_PATIENCE: Duration = Duration::from_secs(10);
/// The time that a seal waits for followers.
const SEAL_PATIENCE: Duration = Duration::from_secs(2);

/// A request of another broker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Call {
    /// The receiver first applies the metadata as far as the sender has.
    applied: Option<Offset>,
    step: Step,
}

impl Question for Call {
    const API: PrivateApi = PrivateApi::LinkStep;
    type Answer = Done;
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Step {
    /// A client's request, for the driver.
    Command(LinkRequest),
    /// Tells the state of the partitions that the receiver leads for this link.
    Report(String),
    /// Ends the copies of those whose topics are sealed.
    Seal(String),
    /// Lets the stopped ones of these topics, or of all, go on with a loss.
    Resync(String, Vec<String>),
    /// Waits until the driver no longer acts on earlier settings of this link.
    Settle(String),
}

/// The answer to the step of the same name.
#[derive(Debug, Serialize, Deserialize)]
pub enum Done {
    Command(LinkAnswer),
    Report(Vec<(PartitionKey, Report)>),
    Seal(Vec<(PartitionKey, Result<Seal, String>)>),
    Resync(Vec<PartitionKey>),
    Settle,
}

/// A partition, as its leader tells it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The log start.
    pub(super) start: Option<Offset>,
    /// The high watermark; `None` until a new leader knows it.
    pub(super) end: Option<Offset>,
    /// The first offset of the oldest open transaction.
    pub(super) oldest_open: Option<Offset>,
    /// The time of the last append, while the copy is not being fetched.
    pub(super) last_write_ms: Option<i64>,
    /// The offset from which the copy still has the records of a rewound drill.
    pub(super) drill_from: Option<Offset>,
    pub(super) standing: Standing,
}

/// A partition whose copy has ended, and is replicated with the markers after it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Seal {
    pub(super) copied_end: Offset,
    pub(super) aborted: u64,
}

/// Has the broker `driver` answer a client's request.
pub(super) async fn pass_on(links: &Arc<Links>, driver: BrokerId, request: LinkRequest) -> Result<LinkAnswer, Refused> {
    match ask(links, driver, Step::Command(request), commands::PATIENCE).await? {
        Done::Command(answer) => Ok(answer),
        _ => Err(ErrorCode::UnknownServerError.into()),
    }
}

/// The partitions of a link whose leaders answer.
pub(super) async fn reports(links: &Arc<Links>, link: &LinkName) -> Vec<(PartitionKey, Report)> {
    let answers = ask_leaders(links, link, Step::Report(link.name.to_string())).await;
    answers.into_iter().flat_map(|done| if let Done::Report(reports) = done { reports } else { Vec::new() }).collect()
}

/// Has the leaders end the copies of the sealed topics.
pub(super) async fn seal(links: &Arc<Links>, link: &LinkName) -> Vec<(PartitionKey, Result<Seal, String>)> {
    let answers = ask_leaders(links, link, Step::Seal(link.name.to_string())).await;
    answers.into_iter().flat_map(|done| if let Done::Seal(seals) = done { seals } else { Vec::new() }).collect()
}

/// Returns the partitions that go on.
pub(super) async fn resync(links: &Arc<Links>, link: &LinkName, topics: Vec<String>) -> Vec<PartitionKey> {
    let answers = ask_leaders(links, link, Step::Resync(link.name.to_string(), topics)).await;
    answers.into_iter().flat_map(|done| if let Done::Resync(keys) = done { keys } else { Vec::new() }).collect()
}

/// Waits until the brokers in service have this broker's metadata, or have had the time for that.
pub(super) async fn spread_metadata(links: &Arc<Links>, link: &LinkName) {
    let (image, step) = (links.image(), Step::Report(link.name.to_string()));
    let brokers = image.brokers().filter(|broker| broker.is_active());
    join_all(brokers.map(|broker| ask(links, broker.id, step.clone(), PATIENCE))).await;
}

/// Waits until the driver acts only on the link's present settings, or has had the time for that.
pub(super) async fn settle_driver(links: &Arc<Links>, link: &LinkName) {
    if let Some(driver) = links.image().driving_broker() {
        let _ = ask(links, driver, Step::Settle(link.name.to_string()), SETTLE_PATIENCE).await;
    }
}

async fn ask_leaders(links: &Arc<Links>, name: &LinkName, step: Step) -> Vec<Done> {
    let image = links.image();
    let Some(link) = name.find(&image) else { return Vec::new() };
    let topics = image.topics_of(&link).filter(|(_, it)| !it.is_promoted());
    let partitions = topics.flat_map(|(topic, _)| topic.partitions()).filter(|(_, it)| it.has_leader());
    let leaders = partitions.map(|(_, it)| it.leader).into_set();
    let answers = join_all(leaders.into_iter().map(|leader| ask(links, leader, step.clone(), PATIENCE))).await;
    answers.into_iter().flatten().collect()
}

async fn ask(links: &Arc<Links>, broker: BrokerId, step: Step, within: Duration) -> Result<Done, Refused> {
    let call = Call { applied: links.image().applied().map(|applied| applied.offset), step };
    let asked = async {
        if broker == links.parts.node.id {
            return Ok(Box::pin(take(links, call)).await);
        }
        let body = serde_json::to_vec(&call).map_err(|error| error.to_string())?;
        let ask = || links.parts.peers.ask_private(broker, Purpose::Link, Call::API, Call::VERSION, &body);
        // A connection that was kept may have been closed, and every step may be repeated.
        let answer = match ask().await {
            Ok(answer) => answer,
            Err(_) => ask().await?,
        };
        serde_json::from_slice::<Outcome<Call>>(&answer).map_err(|error| error.to_string())
    };
    let outcome = timeout(within, asked).await.unwrap_or_else(|_| Err(format!("no answer within {within:?}")));
    outcome.unwrap_or_else(|cause| {
        let message = format!("broker {broker} does not answer ({cause}): try again, and see `weir health`");
        Err(Refused { code: ErrorCode::BrokerNotAvailable, message })
    })
}

/// Takes a step on this broker.
pub(super) async fn take(links: &Arc<Links>, Call { applied, step }: Call) -> Result<Done, Refused> {
    if let Some(applied) = applied {
        let caught_up = timeout(PATIENCE, links.parts.node.controller.until_applied(applied)).await;
        caught_up.ok().and_then(Result::ok).ok_or_else(|| refused("a broker's metadata lag: see `weir health`"))?;
    }
    let (image, stops) = (links.image(), || refused("a broker stops: try again"));
    match step {
        Step::Command(request) => commands::answer_as_driver(links, request).await.map(Done::Command),
        Step::Report(name) => {
            let led = led_here(links, &image, &name, |origin| !origin.is_promoted())?;
            let now = Instant::now().into_std();
            let standings: Vec<_> =
                led.iter().map(|it| Some(it.copy.as_ref()?.progress.lock().standing(now))).collect();
            let reports = move || led.iter().zip(standings).map(|(it, standing)| report(it, standing)).collect();
            on_disk(reports).await.map(Done::Report).ok_or_else(stops)
        }
        Step::Seal(name) => {
            let led = led_here(links, &image, &name, |origin| origin.stage == LinkStage::Sealing)?;
            seal_here(led).await.map(Done::Seal).ok_or_else(stops)
        }
        Step::Resync(name, topics) => {
            let mut led = led_here(links, &image, &name, |origin| origin.stage == LinkStage::Copying)?;
            led.retain(|it| topics.is_empty() || topics.iter().any(|topic| **topic == *it.partition.topic().name));
            led.retain(|it| it.copy.as_ref().is_some_and(|copy| copy.progress.lock().accept_loss()));
            Ok(Done::Resync(led.iter().map(|it| it.partition.key()).collect()))
        }
        Step::Settle(name) => {
            let (name, _) = LinkName::of(&image, &name)?;
            let driver = links.drivers.lock().get(&name.id).cloned();
            if let Some(driver) = driver {
                driver.settle().await;
            }
            Ok(Done::Settle)
        }
    }
}

/// A partition that the metadata have this broker lead.
struct Led {
    partition: Arc<Partition>,
    /// By the same metadata that name its stage: the role that the partition has taken may lag behind them.
    leader_epoch: LeaderEpoch,
    copy: Option<Arc<super::copy::Copy>>,
}

fn led_here(
    links: &Links,
    image: &MetadataImage,
    name: &str,
    is_wanted: impl Fn(&TopicLink) -> bool,
) -> Result<Vec<Led>, Refused> {
    let (_, link) = LinkName::of(image, name)?;
    let (copier, mut led) = (links.copiers.lock().get(&link.id).cloned(), Vec::new());
    for (topic, _) in image.topics_of(&link).filter(|(_, origin)| is_wanted(origin)) {
        for (index, registration) in topic.partitions().filter(|(_, it)| it.leader == links.parts.node.id) {
            let Some(partition) = links.parts.partitions.get(topic.id, index) else { continue };
            let copy = copier.as_ref().and_then(|copier| copier.copy(partition.key()));
            led.push(Led { partition, leader_epoch: registration.leader_epoch, copy });
        }
    }
    Ok(led)
}

fn report(Led { partition, leader_epoch, .. }: &Led, standing: Option<Standing>) -> (PartitionKey, Report) {
    let reader = Reader::Consumer { isolation: Isolation::ReadUncommitted, takes_followers: false };
    let end = partition.check_leadership(*leader_epoch).and_then(|_| partition.readable_end(reader)).ok();
    let start = end.and_then(|_| WholeLog::new(partition, None).offsets().ok()).map(|offsets| offsets.start);
    let oldest_open = partition.oldest_open_transaction();
    let standing = standing.unwrap_or_default();
    let last_write_ms = (!standing.is_verified).then(|| partition.last_write_ms()).flatten();
    let last_epoch = WholeLog::new(partition, None).last_epoch().ok().flatten();
    let drill_from =
        last_epoch.and_then(|epoch| partition.end_before_drill(epoch)).or_else(|| partition.unfinished_cut());
    (partition.key(), Report { start, end, oldest_open, last_write_ms, drill_from, standing })
}

async fn seal_here(led: Vec<Led>) -> Option<Vec<(PartitionKey, Result<Seal, String>)>> {
    let seal = |it: Led| (it.partition.seal_copy(it.leader_epoch, now_ms()), it);
    let sealed: Vec<_> = on_disk(move || led.into_iter().map(seal).collect()).await?;
    let (deadline, mut seals) = (Instant::now() + SEAL_PATIENCE, Vec::new());
    for (sealed, Led { partition, leader_epoch, .. }) in sealed {
        let replicated = async {
            let sealed = sealed?;
            partition.until(Some(deadline), || partition.is_committed(sealed.log_end, leader_epoch)).await?;
            Ok(Seal { copied_end: sealed.copied_end, aborted: (sealed.log_end - sealed.copied_end).unsigned_abs() })
        };
        let outcome: Result<_, weir_broker::partition::PartitionError> = replicated.await;
        seals.push((partition.key(), outcome.map_err(|it| it.message.unwrap_or_else(|| it.code.to_string()))));
    }
    Some(seals)
}
