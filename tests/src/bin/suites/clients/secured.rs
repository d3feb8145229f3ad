//! The secured pair: Apache Kafka and Weir with the same listeners, logins and authoriser, and the order of their drivers.
//!
//! `tests/clients/secured/server.properties` has the settings and tells what each listener is for.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use weir_tests::apache_kafka::{ApacheKafka, ApacheKafkaOptions};
use weir_tests::clients::{Driver, Endpoint, SECRET_SCAN, SECURED_USERS};
use weir_tests::process::{Process, output_of};
use weir_tests::weir::{Weir, WeirOptions, serve};
use weir_tests::{paths, ports};
use weir_wait::{PATIENCE, try_until};

use super::brokers::{Running, SETTINGS, TELEMETRY};
use super::{AnyError, Run, run_all};

/// The listeners of both brokers, each with its protocol.
const LISTENERS: [(&str, &str); 5] = [
    ("PLAINTEXT", "PLAINTEXT"),
    ("SSL", "SSL"),
    ("SASL_PLAINTEXT", "SASL_PLAINTEXT"),
    ("SASL_SSL", "SASL_SSL"),
    ("RENEWING", "SASL_PLAINTEXT"),
];

/// The variables that keep a cloud's SDK from looking for keys or a region elsewhere. Every driver gets them; the key
/// that Weir issues replaces this one.
const CLOUD: [(&str, &str); 7] = [
    ("AWS_EC2_METADATA_DISABLED", "true"),
    ("AWS_REGION", "us-east-1"),
    ("AWS_DEFAULT_REGION", "us-east-1"),
    ("AWS_ACCESS_KEY_ID", "none"),
    ("AWS_SECRET_ACCESS_KEY", "none"),
    ("AWS_CONFIG_FILE", "/dev/null"),
    ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
];

/// Whether the driver is the first or the last one, which run with any other.
pub(super) fn runs_always(driver: &Driver) -> bool {
    [SECURED_USERS.name, SECRET_SCAN.name].contains(&driver.name)
}

/// Starts Weir, and runs `drivers` between the first and the last driver.
pub(super) fn run(drivers: &[Driver], work: &Path) -> Result<Run, AnyError> {
    let files = make_files(work)?;
    let (mut weir, broker) = start_weir(&work.join("weir"), &files)?;
    let _initialised = start_initialised(&files.with_file_name("initialised"), &mut weir)?;

    let mut results = run_all(&[SECURED_USERS], &weir)?;
    // Without a key the first driver has failed, and the report says so.
    if let Ok(key) = lines_of(&files.join("access-key.properties")) {
        let variables = key.iter().filter_map(|line| line.split_once('='));
        weir.environment.extend(variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let others: Vec<Driver> = drivers.iter().copied().filter(|driver| !runs_always(driver)).collect();
        results.extend(run_all(&others, &weir)?);
        results.extend(run_all(&[SECRET_SCAN], &weir)?);
    }
    Ok(Run { broker, results })
}

/// Makes the secrets and the settings of this run, and returns their folder.
fn make_files(work: &Path) -> Result<PathBuf, AnyError> {
    let files = work.join("files");
    let script = paths::tests_dir().join("clients/python/secured_files.py");
    output_of(Command::new("python3").arg(script).arg(&files))?;
    Ok(files.canonicalize()?)
}

/// Apache Kafka, without users yet.
pub(super) fn start_reference(work: &Path) -> Result<(Endpoint, Running), AnyError> {
    let files = &make_files(work)?;
    let dir = &work.join("reference");
    let mut options = ApacheKafkaOptions::new(dir)?;
    let listeners = Listeners::with(("CONTROLLER", "PLAINTEXT"))?;
    (options.port, options.controller_port) = (listeners.first_port(), listeners.last_port());
    options.settings = listeners.settings(files)?;
    options.settings.push(TELEMETRY.to_owned());
    let keys = files.join("jwks.json");
    options.jvm_flags.push(format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:{}", keys.display()));
    let kafka = ApacheKafka::start(options)?;
    println!("Apache Kafka (secured) answered after {} ms", kafka.ready_after().as_millis());
    Ok((listeners.endpoint("reference", dir, files), Running::ApacheKafka(kafka)))
}

fn start_weir(dir: &Path, files: &Path) -> Result<(Endpoint, Running), AnyError> {
    let mut options = WeirOptions::new(dir)?;
    let listeners = Listeners::with(("IAM", "SASL_SSL"))?;
    options.port = listeners.first_port();
    options.settings = listeners.settings(files)?;
    options.settings.extend(lines_of(&files.join("weir.properties"))?);
    options.log_filter = Some("debug");
    let mut weir = Weir::start(options)?;
    println!("Weir (secured) answered after {} ms", weir.ready_after().as_millis());
    let mut endpoint = listeners.endpoint("weir", dir, files);
    endpoint.environment.extend([
        ("BROKER_LOG".to_owned(), weir.process().log().display().to_string()),
        ("METRICS".to_owned(), format!("127.0.0.1:{}", weir.options().http_port)),
    ]);
    Ok((endpoint, Running::Weir(weir)))
}

/// Starts the node that `weir security init` makes in `home`, with the topic `greetings`. The drivers at `weir` find its
/// files for clients in the variable `INIT_CLIENTS`.
fn start_initialised(home: &Path, weir: &mut Endpoint) -> Result<Process, AnyError> {
    fs::create_dir_all(home)?;
    let binary = fs::canonicalize(paths::weir_binary())?;
    let run = |line: &str| {
        output_of(Command::new(&binary).args(line.split(' ')).current_dir(home).env_clear().env("HOME", home))
    };
    run(&format!("security init --nodes 1 --first-port {}", ports::free_run(5)?))?;
    let mut command = serve();
    command.arg("--config").arg(home.join("secured/node-1/server.properties")).args(["-o", "http.listener="]);
    let node = Process::start(&mut command, &home.join("weir.log"))?;
    try_until(PATIENCE, || run("topic list --context secured"))
        .map_err(|error| format!("{error}\n{}", node.log_tail(15)))?;
    run("topic create greetings --context secured")?;
    weir.environment.push(("INIT_CLIENTS".to_owned(), home.join("secured/clients").display().to_string()));
    Ok(node)
}

/// The `key=value` lines of a file.
fn lines_of(path: &Path) -> Result<Vec<String>, AnyError> {
    let text = fs::read_to_string(path)?;
    Ok(text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect())
}

/// The listeners of one broker: [`LISTENERS`] and one of its own.
struct Listeners {
    own: (&'static str, &'static str),
    ports: [u16; LISTENERS.len() + 1],
}

impl Listeners {
    fn with(own: (&'static str, &'static str)) -> Result<Listeners, AnyError> {
        Ok(Listeners { own, ports: ports::free_ports()? })
    }

    fn first_port(&self) -> u16 {
        self.ports[0]
    }

    fn last_port(&self) -> u16 {
        self.ports[LISTENERS.len()]
    }

    /// Name, protocol and address of each.
    fn each(&self) -> impl Iterator<Item = (&'static str, &'static str, String)> {
        let all = LISTENERS.into_iter().chain([self.own]).zip(self.ports);
        all.map(|((name, protocol), port)| (name, protocol, format!("127.0.0.1:{port}")))
    }

    /// All settings that both brokers have. They come after those of the harness, and later ones win.
    fn settings(&self, files: &Path) -> Result<Vec<String>, AnyError> {
        let addresses: Vec<String> = self.each().map(|(name, _, address)| format!("{name}://{address}")).collect();
        let protocols: Vec<String> = self.each().map(|(name, protocol, _)| format!("{name}:{protocol}")).collect();
        let mut settings = SETTINGS.map(str::to_owned).to_vec();
        settings.extend([
            "node.id=1".to_owned(),
            format!("listeners={}", addresses.join(",")),
            format!("listener.security.protocol.map={}", protocols.join(",")),
        ]);
        settings.extend(lines_of(&files.join("server.properties"))?);
        Ok(settings)
    }

    /// Drivers find a listener in the variable `NAME_BOOTSTRAP`.
    fn endpoint(&self, name: &str, dir: &Path, files: &Path) -> Endpoint {
        let mut environment: Vec<_> = self.each().map(|(name, _, at)| (format!("{name}_BOOTSTRAP"), at)).collect();
        environment.push(("SECURED_FILES".to_owned(), files.display().to_string()));
        environment.extend(CLOUD.map(|(name, value)| (name.to_owned(), value.to_owned())));
        Endpoint {
            name: name.to_owned(),
            bootstrap: format!("127.0.0.1:{}", self.first_port()),
            // The variable of the listener SSL replaces this.
            ssl_bootstrap: String::new(),
            controllers: String::new(),
            ssl_ca: files.join("authority.pem"),
            data_dir: dir.join("data"),
            output_dir: dir.join("outputs"),
            environment,
        }
    }
}
