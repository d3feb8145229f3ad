//! SeaweedFS as the S3 server, on free ports of loopback and without telemetry. `tests/run` installs it.

use std::fs;
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use weir_wait::{PATIENCE, try_until};

use super::message::Head;
use crate::process::Process;
use crate::{paths, ports};

/// The one bucket of the server.
const BUCKET: &str = "weir";
const ACCESS_KEY_ID: &str = "test";
/// The secret that belongs to the access key.
pub const SECRET_ACCESS_KEY: &str = "secret-of-the-tests";
/// The flags that name a port. Without them the server would take its default ports.
const PORT_FLAGS: [&str; 8] = [
    "s3.port",
    "filer.port",
    "master.port",
    "volume.port",
    "s3.port.grpc",
    "filer.port.grpc",
    "master.port.grpc",
    "volume.port.grpc",
];
const FLAGS: [&str; 12] = [
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.telemetry=false",
    "-master.peers=none",
    "-master.volumeSizeLimitMB=2048",
    "-volume.max=200",
    "-volume.minFreeSpace=100MiB",
    "-filer",
    "-s3",
    "-s3.port.iceberg=0",
    "-s3.config=s3.json",
    "-dir=data",
];

/// A running server. It is killed when it is dropped.
#[derive(Debug)]
pub struct SeaweedFs {
    process: Process,
    ports: [u16; PORT_FLAGS.len()],
}

impl SeaweedFs {
    /// Whether `tests/run` has installed it.
    pub fn is_installed() -> bool {
        binary().exists()
    }

    /// Starts the server below `dir`, and waits until its bucket takes objects.
    pub fn start(dir: &Path) -> io::Result<SeaweedFs> {
        if !Self::is_installed() {
            return Err(io::Error::other("SeaweedFS is not installed: `tests/run bucket` installs it"));
        }
        fs::create_dir_all(dir.join("data"))?;
        // The harness and the benchmark's loop sign no requests. Brokers cannot write without the key.
        let credentials = json!([{ "accessKey": ACCESS_KEY_ID, "secretKey": SECRET_ACCESS_KEY }]);
        let identities = json!({ "identities": [
            { "name": "brokers", "credentials": credentials, "actions": ["Read", "Write", "List"] },
            { "name": "anonymous", "actions": ["Read", format!("Write:{BUCKET}/ready/*")] },
        ] });
        fs::write(dir.join("s3.json"), identities.to_string())?;
        let ports = ports::free_ports()?;
        let mut command = Command::new(binary());
        command.current_dir(dir).env_clear().arg("server").args(FLAGS);
        command.args(PORT_FLAGS.iter().zip(ports).map(|(flag, port)| format!("-{flag}={port}")));
        let mut server = SeaweedFs { process: Process::start(&mut command, &dir.join("weed.log"))?, ports };
        server.wait_until_ready()?;
        Ok(server)
    }

    /// The address of its S3 listener.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.ports[0]))
    }

    fn wait_until_ready(&mut self) -> io::Result<()> {
        let filer = SocketAddr::from((Ipv4Addr::LOCALHOST, self.ports[1]));
        let mut has_bucket = false;
        let ready = try_until(PATIENCE, || {
            has_bucket = has_bucket || send(filer, &format!("POST /buckets/{BUCKET}/"), "").is_ok();
            match send(self.address(), &format!("PUT /{BUCKET}/ready/probe"), "ready") {
                Err(error) if self.process.ended()?.is_none() => Err(error),
                outcome => Ok(outcome),
            }
        });
        ready.flatten().map_err(|error| io::Error::other(format!("SeaweedFS: {error}\n{}", self.process.log_tail(20))))
    }
}

impl Drop for SeaweedFs {
    fn drop(&mut self) {
        // An orderly stop takes ten seconds. A killed server leaves its sockets behind, which are named after its ports.
        let _ = self.process.kill();
        for entry in fs::read_dir("/tmp").into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with("seaweedfs-") && self.ports.iter().any(|port| name.ends_with(&format!("-{port}.sock")))
            {
                let _ = fs::remove_file(entry.path());
            }
        }
    }
}

/// The settings of a broker that keeps its objects below `prefix`, and reaches the server or a proxy at `endpoint`.
pub fn s3_settings(endpoint: SocketAddr, prefix: &str) -> Vec<String> {
    vec![
        format!("bucket.url=s3://{BUCKET}/{prefix}"),
        format!("bucket.endpoint=http://{endpoint}"),
        "bucket.region=us-east-1".to_owned(),
        "bucket.credentials=keys".to_owned(),
        format!("bucket.access.key.id={ACCESS_KEY_ID}"),
        format!("bucket.secret.access.key={SECRET_ACCESS_KEY}"),
    ]
}

fn binary() -> PathBuf {
    paths::cache_dir().join("seaweedfs/bin/weed")
}

/// Sends one request, and fails unless it is carried out.
fn send(address: SocketAddr, request: &str, body: &str) -> io::Result<()> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    write!(stream, "{request} HTTP/1.1\r\nhost: {address}\r\ncontent-length: {}\r\n\r\n{body}", body.len())?;
    let head = Head::read(&mut io::BufReader::new(stream))?;
    if head.word(1).starts_with('2') { Ok(()) } else { Err(io::Error::other(format!("{request}: {}", head.word(1)))) }
}
