//! The list of a broker's background tasks: how each starts, and at which stage of a stop it ends.
//!
//! A task whose feature is off returns `None`, and costs nothing. A task whose feature needs no setting gets its thread
//! at the first use.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinSet;
use weir_broker::broker::Broker;
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::{balancer, deletion_hold, retention_holds};
use weir_broker::console::history::Sampler;
use weir_broker::coordinators::transactions::{DiskThreads, abort_hanging_transactions, finish_transactions};
use weir_broker::durability::tiering::{Tiering, TieringParts};
use weir_broker::metering::zones;
use weir_broker::net::NetworkMetrics;
use weir_broker::peers::{Peers, Purpose};
use weir_broker::process::StartError;
use weir_broker::process::lazy_thread::{LazyHandle, LazyThread};
use weir_broker::process::runtime_thread::RuntimeThread;
use weir_broker::queues::{QueueParts, orphans};
use weir_broker::relay::{Relay, RelayParts, without_effect};
use weir_broker::replication::files::FileTask;
use weir_broker::security::audit::{AuditTopic, Backlog};
use weir_bucket::{Bucket, Retries};
use weir_config::BrokerConfig;
use weir_controller::image::{MetadataDelta, MetadataImage, RELAY_VERSION_FEATURE};
use weir_coordinator::transaction::Decided;
use weir_coordinator::{InternalTopic, TRANSACTION_STATE};
use weir_copies::Copies;
use weir_copies::backup::Backups;
use weir_copies::link::{LinkParts, Links};
use weir_copies::scrub::{Scrub, ScrubParts};
use weir_os::budget::Kind;
use weir_quorum::{Controller, MetadataPublisher};

use super::own_clients::OwnClients;
use super::recovery::spawn_files_thread;
use crate::serverless::usage::UsageWriter;
use crate::serverless::{Scaling, sensor};

/// The tasks, in the order of their start. Within a stage they end in the reverse order.
const TASKS: &[Task] = &[
    // A timer may wait for a log, so the thread is joined only when no log is in use.
    Task { name: "timers", ends: Stage::Closed, start: timers },
    // These two append, so they end before the logs are closed.
    Task { name: "markers", ends: Stage::WithoutClients, start: markers },
    Task { name: "hanging transactions", ends: Stage::WithoutClients, start: hanging_transactions },
    // The queue is emptied while this broker still leads, and again after the last request.
    Task { name: "audit topic", ends: Stage::WithoutClients, start: audit_topic },
    Task { name: "audit flush", ends: Stage::InService, start: audit_flush },
    Task { name: "usage", ends: Stage::WithoutClients, start: usage },
    Task { name: "files", ends: Stage::Closed, start: files },
    // An upload that is cut short is repeated by the next leader.
    Task { name: "bucket", ends: Stage::WithoutClients, start: bucket },
    // These use the bucket, so they start after that.
    Task { name: "relay", ends: Stage::WithoutClients, start: relay },
    Task { name: "queues", ends: Stage::WithoutClients, start: queues },
    Task { name: "links", ends: Stage::InService, start: links },
    Task { name: "retention holds", ends: Stage::InService, start: holds },
    Task { name: "undo", ends: Stage::InService, start: undo },
    Task { name: "scrub", ends: Stage::InService, start: scrub },
    Task { name: "history", ends: Stage::InService, start: history },
    Task { name: "zone periods", ends: Stage::InService, start: zone_periods },
    Task { name: "load sensor", ends: Stage::InService, start: sensor },
    Task { name: "balancer", ends: Stage::InService, start: balancing },
    // Added processes stop while the controller can still let them go.
    Task { name: "scaling", ends: Stage::InService, start: scaling },
];

struct Task {
    name: &'static str,
    ends: Stage,
    start: fn(&mut TaskInputs<'_>) -> Started,
}

/// The stages of a stop, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The broker still leads its partitions and answers clients.
    InService,
    /// The listeners are closed. Logs, controller and the clients inside the node still work.
    WithoutClients,
    /// The logs are closed.
    Closed,
}

/// Ends a task in an orderly way. Dropping it, as a start that fails does, ends the task too.
type Stop = Box<dyn FnOnce() + Send>;
type Started = Result<Option<Stop>, StartError>;

/// The parts that tasks start from. Each queue is taken by the one task that reads it.
pub(super) struct TaskInputs<'a> {
    pub(super) config: &'a BrokerConfig,
    pub(super) broker: &'a Arc<Broker>,
    pub(super) copies: &'a Copies,
    pub(super) network: Arc<NetworkMetrics>,
    pub(super) side: &'a Handle,
    pub(super) own_clients: &'a OwnClients,
    pub(super) peers: Arc<Peers>,
    pub(super) decisions: Option<UnboundedReceiver<Decided>>,
    pub(super) file_tasks: Option<mpsc::Receiver<FileTask>>,
    pub(super) audit_events: Option<Backlog>,
}

/// The tasks that run.
pub(super) struct Tasks(Vec<(&'static Task, Stop)>);

impl Tasks {
    pub(super) fn start(mut inputs: TaskInputs<'_>) -> Result<Self, StartError> {
        let mut running = Vec::new();
        for task in TASKS {
            running.extend((task.start)(&mut inputs)?.map(|stop| (task, stop)));
        }
        running.reverse();
        Ok(Self(running))
    }

    /// Ends the tasks of a stage.
    pub(super) fn stop(&mut self, stage: Stage) {
        for (task, stop) in self.0.extract_if(.., |(task, _)| task.ends == stage) {
            tracing::debug!(task = task.name, "a task stops");
            stop();
        }
    }
}

/// The stop of a task that ends when it is dropped.
fn dropping(task: impl Send + 'static) -> Stop {
    Box::new(|| drop(task))
}

/// Runs `task` on a thread of its own.
fn on_thread(name: &'static str, task: impl Future<Output = ()> + Send + 'static) -> Started {
    let thread = RuntimeThread::spawn(name).map_err(StartError::Thread)?;
    thread.handle().spawn(task);
    Ok(Some(dropping(thread)))
}

/// Runs `task` on a thread of its own, once the cluster has one of `topics`.
fn on_thread_with_topic(
    broker: &Broker,
    topics: Vec<&'static InternalTopic>,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) -> Started {
    // A cluster creates each at the first use of its feature.
    let has_topic = move |image: &MetadataImage| topics.iter().any(|topic| image.topic_by_name(topic.name).is_some());
    let thread = LazyThread::with_task(name, task);
    start_when(broker.controller(), &thread, has_topic);
    Ok(Some(dropping(thread)))
}

/// Starts `thread` once the metadata show that it `is_needed`.
fn start_when(
    controller: &Controller,
    thread: &LazyThread,
    is_needed: impl Fn(&MetadataImage) -> bool + Send + 'static,
) {
    let failed = Arc::new(Notify::new());
    controller.runtime().spawn(start_again(thread.handle().clone(), failed.clone()));
    controller.subscribe(Box::new(StartWhen { is_needed, thread: thread.handle().clone(), failed }));
}

/// Repeats a start that has `failed`, as for lack of file handles. The metadata of a quiet cluster may not change for long.
async fn start_again(thread: LazyHandle, failed: Arc<Notify>) {
    failed.notified().await;
    while thread.start().is_none() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// The publisher behind [`start_when`].
struct StartWhen<F> {
    is_needed: F,
    thread: LazyHandle,
    failed: Arc<Notify>,
}

impl<F: Fn(&MetadataImage) -> bool + Send> MetadataPublisher for StartWhen<F> {
    fn on_delta(&self, _delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        if (self.is_needed)(image) && self.thread.start().is_none() {
            self.failed.notify_one();
        }
    }
}

fn timers(inputs: &mut TaskInputs<'_>) -> Started {
    let coordinators = inputs.broker.coordinators.clone();
    let topics = coordinators.topics();
    let task = async move { coordinators.spawn_timers(&Handle::current()) };
    on_thread_with_topic(inputs.broker, topics, "weir-timers", task)
}

fn markers(inputs: &mut TaskInputs<'_>) -> Started {
    let Some(decisions) = inputs.decisions.take() else { return Ok(None) };
    let task =
        finish_transactions(inputs.broker.transactions.clone(), DiskThreads::new(&inputs.broker.logs), decisions);
    on_thread_with_topic(inputs.broker, vec![TRANSACTION_STATE], "weir-markers", task)
}

fn hanging_transactions(inputs: &mut TaskInputs<'_>) -> Started {
    let task = abort_hanging_transactions(inputs.broker.transactions.clone());
    on_thread_with_topic(inputs.broker, vec![TRANSACTION_STATE], "weir-hanging", task)
}

fn audit_topic(inputs: &mut TaskInputs<'_>) -> Started {
    let audit = &inputs.broker.administration.security.audit;
    let Some((name, events)) = audit.topic().zip(inputs.audit_events.take()) else { return Ok(None) };
    let client = inputs.own_clients.of_node(Purpose::Audit);
    let topic = AuditTopic { name: name.to_owned(), broker: inputs.broker.id(), client };
    let thread = on_thread("weir-audit", topic.write(events))?;
    let security = inputs.broker.administration.security.clone();
    Ok(Some(Box::new(move || {
        security.audit.flush();
        drop(thread);
    })))
}

fn audit_flush(inputs: &mut TaskInputs<'_>) -> Started {
    let security = inputs.broker.administration.security.clone();
    Ok(security.audit.topic().is_some().then(|| Box::new(move || security.audit.flush()) as Stop))
}

fn usage(inputs: &mut TaskInputs<'_>) -> Started {
    let writer = UsageWriter::start(inputs.broker, inputs.own_clients.of_node(Purpose::Usage), &inputs.config.log_dirs);
    Ok(writer.map_err(StartError::Thread)?.map(|writer| Box::new(|| writer.finish()) as Stop))
}

fn files(inputs: &mut TaskInputs<'_>) -> Started {
    let Some(tasks) = inputs.file_tasks.take() else { return Ok(None) };
    spawn_files_thread(inputs.broker.clone(), tasks).map_err(StartError::Thread)?;
    Ok(None)
}

fn bucket(inputs: &mut TaskInputs<'_>) -> Started {
    let broker = inputs.broker;
    let Some(settings) = &inputs.config.bucket else {
        let node = Arc::downgrade(&broker.administration);
        broker.administration.troubles.watch(move || weir_copies::backup::without_bucket(&*node.upgrade()?));
        return Ok(None);
    };
    let thread = RuntimeThread::spawn_background("weir-bucket", Kind::Bucket).map_err(StartError::Thread)?;
    let parts = TieringParts {
        node: broker.administration.clone(),
        partitions: broker.partitions.clone(),
        workers: Arc::downgrade(&broker.leader_workers),
        settings: settings.clone(),
        runtime: thread.handle().clone(),
    };
    let keys = inputs.config.key_wrap()?;
    let tiering = Tiering::start(parts, &|retries| Bucket::open_with(&settings.bucket, keys.clone(), retries))
        .map_err(StartError::Bucket)?;
    let (node, transactions) = (broker.administration.clone(), broker.transactions.clone());
    let backups = Backups::start(node, tiering.clone(), transactions, broker.logs.clone(), settings);
    broker.durability.install(tiering);
    inputs.copies.backups.get_or_init(|| backups);
    // Its tasks may wait for a disk or a store that does not answer.
    Ok(Some(Box::new(|| thread.abandon())))
}

fn relay(inputs: &mut TaskInputs<'_>) -> Started {
    let broker = inputs.broker.clone();
    let node = Arc::downgrade(&broker.administration);
    let has_bucket = inputs.config.bucket.is_some();
    broker.administration.troubles.watch(move || without_effect(&node.upgrade()?.image(), has_bucket));
    let (Some(settings), Some(tiering)) = (&inputs.config.bucket, broker.durability.tiering()) else { return Ok(None) };
    let parts = RelayParts {
        node: broker.administration.clone(),
        local: broker.partitions.local().clone(),
        peers: inputs.peers.clone(),
        tiering: tiering.clone(),
        bucket: Bucket::open_with(&settings.bucket, inputs.config.key_wrap()?, Retries::Quick)
            .map_err(StartError::Bucket)?,
    };
    let thread = LazyThread::with_task("weir-relay", async move {
        broker.replicas.set_relay(broker.relay.get_or_init(|| Relay::start(parts)).clone());
    });
    start_when(inputs.broker.controller(), &thread, |image| image.feature_level(RELAY_VERSION_FEATURE) >= 1);
    // Its tasks may wait for a store that does not answer.
    Ok(Some(Box::new(|| thread.abandon())))
}

fn queues(inputs: &mut TaskInputs<'_>) -> Started {
    let broker = inputs.broker;
    let thread = LazyThread::with_task("weir-queues", orphans::adopt(broker.queues.clone(), broker.partitions.clone()));
    broker.queues.start(QueueParts {
        node: broker.administration.clone(),
        groups: broker.groups.clone(),
        holds: broker.retention_holds.clone(),
        peers: inputs.peers.clone(),
        tiering: broker.durability.tiering().cloned(),
        client: inputs.own_clients.of_node(Purpose::Queues),
        thread: thread.handle().clone(),
    });
    start_when(broker.controller(), &thread, |image| retention_holds::queues(image).next().is_some());
    // Its tasks may wait for a disk that does not answer.
    Ok(Some(Box::new(|| thread.abandon())))
}

fn links(inputs: &mut TaskInputs<'_>) -> Started {
    let broker = inputs.broker;
    let (give, given) = tokio::sync::oneshot::channel::<Arc<Links>>();
    let thread = LazyThread::with_task("weir-links", async move {
        if let Ok(links) = given.await {
            links.run().await;
        }
    });
    let links = Links::new(LinkParts {
        node: broker.administration.clone(),
        partitions: broker.partitions.clone(),
        peers: inputs.peers.clone(),
        tiering: broker.durability.tiering().cloned(),
        secrets: broker.secrets.clone(),
        deliveries: broker.deliveries.clone(),
        client: inputs.own_clients.of_cluster(),
        thread: thread.handle().clone(),
    });
    // The list of troubles belongs to the node, which the links hold.
    let watched = Arc::downgrade(&links);
    broker.administration.troubles.watch_all(move || watched.upgrade().map(|it| it.troubles()).unwrap_or_default());
    let _ = give.send(inputs.copies.links.get_or_init(|| links).clone());
    start_when(broker.controller(), &thread, |image| image.links().iter().next().is_some());
    // Its tasks may wait for a disk that does not answer.
    Ok(Some(Box::new(|| thread.abandon())))
}

fn holds(inputs: &mut TaskInputs<'_>) -> Started {
    let Broker { retention_holds: holds, administration, groups, .. } = &**inputs.broker;
    let node = Arc::downgrade(administration);
    administration.troubles.watch(move || deletion_hold::note(&node.upgrade()?.image()));
    let broker = Arc::downgrade(inputs.broker);
    administration.troubles.watch_all(move || {
        broker.upgrade().map_or_else(Vec::new, |it| it.retention_holds.troubles(&it.image(), &it.logs))
    });
    let task = retention_holds::refresh(holds.clone(), administration.clone(), groups.clone(), inputs.peers.clone());
    let thread = LazyThread::with_task("weir-holds", task);
    start_when(inputs.broker.controller(), &thread, |image| retention_holds::queues(image).next().is_some());
    // Its task may wait for a coordinator whose disk does not answer.
    Ok(Some(Box::new(|| thread.abandon())))
}

fn undo(inputs: &mut TaskInputs<'_>) -> Started {
    let task = inputs.side.spawn(weir_broker::undo::run(inputs.broker.clone()));
    Ok(Some(Box::new(move || task.abort())))
}

fn scrub(inputs: &mut TaskInputs<'_>) -> Started {
    let broker = inputs.broker;
    Ok(Some(dropping(Scrub::start(ScrubParts {
        node: broker.administration.clone(),
        partitions: broker.partitions.clone(),
        logs: broker.logs.clone(),
        peers: inputs.peers.clone(),
        tiering: broker.durability.tiering().cloned(),
        losses: inputs.copies.backups.get().map(|backups| backups.losses.clone()),
        figures: inputs.copies.scrub_figures.clone(),
    }))))
}

fn history(inputs: &mut TaskInputs<'_>) -> Started {
    let (broker, network) = (inputs.broker.clone(), inputs.network.clone());
    if broker.console.history.read().is_off() {
        return Ok(None);
    }
    let sampling = async move {
        let Broker { administration: node, partitions, logs, surveys, console, .. } = &*broker;
        let deliveries = &|| broker.deliveries.get().map(|it| it.service.figures()).unwrap_or_default();
        Sampler { node, partitions, logs, network: &network, surveys, deliveries, ledger: &console.history }
            .run()
            .await;
    };
    let mut task = JoinSet::new();
    task.spawn_on(sampling, inputs.side);
    Ok(Some(dropping(task)))
}

fn zone_periods(inputs: &mut TaskInputs<'_>) -> Started {
    let broker = inputs.broker.clone();
    if broker.zones.own.is_none() {
        return Ok(None);
    }
    let periods = async move {
        loop {
            tokio::time::sleep(zones::PERIOD).await;
            broker.zones.begin_period(broker.bucket_requests());
        }
    };
    let mut task = JoinSet::<()>::new();
    task.spawn_on(periods, inputs.side);
    Ok(Some(dropping(task)))
}

fn sensor(inputs: &mut TaskInputs<'_>) -> Started {
    let thread =
        LazyThread::with_task("weir-sense", sensor::run(Arc::downgrade(inputs.broker), inputs.network.clone()));
    let settings = inputs.config.settings.clone();
    start_when(inputs.broker.controller(), &thread, move |image| sensor::is_needed(&settings, image));
    // Its task may wait for a disk that does not answer.
    Ok(Some(Box::new(|| thread.abandon())))
}

fn balancing(inputs: &mut TaskInputs<'_>) -> Started {
    let thread = inputs.config.roles.controller.then(|| balancer_thread(&inputs.broker.administration));
    Ok(thread.map(|thread| Box::new(|| thread.abandon()) as Stop))
}

/// The thread of the balancer, which a node without a broker has too. A stop abandons it, because a large plan takes long.
pub(super) fn balancer_thread(node: &Arc<Administration>) -> LazyThread {
    let thread = LazyThread::with_task("weir-balance", balancer::run(node.clone()));
    let settings = node.settings.clone();
    start_when(&node.controller, &thread, move |image| weir_config::balancer::has_work(&settings, image));
    thread
}

fn scaling(inputs: &mut TaskInputs<'_>) -> Started {
    Ok(Scaling::start(inputs.config, &inputs.broker.administration)?.map(dropping))
}
