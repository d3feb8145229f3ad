//! A Docker engine for the suite alone: started below a directory, used through its client, ended by its process id.

use std::env;
use std::ffi::OsStr;
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use weir_tests::paths;
use weir_tests::process::Process;
use weir_wait::{PATIENCE, try_until};

/// Seconds that a client may take, such as one whose container starts although it should refuse to.
const CLIENT_SECONDS: &str = "60";
/// Seconds that a program may take which starts and stops a container by itself.
const PROGRAM_SECONDS: &str = "240";
const PROJECT: &str = "weir-container-suite";
const IMAGE_VARIABLE: &str = "WEIR_IMAGE";
/// Directory of the certificates in the compose files that use TLS.
const SECRETS_VARIABLE: &str = "SECRETS";

/// A running engine.
pub(super) struct Engine {
    socket: PathBuf,
    image: String,
    secrets: PathBuf,
    process: Process,
}

impl Engine {
    /// Starts an engine. `Unsupported` where this machine has none, or this user may not start one.
    pub(super) fn start(dir: &Path) -> io::Result<Engine> {
        let unsupported = |why: &str| io::Error::new(io::ErrorKind::Unsupported, why);
        if !rustix::process::geteuid().is_root() {
            return Err(unsupported("only root can start a Docker engine"));
        }
        for program in ["dockerd", "docker"] {
            let found = env::var_os("PATH").is_some_and(|path| {
                env::split_paths(&path).chain([PathBuf::from("/usr/sbin")]).any(|dir| dir.join(program).is_file())
            });
            if !found {
                return Err(unsupported("there is no Docker engine: install docker.io"));
            }
        }
        compose_command()?;
        let socket = dir.join("docker.sock");
        let mut command = Command::new("dockerd");
        command.env("PATH", with_system_programs());
        command.arg("--data-root").arg(dir.join("data")).arg("--exec-root").arg(dir.join("exec"));
        command.arg("--pidfile").arg(dir.join("pid")).arg("-H").arg(format!("unix://{}", socket.display()));
        // Nothing leaves the network of the suite, so that no firewall rules are needed.
        command.args(["--iptables=false", "--ip-masq=false"]);
        let process = Process::start(&mut command, &dir.join("dockerd.log"))?;
        let mut engine = Engine { socket, image: String::new(), secrets: dir.join("secrets"), process };
        let started = try_until(PATIENCE, || match engine.docker(&["version"]) {
            Err(error) if engine.process.ended()?.is_none() => Err(error),
            outcome => Ok(outcome),
        });
        started.flatten().map_err(|error| io::Error::other(format!("{error}\n{}", engine.process.log_tail(20))))?;
        engine.image = super::IMAGE.to_owned();
        Ok(engine)
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.env("DOCKER_HOST", format!("unix://{}", self.socket.display()));
        // This builder needs nothing but the engine.
        command.env("DOCKER_BUILDKIT", "0").env(IMAGE_VARIABLE, &self.image).env(SECRETS_VARIABLE, &self.secrets);
        // For the compose file that mounts the engine's socket.
        let group = self.socket.metadata().map_or(0, |socket| socket.gid());
        command.env("DOCKER_SOCKET", &self.socket).env("DOCKER_GID", group.to_string());
        command
    }

    /// The path of the engine's socket.
    pub(super) fn socket(&self) -> &Path {
        &self.socket
    }

    /// A command that is ended if it takes too long.
    fn client(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = self.command("timeout");
        command.args(["--kill-after=10", CLIENT_SECONDS]).arg(program);
        command
    }

    /// The directory that compose files mount as their secrets.
    pub(super) fn secrets(&self) -> &Path {
        &self.secrets
    }

    /// Runs the engine's client, and returns its output.
    pub(super) fn docker(&self, arguments: &[&str]) -> io::Result<String> {
        output(self.client("docker").args(arguments), "")
    }

    /// Runs a line of the shell, which knows `argument` as `$0`, and returns its output.
    pub(super) fn shell(&self, line: &str, argument: &str) -> io::Result<String> {
        output(self.command("bash").args(["-o", "pipefail", "-c", line, argument]), "")
    }

    /// Runs a program that uses the engine, with the variables of `program`, and returns its output.
    pub(super) fn run_client(&self, program: &Command) -> io::Result<String> {
        let variables = program.get_envs().filter_map(|(name, value)| Some((name, value?)));
        let mut command = self.command("timeout");
        command.args(["--kill-after=10", PROGRAM_SECONDS]).arg(program.get_program()).args(program.get_args());
        output(command.envs(variables), "")
    }

    /// Builds the image as a user does, from the binary under test.
    pub(super) fn build_image(&self, tag: &str) -> io::Result<()> {
        let mut command = self.command("bash");
        command.arg(paths::repository().join("docker/build")).arg(tag).env("WEIR_BINARY", paths::weir_binary());
        output(&mut command, "").map(drop)
    }

    /// Runs the compose tool on the three zones of `docker/compose.yaml`.
    pub(super) fn compose(&self, arguments: &[&str]) -> io::Result<String> {
        self.compose_file(&paths::repository().join("docker/compose.yaml"), arguments)
    }

    /// Runs the compose tool on the services of `file`.
    pub(super) fn compose_file(&self, file: &Path, arguments: &[&str]) -> io::Result<String> {
        let (program, first) = compose_command()?;
        let mut command = self.command(program);
        command.args(first).args(["--project-name", PROJECT, "--file"]).arg(file).args(arguments);
        output(&mut command, "")
    }

    /// Runs `weir` in a container of its own on the first network of the compose file's services.
    pub(super) fn weir_beside(&self, arguments: &[&str], input: &str) -> io::Result<String> {
        let label = format!("label=com.docker.compose.project={PROJECT}");
        let networks = self.docker(&["network", "ls", "--filter", &label, "--format", "{{.Name}}"])?;
        let network = networks.lines().next().ok_or_else(|| io::Error::other("the services have no network"))?;
        let mut command = self.client("docker");
        command.args(["run", "--rm", "--interactive", "--network", network, &self.image]).args(arguments);
        output(&mut command, input)
    }

    /// Runs `weir` in a service's container, with `input` as its standard input.
    pub(super) fn weir_in(&self, service: &str, arguments: &[&str], input: &str) -> io::Result<String> {
        let container = self.compose(&["ps", "--quiet", service])?;
        let mut command = self.client("docker");
        command.args(["exec", "--interactive", container.trim(), "/usr/bin/weir"]).args(arguments);
        output(&mut command, input)
    }

    /// Runs `weir` on this machine.
    pub(super) fn weir_here(&self, arguments: &[&str], input: &str) -> io::Result<String> {
        output(self.client(paths::weir_binary()).args(arguments), input)
    }

    /// An error unless every partition of `topic` has all its replicas in sync.
    pub(super) fn whole(&self, service: &str, topic: &str) -> io::Result<()> {
        let described = self.weir_in(service, &["topic", "describe", topic, "--output", "json"], "")?;
        let described: serde_json::Value = serde_json::from_str(&described)?;
        let partitions = described[0]["partitions"].as_array().cloned().unwrap_or_default();
        let count = |partition: &serde_json::Value, key: &str| partition[key].as_array().map(Vec::len);
        let whole = partitions.iter().all(|partition| {
            count(partition, "replicas").is_some_and(|replicas| Some(replicas) == count(partition, "isr"))
        });
        if whole && !partitions.is_empty() { Ok(()) } else { Err(io::Error::other(described.to_string())) }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // An engine that does not end by itself is killed. Everything that it leaves behind is below the suite's
        // directory.
        let _ = self.process.stop(PATIENCE);
        // An engine leaves this mount once a container has used the host's network. It would keep the directory.
        let _ = output(Command::new("umount").arg(self.socket.with_file_name("exec/netns/default")), "");
    }
}

/// The compose tool that is installed: a plugin of the engine's client, or a program of its own.
fn compose_command() -> io::Result<(&'static str, &'static [&'static str])> {
    let candidates: [(&str, &[&str]); 2] = [("docker", &["compose"]), ("docker-compose", &[])];
    let works = |candidate: &(&'static str, &'static [&'static str])| {
        let mut command = Command::new(candidate.0);
        output(command.args(candidate.1).arg("version"), "").is_ok()
    };
    let none = || io::Error::new(io::ErrorKind::Unsupported, "there is no compose tool: install docker-compose");
    candidates.into_iter().find(works).ok_or_else(none)
}

fn with_system_programs() -> String {
    format!("{}:/usr/sbin:/sbin", env::var("PATH").unwrap_or_default())
}

/// Runs a command with `input` as its standard input; an error holds all its output.
fn output(command: &mut Command, input: &str) -> io::Result<String> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        // A command may end without reading its input; its status is checked below.
        let _ = stdin.write_all(input.as_bytes());
    }
    let output = child.wait_with_output()?;
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(said);
    }
    let complaint = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!("{command:?}: {}: {said}{complaint}", output.status)))
}
