//! A distributed worker of Kafka Connect, and the requests to its REST interface.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use weir_tests::apache_kafka::java;
use weir_tests::load::AnyError;
use weir_tests::{paths, ports};
use weir_wait::try_until;

use super::application::Application;

/// Classes of the connectors that read and write the lines of a file.
pub(crate) const FILE_SOURCE: &str = "org.apache.kafka.connect.file.FileStreamSourceConnector";
pub(crate) const FILE_SINK: &str = "org.apache.kafka.connect.file.FileStreamSinkConnector";
const JVM_FLAGS: [&str; 4] = ["-Xmx384m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
/// The worker's settings besides its addresses.
const SETTINGS: &str = "group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=4
status.storage.topic=connect-status
status.storage.partitions=4
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
plugin.discovery=service_load
offset.flush.interval.ms=1000
session.timeout.ms=6000
heartbeat.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
";
/// How long the worker may take to answer, and to be at work again after a restart.
const ANSWER_PATIENCE: Duration = Duration::from_secs(20);
const PATIENCE: Duration = Duration::from_secs(180);

/// One worker. All workers of a cluster are in the same group.
pub(crate) struct Worker {
    pub(crate) application: Application,
    port: u16,
}

impl Worker {
    /// Starts a worker with its files in `dir`, and with more lines for its configuration.
    pub(crate) fn start(bootstrap: &str, dir: &Path, settings: &str) -> io::Result<Worker> {
        fs::create_dir_all(dir)?;
        let [port] = ports::free_ports()?;
        let config = dir.join("worker.properties");
        let addresses = format!("bootstrap.servers={bootstrap}\nlisteners=http://127.0.0.1:{port}\n");
        let plugins = format!("plugin.path={}\n", paths::cache_dir().join("file-connectors").display());
        fs::write(&config, addresses + &plugins + SETTINGS + settings)?;
        let mut command = java(&JVM_FLAGS.map(str::to_owned));
        command.arg("org.apache.kafka.connect.cli.ConnectDistributed").arg(config);
        Ok(Worker { application: Application::start(command, dir.join("connect.log"))?, port })
    }

    /// Waits until the worker knows exactly these connectors, all of them at work.
    pub(crate) fn wait_until_at_work(&self, names: &[&str]) -> Result<(), AnyError> {
        let expected: BTreeSet<(String, bool)> = names.iter().map(|name| ((*name).to_owned(), true)).collect();
        self.until(|| {
            let (_, answer) = self.call("GET", "/connectors?expand=status", &Value::Null)?;
            let connectors = serde_json::from_str::<serde_json::Map<String, Value>>(&answer)?;
            let is_running = |part: &Value| part["state"] == "RUNNING";
            let found = connectors.into_iter().map(|(name, connector)| {
                let status = &connector["status"];
                let tasks = status["tasks"].as_array().filter(|tasks| !tasks.is_empty());
                let runs = is_running(&status["connector"]) && tasks.is_some_and(|tasks| tasks.iter().all(is_running));
                (name, runs)
            });
            if found.collect::<BTreeSet<(String, bool)>>() == expected {
                Ok(())
            } else {
                Err(io::Error::other(format!("not {expected:?}: {answer}")))
            }
        })
    }

    /// Whether the first task of a connector runs at this worker.
    pub(crate) fn runs_task_of(&self, name: &str) -> io::Result<bool> {
        let (_, answer) = self.call("GET", &format!("/connectors/{name}/tasks/0/status"), &Value::Null)?;
        let status: Value = serde_json::from_str(&answer)?;
        Ok(status["state"] == "RUNNING" && status["worker_id"] == format!("127.0.0.1:{}", self.port))
    }

    /// Creates a connector.
    pub(crate) fn put(&self, name: &str, config: &Value) -> Result<(), AnyError> {
        self.change("PUT", &format!("/connectors/{name}/config"), config)
    }

    /// Deletes a connector.
    pub(crate) fn delete(&self, name: &str) -> Result<(), AnyError> {
        self.change("DELETE", &format!("/connectors/{name}"), &Value::Null)
    }

    /// Repeats a change until the worker has made it: it refuses changes while it starts and while it rebalances.
    fn change(&self, method: &str, path: &str, body: &Value) -> Result<(), AnyError> {
        self.until(|| match self.call(method, path, body)? {
            (200..=299, _) => Ok(()),
            // An earlier request has deleted it, and its answer was lost.
            (404, _) if method == "DELETE" => Ok(()),
            (status, answer) => Err(io::Error::other(format!("{method} {path} was refused with {status}: {answer}"))),
        })
    }

    /// Repeats a step until it succeeds.
    pub(crate) fn until(&self, step: impl FnMut() -> io::Result<()>) -> Result<(), AnyError> {
        try_until(PATIENCE, step)
            .map_err(|error| format!("Kafka Connect: {error}\n{}", self.application.log_tail()).into())
    }

    /// One request to the worker: the status and the body of its answer.
    fn call(&self, method: &str, path: &str, body: &Value) -> io::Result<(u16, String)> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))?;
        stream.set_read_timeout(Some(ANSWER_PATIENCE))?;
        // Version 1.0 has no chunks: the body ends with the connection.
        write!(
            stream,
            "{method} {path} HTTP/1.0\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
        let status = status.ok_or_else(|| io::Error::other(format!("not an HTTP answer: {answer}")))?;
        Ok((status, answer.split_once("\r\n\r\n").map_or("", |(_, body)| body).to_owned()))
    }
}
