//! The process of one client. It turns values into records and back, and the suite carries the records to the topics.
//!
//! A driver answers each line of its input with one line. It makes a new client for each, so no cache hides the registry.
//!
//! ```text
//! {url, shape, value, inHeader}  ──►  {ok: record}    registers the shape and its reference, and serializes
//! {url, shape, record}           ──►  {ok: value}     fetches the record's schema, and deserializes
//! either                         ──►  {error, status} the status is that of HTTP, if there was an answer
//! ```
//!
//! A record is `{payload, header}`, both in base64. The header is the value of `__value_schema_id`, or null.

use std::env;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command};

use serde_json::Value;

use weir_tests::paths::{cache_dir, tests_dir};
use weir_wait::PATIENCE;

/// Some clients bring cloud SDKs for field encryption. No driver uses them, and these keep them from looking for an account.
const NO_CLOUD: [(&str, &str); 6] = [
    ("AWS_ACCESS_KEY_ID", "dummy"),
    ("AWS_SECRET_ACCESS_KEY", "dummy"),
    ("AWS_REGION", "us-east-1"),
    ("AWS_ENDPOINT_URL", "http://127.0.0.1:0"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
    ("METADATA_SERVER_DETECTION", "none"),
];

/// A running driver. Dropping it ends the process.
pub(super) struct Driver {
    pub(super) name: &'static str,
    child: Child,
    /// Its input and output. Unlike a pipe, a socket has a timeout.
    socket: BufReader<UnixStream>,
}

impl Driver {
    /// Starts every driver, with its log in `dir`.
    pub(super) fn start_all(dir: &Path) -> io::Result<Vec<Driver>> {
        let script = |interpreter, file| {
            let mut command = Command::new(interpreter);
            command.arg(tests_dir().join("schemas").join(file));
            command
        };
        let commands = [
            ("confluent-python", script("python3", "python/confluent.py")),
            ("confluent-go", Command::new(cache_dir().join("schemas-go/confluent"))),
            ("confluent-javascript", script("node", "node/confluent.js")),
            ("kafkajs", script("node", "node/kafkajs.js")),
            ("franz-go", Command::new(cache_dir().join("schemas-go/franz"))),
        ];
        commands.into_iter().map(|(name, command)| Driver::start(name, command, dir)).collect()
    }

    fn start(name: &'static str, mut command: Command, dir: &Path) -> io::Result<Driver> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(PATIENCE))?;
        for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().to_lowercase().ends_with("_proxy")) {
            command.env_remove(name);
        }
        let child = command
            .envs(NO_CLOUD)
            .env("PYTHONPATH", cache_dir().join("schemas-python"))
            .env("NODE_PATH", cache_dir().join("schemas-node/node_modules"))
            .stdin(OwnedFd::from(theirs.try_clone()?))
            .stdout(OwnedFd::from(theirs))
            .stderr(File::create(dir.join(format!("{name}.log")))?)
            .spawn()
            .map_err(|error| io::Error::other(format!("{name}: {error}; `tests/run schemas` installs it")))?;
        Ok(Driver { name, child, socket: BufReader::new(ours) })
    }

    /// Whether the client lacks ids in headers, indexes of Protobuf messages, and Protobuf's well-known types.
    pub(super) fn is_basic(&self) -> bool {
        self.name == "kafkajs"
    }

    /// Sends a request, and returns the answer.
    pub(super) fn ask(&mut self, request: &Value) -> io::Result<Value> {
        self.socket.get_mut().write_all(format!("{request}\n").as_bytes())?;
        let mut line = String::new();
        self.socket.read_line(&mut line)?;
        serde_json::from_str(&line).map_err(|_| io::Error::other(format!("it answers {line:?}: see {}.log", self.name)))
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}
