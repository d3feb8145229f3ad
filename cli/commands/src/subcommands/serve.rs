//! `weir serve`: runs a broker until it is told to stop.

use std::io::Write;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, oneshot};
use weir_broker::process::logging::{self, LogFormat};
use weir_broker::process::{StartError, StartInterrupt};
use weir_bucket::BucketConfig;
use weir_client::host::ConsoleMode;
use weir_client::one_thread_runtime;
use weir_config::kafka_images::DEFAULTS_VARIABLE;
use weir_config::{BrokerConfig, Settings, SettingsWarning, serverless};
use weir_node::server::Node;
use weir_os::heap;
use weir_protocol::ids::BrokerId;
use weir_services::{NewConsole, Services};

use crate::declarative::{at_start, files};
use crate::input::help::examples;
use crate::node::temporary::{Folder, Temporary, TemporaryError, parent_ended};
use crate::node::{NodeOptions, data_owner, taken_port};
use crate::process::hangup::Hangup;
use crate::process::{keepers, orphans};
use crate::terminal;

/// The source of this module's lines in the log. Operators filter by it, so it does not follow the module's path.
const LOG_TARGET: &str = "weir::serve";

/// Run a broker: with no file a working single node, on loopback, in plaintext, with its data in ./weir-data.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir serve",
    "weir serve --config server.properties",
    "weir serve --mode serverless",
    "weir serve --restore -o bucket.url=./weir-bucket",
    "weir serve -o listeners=PLAINTEXT://:9092 -o log.dirs=/data",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    node: NodeOptions,
    /// How log lines look; WEIR_LOG filters them.
    #[arg(long, value_enum, default_value = "text")]
    log_format: Format,
    /// Run for a test: use free ports and a temporary folder, print the addresses as JSON, and end with the parent process.
    #[arg(long, conflicts_with_all = ["restore", "read_only", "until_unlocked"])]
    temporary: bool,
    /// Apply this file or folder once the broker is up, as `weir apply` does. Give it to one broker of a cluster.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["restore", "read_only"])]
    apply: Option<PathBuf>,
    /// Whether the cluster keeps its size, or adds and removes brokers by itself.
    #[arg(long, value_enum)]
    mode: Option<Mode>,
    /// Where serverless mode gets its brokers; by default they are processes of this machine.
    #[arg(long, value_parser = ["process", "docker", "kubernetes", "webhook"])]
    provisioner: Option<String>,
    /// Restore the cluster from its bucket. Give this to every node, on empty disks; later starts ignore it.
    #[arg(long)]
    restore: bool,
    /// Brokers that a restore waits for; by default as many as before, or until no further broker joins for 5 s.
    #[arg(long, value_name = "COUNT", requires = "restore")]
    restore_brokers: Option<NonZeroUsize>,
    /// Restore the last backup up to this time, as `weir backup list` prints it; by default the newest.
    #[arg(long, value_name = "TIME", requires = "restore")]
    restore_at: Option<String>,
    /// Write nothing to the bucket, for a trial beside the running cluster. Later starts need it too.
    #[arg(long, conflicts_with = "take_over")]
    read_only: bool,
    /// Restore although a cluster is still making backups in the bucket, which ends them.
    #[arg(long, requires = "restore")]
    take_over: bool,
    /// Stop when the standard input ends: the process that started this one has gone.
    #[arg(long, hide = true)]
    until_input_ends: bool,
    /// After that, wait until no other process locks this file: all nodes that could start this one have gone.
    #[arg(long, hide = true, value_name = "FILE")]
    until_unlocked: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Mode {
    Fixed,
    Serverless,
}

impl Arguments {
    /// The settings from all sources, and the warnings about them.
    fn settings(&self, temporary: Option<&Temporary>) -> Result<(Settings, Vec<SettingsWarning>), String> {
        let mut overrides = self.overrides();
        let (given, warnings) = self.node.settings_with(&overrides)?;
        let Some(temporary) = temporary else { return Ok((given, warnings)) };
        overrides.extend(temporary.overrides(&given).map_err(|error| error.to_string())?);
        let (settings, warnings) = self.node.settings_with(&overrides)?;
        if given.keys().any(|key| settings.set(key).is_none()) {
            return Err(TemporaryError::ChangedFile.to_string());
        }
        Ok((settings, warnings))
    }

    /// The settings that the options stand for.
    fn overrides(&self) -> Vec<String> {
        let mode = self.mode.map(|mode| format!("{}={}", serverless::ENABLE, mode == Mode::Serverless));
        let provisioner = self.provisioner.as_ref().map(|name| format!("serverless.provisioner={name}"));
        let at = self.restore_at.as_ref().map(|time| format!("restore.at={time}"));
        let brokers = self.restore_brokers.map(|count| format!("restore.brokers={count}"));
        let flags =
            [("restore", self.restore), ("restore.read.only", self.read_only), ("restore.take.over", self.take_over)];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set).map(|(key, _)| format!("{key}=true"));
        [mode, provisioner, at, brokers].into_iter().flatten().chain(flags).collect()
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    Text,
    Json,
}

/// The URLs of the web listener; `None` for a part that is not served.
#[derive(Default)]
struct WebUrls {
    registry: Option<String>,
    console: Option<String>,
}

pub(crate) fn run(arguments: &Arguments, new_console: NewConsole) -> Result<(), String> {
    heap::limit_free_memory();
    let temporary = arguments.temporary.then(Temporary::of_this_process);
    let format = match arguments.log_format {
        Format::Text => LogFormat::Text,
        Format::Json => LogFormat::Json,
    };
    logging::init(format, terminal::shows_styles(&std::io::stderr()));
    let (settings, warnings) = arguments.settings(temporary.as_ref())?;
    if arguments.provisioner.is_some() && !settings.flag(serverless::ENABLE) {
        return Err("--provisioner needs --mode serverless".to_owned());
    }
    let config = BrokerConfig::new(settings);
    // A change of user starts the process again. The warnings are logged after that, so that they appear once.
    if let Err(error) = config.as_ref().map_or(Ok(()), data_owner::become_owner) {
        tracing::warn!(target: LOG_TARGET, %error, 
"the broker runs as root, because it cannot become the owner of its data");
    }
    for warning in warnings {
        tracing::warn!(target: LOG_TARGET, "{warning}");
    }
    let config = config.map_err(|error| error.to_string())?;
    let runtime = one_thread_runtime();
    let unwatched = |error: std::io::Error| format!("cannot wait for signals: {error}");
    let runtime = runtime.map_err(unwatched)?;
    let _entered = runtime.enter();
    runtime.spawn(orphans::collect());
    runtime.spawn(release_free_memory());
    // Signals are watched before the start, so that one that comes during it is not lost.
    let watch = |kind| signal(kind).map_err(unwatched);
    let mut hangup = Hangup::watch().map_err(unwatched)?;
    let (mut interrupt, mut terminate) = (watch(SignalKind::interrupt())?, watch(SignalKind::terminate())?);
    let abandoned = Arc::new(Notify::new());
    if arguments.until_input_ends || arguments.until_unlocked.is_some() {
        let (abandoned, locked) = (abandoned.clone(), arguments.until_unlocked.clone());
        std::thread::spawn(move || {
            keepers::wait_for_their_end(locked.as_deref());
            abandoned.notify_one();
        });
    }
    let mut told_to_stop = async || {
        tokio::select! {
            _ = interrupt.recv() => "SIGINT",
            _ = terminate.recv() => "SIGTERM",
            () = hangup.recv() => "SIGHUP",
            () = abandoned.notified() => "the end of the nodes that keep it",
            () = parent_ended(temporary.as_ref()) => "the end of its parent",
        }
    };
    // The folder is created after signals are watched, and dropped before `pass_on`, which runs no destructor.
    let folder = temporary.as_ref().map(|temporary| temporary.create_folder(&config));
    let folder = folder.transpose().map_err(|error| error.to_string())?;
    let (data, node_id) = (config.data_dirs(), config.node_id);
    let bucket = config.bucket.as_ref().map(|settings| settings.bucket.clone());
    let settings = config.settings.clone();
    let Some(mut server) = start(config, &runtime, &mut told_to_stop)? else {
        drop(folder);
        hangup.pass_on();
        return Ok(());
    };
    for (listener, address) in server.addresses() {
        let advertised = server.advertised(listener).filter(|advertised| *advertised != address.to_string());
        tracing::info!(target: LOG_TARGET, %listener, %address, advertised, "listening");
    }
    if let Some(address) = server.http_address() {
        tracing::info!(target: LOG_TARGET, %address, "metrics and health are served");
    }
    let (mut services, urls) = start_services(&mut server, bucket, new_console).unzip();
    tracing::info!(target: LOG_TARGET, cluster_id = %server.cluster_id(), data, "weir is up");
    if std::env::var_os(DEFAULTS_VARIABLE).is_some() {
        say_ready_as_kafka(node_id, arguments.log_format);
    }
    let urls = urls.unwrap_or_default();
    let applying = services.as_ref().filter(|_| arguments.apply.is_some());
    let access = applying.and_then(|it| at_start::Access::new(&mut server, it, &settings, urls.registry.as_deref()));
    let stopped = runtime.block_on(async {
        let finish_start = async {
            match apply_files(arguments, &settings, access).await {
                // Its test needs the items. Any other broker has its partitions to serve.
                Err(error) if arguments.temporary => return Err(error),
                Err(error) => tracing::error!(target: LOG_TARGET, error, "the files cannot be applied"),
                Ok(()) => {}
            }
            let printed = folder.as_ref().map_or(Ok(()), |folder| print_addresses(&server, &urls, folder));
            // A closed pipe is the only sign of a parent that ended before its id was read.
            printed.map_err(|error| format!("cannot print the addresses: {error}"))
        };
        tokio::select! {
            signal = told_to_stop() => Ok(signal),
            Err(error) = finish_start => Err(error),
        }
    });
    let name = stopped.as_ref().map_or("a failed start", |signal| *signal);
    tracing::info!(target: LOG_TARGET, signal = name, "stopping");
    if let Some(services) = &mut services {
        runtime.block_on(services.wind_down());
    }
    server.shutdown();
    // The broker has asked them about records until its end.
    drop(services);
    drop(folder);
    tracing::info!(target: LOG_TARGET, "stopped");
    hangup.pass_on();
    stopped.map(drop)
}

/// Returns free memory to the kernel now and then. That blocks allocations, so a large heap gets a thousandth of the time.
async fn release_free_memory() {
    const MIN_PAUSE: Duration = Duration::from_secs(10);
    /// For a process that was suspended during the call.
    const MAX_PAUSE: Duration = Duration::from_secs(600);

    let mut took = Duration::ZERO;
    loop {
        tokio::time::sleep((took * 1000).clamp(MIN_PAUSE, MAX_PAUSE)).await;
        let began = Instant::now();
        heap::release_free_memory();
        took = began.elapsed();
    }
}

/// Applies the files of `--apply`.
async fn apply_files(
    arguments: &Arguments,
    settings: &Settings,
    access: Option<at_start::Access>,
) -> Result<(), String> {
    let Some(path) = &arguments.apply else { return Ok(()) };
    let access = access.ok_or("--apply needs a broker, and this node is only a controller")?;
    let mut declaration = files::read(path).map_err(|error| error.explained())?;
    if arguments.temporary {
        at_start::fit_to_temporary(&mut declaration, settings);
        return at_start::once(&access, &declaration).await.map_err(|error| error.explained());
    }
    at_start::with_retries(&access, &declaration).await
}

/// Starts the services of a broker.
fn start_services(
    node: &mut Node,
    bucket: Option<BucketConfig>,
    new_console: NewConsole,
) -> Option<(Services, WebUrls)> {
    let (host, listener) = node.host()?;
    let mut services = Services::new(host, node.delivery_host()?, bucket);
    node.install_validator(services.validator());
    node.install_schemas(services.schemas());
    node.install_deliveries(services.start_deliveries());
    let mut urls = WebUrls::default();
    let Some((listener, console)) = listener else { return Some((services, urls)) };
    let (console_url, mode) = (console.url.clone(), console.mode);
    match services.listen(listener, console, new_console) {
        Ok(url) => {
            tracing::info!(target: LOG_TARGET, %url, "schemas and records over HTTP are served");
            announce_console(&console_url, mode);
            urls.registry = Some(url.to_owned());
            urls.console = matches!(mode, ConsoleMode::ReadWrite | ConsoleMode::ReadOnly).then_some(console_url);
        }
        Err(error) => tracing::error!(target: LOG_TARGET, %error, "the web listener cannot be served"),
    }
    Some((services, urls))
}

fn announce_console(url: &str, mode: ConsoleMode) {
    match mode {
        ConsoleMode::ReadWrite | ConsoleMode::ReadOnly => {
            tracing::info!(target: LOG_TARGET, %url, "the console is served")
        }
        ConsoleMode::Withheld => tracing::info!(
            target: LOG_TARGET,
            "the console is off, because other machines reach it without a login: console.mode=read-write switches it on"
        ),
        ConsoleMode::Off => {}
    }
}

/// Prints the line for which the parent of a temporary node waits.
fn print_addresses(node: &Node, urls: &WebUrls, folder: &Folder) -> std::io::Result<()> {
    let line = serde_json::json!({
        "bootstrap": node.addresses().first().map(|(_, address)| address.to_string()),
        "console": urls.console,
        "folder": folder.path(),
        "metrics": node.http_address().map(|address| format!("http://{address}/metrics")),
        "registry": urls.registry,
    });
    let mut output = std::io::stdout();
    writeln!(output, "{line}")?;
    output.flush()
}

/// Writes the words of Kafka's log for which Testcontainers and start scripts wait. They look on the standard output, and
/// must find them whatever the log's filter is.
fn say_ready_as_kafka(node_id: BrokerId, format: Format) {
    let words = format!(
        "ready, or in Kafka's words: Transitioning from RECOVERY to RUNNING; [KafkaServer id={node_id}] started \
         (kafka.server.KafkaServer); Kafka Server started"
    );
    let line = match format {
        Format::Text => words,
        Format::Json => serde_json::json!({ "level": "INFO", "message": words }).to_string(),
    };
    // A closed output is no reason to stop a broker.
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Starts the broker on a thread of its own. A start may wait long for its quorum, and a signal must be able to end
/// that wait.
fn start(
    config: BrokerConfig,
    runtime: &Runtime,
    told_to_stop: &mut impl AsyncFnMut() -> &'static str,
) -> Result<Option<Node>, String> {
    let start_interrupt = StartInterrupt::default();
    let settings = config.settings.clone();
    let (started, start) = oneshot::channel();
    let starting = {
        let start_interrupt = start_interrupt.clone();
        // Sending cannot fail, because the receiver waits for this result.
        std::thread::spawn(move || drop(started.send(Node::start(config, &start_interrupt))))
    };
    let outcome = runtime.block_on(async {
        tokio::pin!(start);
        tokio::select! {
            outcome = &mut start => outcome,
            signal = told_to_stop() => {
                tracing::info!(target: LOG_TARGET, signal, "stopping before the broker is up");
                start_interrupt.interrupt();
                start.await
            }
        }
    });
    // If the thread panicked, the message has already been printed.
    let _ = starting.join();
    match outcome.map_err(|_| "the start panicked".to_owned())? {
        Ok(server) if start_interrupt.is_interrupted() => {
            server.shutdown();
            Ok(None)
        }
        Ok(server) => Ok(Some(server)),
        Err(StartError::Interrupted) => Ok(None),
        Err(error) => Err(format!("{error}{}", taken_port::remedy(&error, &settings))),
    }
}
