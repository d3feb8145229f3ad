//! Nodes of Weir, started with the configuration files that the pages show. Only what names a machine is replaced: hosts,
//! ports, directories and keys.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use weir_tests::certificates::Certificates;
use weir_tests::process::Process;
use weir_tests::{readiness, weir};
use weir_wait::PATIENCE;

use super::AnyError;
use super::pages::configuration_file;

/// The nodes of a session, by their `node.id`. Node N listens on 127.0.0.N.
pub(crate) struct Nodes {
    home: PathBuf,
    /// Ports in place of 9092 and 9093, the same for every node.
    ports: [u16; 2],
    running: BTreeMap<u8, Process>,
}

impl Nodes {
    /// No node yet; their directories will lie in `home`.
    pub(crate) fn new(home: &Path, ports: [u16; 2]) -> Nodes {
        Nodes { home: home.to_path_buf(), ports, running: BTreeMap::new() }
    }

    /// Starts a broker with plaintext and TLS, as the page about TLS has it.
    pub(crate) fn start_one(&mut self, certificates: &Certificates, settings: &[&str]) -> Result<(), AnyError> {
        let file = configuration_file("docs/guides/secure.md", 0)?;
        let keystore = certificates.keystore().display().to_string();
        self.configure(1, &file.replace("/etc/weir/key-and-chain.pem", &keystore), settings)?;
        self.act("start 1")
    }

    /// Writes the files of three nodes, and of a broker that is added to them.
    pub(crate) fn configure_four(&self) -> io::Result<()> {
        let first = configuration_file("docs/guides/install-cluster.md", 0)?;
        for (node, host, zone) in [(1, "one", "zone-a"), (2, "two", "zone-b"), (3, "three", "zone-c")] {
            let file = first.replace("node.id=1", &format!("node.id={node}"));
            let file = file.replace("PLAINTEXT://one:", &format!("PLAINTEXT://{host}:")).replace("zone-a", zone);
            self.configure(node, &file, &[])?;
        }
        self.configure(4, &configuration_file("docs/guides/scaling.md", 0)?, &[])
    }

    /// Writes the files of three nodes, each of which is a cluster of its own.
    pub(crate) fn configure_apart(&self, settings: &[&str]) -> io::Result<()> {
        (1..=3).try_for_each(|node| self.configure(node, "listeners=PLAINTEXT://:9092", settings))
    }

    /// Carries out a line of a transcript, such as `start 1 2 3`, `stop 4` or `kill 2`.
    pub(crate) fn act(&mut self, line: &str) -> Result<(), AnyError> {
        let mut words = line.split(' ');
        let verb = words.next().unwrap_or_default();
        let nodes = words.map(str::parse).collect::<Result<Vec<u8>, _>>()?;
        if verb == "start" {
            return Ok(self.start(&nodes)?);
        }
        for node in nodes {
            let mut process = self.running.remove(&node).ok_or_else(|| format!("{line}: node {node} does not run"))?;
            match verb {
                "stop" => process.stop(PATIENCE)?,
                "kill" => process.kill()?,
                _ => return Err(format!("no node can {verb}").into()),
            };
        }
        Ok(())
    }

    /// Starts nodes together, because the first ones wait for others, and waits until all of them answer.
    fn start(&mut self, nodes: &[u8]) -> io::Result<()> {
        for node in nodes {
            let dir = self.dir(*node);
            let mut command = weir::serve();
            command.arg("--config").arg(dir.join("server.properties"));
            self.running.insert(*node, Process::start(&mut command, &dir.join("weir.log"))?);
        }
        for (node, process) in self.running.iter_mut().filter(|(node, _)| nodes.contains(node)) {
            let address = SocketAddr::from(([127, 0, 0, *node], self.ports[0]));
            readiness::wait_until_answers(address, process, PATIENCE)?;
        }
        Ok(())
    }

    /// Writes the configuration file of a node: that of a page, for this machine, and more settings.
    fn configure(&self, node: u8, file: &str, settings: &[&str]) -> io::Result<()> {
        let [first_port, second_port] = self.ports;
        let replacements = [
            ("://:", format!("://127.0.0.{node}:")),
            ("one:", "127.0.0.1:".to_owned()),
            ("two:", "127.0.0.2:".to_owned()),
            ("three:", "127.0.0.3:".to_owned()),
            ("four:", "127.0.0.4:".to_owned()),
            ("0.0.0.0:", "127.0.0.1:".to_owned()),
            ("broker.example.org:", "127.0.0.1:".to_owned()),
            (":9092", format!(":{first_port}")),
            (":9093", format!(":{second_port}")),
        ];
        let file = replacements.into_iter().fold(file.to_owned(), |file, (from, to)| file.replace(from, &to));
        let dir = self.dir(node);
        fs::create_dir_all(&dir)?;
        // Later lines win.
        let log_dirs = format!("log.dirs={0}/disk-1,{0}/disk-2", dir.display());
        let lines = [&[file.as_str(), "http.listener=", "web.listener=", &log_dirs][..], settings].concat();
        fs::write(dir.join("server.properties"), lines.join("\n") + "\n")
    }

    fn dir(&self, node: u8) -> PathBuf {
        self.home.join(format!("node-{node}"))
    }
}
