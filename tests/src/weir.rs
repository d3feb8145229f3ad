//! The `weir` binary, started as its users start it, on free ports and a directory of its own.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use weir_wait::{PATIENCE, matching, try_until};

use crate::certificates::Certificates;
use crate::paths;
use crate::ports;
use crate::process::Process;
use crate::readiness;
use crate::web::Web;

/// Options of a broker to start.
#[derive(Debug, Clone)]
pub struct WeirOptions {
    /// Directory of this broker: `data/` and `weir.log`.
    pub dir: PathBuf,
    /// The port of the plaintext listener; kept over restarts.
    pub port: u16,
    /// The port of `/metrics` and `/health`.
    pub http_port: u16,
    /// The port of `web.listener`.
    pub web_port: u16,
    /// The port of a TLS listener beside the plaintext one.
    pub ssl: Option<(u16, Certificates)>,
    /// More `key=value` settings, as `-o` takes them.
    pub settings: Vec<String>,
    /// The filter of its log (`WEIR_LOG`), where it is not the default.
    pub log_filter: Option<&'static str>,
}

impl WeirOptions {
    /// A plaintext broker below `dir` on free ports.
    pub fn new(dir: &Path) -> io::Result<WeirOptions> {
        let [port, http_port, web_port] = ports::free_ports()?;
        Ok(WeirOptions {
            dir: dir.to_path_buf(),
            port,
            http_port,
            web_port,
            ssl: None,
            settings: Vec::new(),
            log_filter: None,
        })
    }

    /// Adds a TLS listener with this key and chain.
    pub fn with_ssl(mut self, certificates: Certificates) -> io::Result<WeirOptions> {
        let [port] = ports::free_ports()?;
        self.ssl = Some((port, certificates));
        Ok(self)
    }

    /// Adds a `key=value` setting.
    pub fn with_setting(mut self, setting: &str) -> WeirOptions {
        self.settings.push(setting.to_owned());
        self
    }

    /// The data directory (`log.dirs`).
    pub fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Starts a broker whose start must fail; returns its exit status and its output.
    pub fn start_refused(&self) -> io::Result<(ExitStatus, String)> {
        self.run_refused(self.command())
    }

    /// The same, with the listeners and all other settings from the configuration file `file`.
    pub fn start_refused_with(&self, file: &Path) -> io::Result<(ExitStatus, String)> {
        let mut command = serve();
        let data_dir = format!("log.dirs={}", self.data_dir().display());
        command.arg("--config").arg(file).args(["-o", "http.listener=", "-o", "web.listener=", "-o", &data_dir]);
        self.run_refused(command)
    }

    fn run_refused(&self, mut command: Command) -> io::Result<(ExitStatus, String)> {
        std::fs::create_dir_all(&self.dir)?;
        let log = self.dir.join("refused.log");
        let mut process = Process::start(&mut command, &log)?;
        let status = process.wait(PATIENCE)?;
        let said = std::fs::read_to_string(&log)?;
        std::fs::remove_file(log)?;
        Ok((status, said))
    }

    fn command(&self) -> Command {
        let mut listeners = format!("PLAINTEXT://127.0.0.1:{}", self.port);
        let mut settings = vec![
            format!("http.listener=127.0.0.1:{}", self.http_port),
            format!("web.listener=127.0.0.1:{}", self.web_port),
            format!("log.dirs={}", self.data_dir().display()),
        ];
        if let Some((port, certificates)) = &self.ssl {
            listeners.push_str(&format!(",SSL://127.0.0.1:{port}"));
            settings.push("ssl.keystore.type=PEM".to_owned());
            settings.push(format!("ssl.keystore.location={}", certificates.keystore().display()));
        }
        settings.push(format!("listeners={listeners}"));
        settings.extend(self.settings.iter().cloned());
        let mut command = serve();
        command.envs(self.log_filter.map(|filter| ("WEIR_LOG", filter)));
        for setting in settings {
            command.arg("-o").arg(setting);
        }
        command
    }
}

/// `weir serve` without options.
pub fn serve() -> Command {
    let mut command = without_variables();
    command.arg("serve");
    command
}

/// A `weir` command for the cluster at `bootstrap`, with the words of `line`.
pub fn command(bootstrap: &str, line: &str) -> Command {
    let mut command = without_variables();
    // The contexts of the person who runs the tests must have no effect.
    command.env("WEIR_BOOTSTRAP", bootstrap).env("WEIR_CONTEXTS_FILE", paths::cache_dir().join("no-contexts.toml"));
    command.args(line.split(' '));
    command
}

fn without_variables() -> Command {
    let mut command = Command::new(paths::weir_binary());
    // These variables configure the harness; the broker would take them for settings.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("WEIR_")) {
        command.env_remove(name);
    }
    command
}

/// A running `weir`.
#[derive(Debug)]
pub struct Weir {
    options: WeirOptions,
    process: Process,
    ready_after: Duration,
}

impl Weir {
    /// Starts it and waits for its first answer.
    pub fn start(options: WeirOptions) -> io::Result<Weir> {
        Weir::spawn(options)?.until_answers()
    }

    /// Starts it and waits for `/health/ready`, for a client that does not retry. Until the logs are loaded, even a new
    /// partition can answer NOT_LEADER_OR_FOLLOWER.
    pub fn start_ready(options: WeirOptions) -> io::Result<Weir> {
        let weir = Weir::start(options)?;
        try_until(PATIENCE, || matching(weir.http().get("/health/ready")?, |answer| answer.status == 200))?;
        Ok(weir)
    }

    /// Starts it under a tool that runs the rest of its command line, such as valgrind, and waits for its first answer.
    pub fn start_under(mut tool: Command, options: WeirOptions) -> io::Result<Weir> {
        let command = options.command();
        tool.arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => tool.env(name, value),
                None => tool.env_remove(name),
            };
        }
        Weir::spawn_command(tool, options)?.until_answers()
    }

    /// Starts it without waiting for an answer.
    pub fn spawn(options: WeirOptions) -> io::Result<Weir> {
        Weir::spawn_command(options.command(), options)
    }

    fn spawn_command(mut command: Command, options: WeirOptions) -> io::Result<Weir> {
        std::fs::create_dir_all(&options.dir)?;
        let process = Process::start(&mut command, &options.dir.join("weir.log"))?;
        Ok(Weir { options, process, ready_after: Duration::ZERO })
    }

    fn until_answers(mut self) -> io::Result<Weir> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, self.options.port));
        self.ready_after = readiness::wait_until_answers(address, &mut self.process, PATIENCE)?;
        Ok(self)
    }

    /// `host:port` of the plaintext listener.
    pub fn bootstrap(&self) -> String {
        format!("127.0.0.1:{}", self.options.port)
    }

    /// `host:port` of the TLS listener, where there is one.
    pub fn ssl_bootstrap(&self) -> Option<String> {
        self.options.ssl.as_ref().map(|(port, _)| format!("127.0.0.1:{port}"))
    }

    /// A client of its web listener.
    pub fn web(&self) -> Web {
        Web::at((Ipv4Addr::LOCALHOST, self.options.web_port))
    }

    /// The sum of a metric over its labels, as `/metrics` has it.
    pub fn metric(&self, name: &str) -> io::Result<f64> {
        let text = self.http().get("/metrics")?.text;
        let of_name = |line: &&str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with([' ', '{']));
        let values = text.lines().filter(of_name).filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
        values.reduce(|sum, value| sum + value).ok_or_else(|| io::Error::other(format!("no metric is called {name}")))
    }

    /// A client of `http.listener`.
    fn http(&self) -> Web {
        Web::at((Ipv4Addr::LOCALHOST, self.options.http_port))
    }

    /// Options that the broker was started with; starting again with them opens the same data on the same ports.
    pub fn options(&self) -> &WeirOptions {
        &self.options
    }

    /// Time from the start of the process to its first answer.
    pub fn ready_after(&self) -> Duration {
        self.ready_after
    }

    /// The process itself.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Stops it as an operator does, and returns its options.
    pub fn stop(mut self) -> io::Result<WeirOptions> {
        self.process.stop(PATIENCE)?;
        Ok(self.options.clone())
    }

    /// Kills it as `kill -9` does, and returns its options.
    pub fn kill(mut self) -> io::Result<WeirOptions> {
        self.process.kill()?;
        Ok(self.options.clone())
    }
}
