//! The broker under load: Weir or Apache Kafka, started and measured in the same way.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use weir_tests::apache_kafka::{ApacheKafka, ApacheKafkaOptions};
use weir_tests::certificates::Certificates;
use weir_tests::web::Web;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{self, NewTopic, Wire};
use weir_tests::{ports, usage};

use crate::load::{Load, Work};
use crate::report::Measured;

/// The flags of Apache Kafka's own start script.
pub(crate) const KAFKA_JVM_FLAGS: [&str; 6] =
    ["-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"];
/// Turns off the flush before a lone node's acknowledgements.
pub(crate) const WITHOUT_FLUSH: &str = "log.flush.unreplicated.enable=false";
/// How long the first metadata answer may take.
const START_PATIENCE: Duration = Duration::from_secs(120);

/// A running broker and its directory, which [`Self::discard`] removes.
#[derive(Debug)]
pub(crate) struct Subject {
    running: Running,
    dir: PathBuf,
    started_in: Duration,
}

#[derive(Debug)]
enum Running {
    Weir(Weir),
    ApacheKafka(ApacheKafka),
}

/// A stopped broker that can be started again on its data.
#[derive(Debug)]
pub(crate) struct Stopped {
    options: StoppedOptions,
    dir: PathBuf,
}

#[derive(Debug)]
enum StoppedOptions {
    Weir(WeirOptions),
    ApacheKafka(ApacheKafkaOptions),
}

impl Subject {
    /// Starts a broker with a new directory below `work_dir`, on free ports and with these settings.
    pub(crate) fn start(measured: Measured, work_dir: &Path, settings: &[&str]) -> io::Result<Subject> {
        let dir = new_dir(work_dir)?;
        let owned = settings.iter().map(|setting| (*setting).to_owned());
        let options = match measured {
            Measured::Weir => {
                let mut options = weir_options(&dir)?;
                options.settings.extend(owned);
                StoppedOptions::Weir(options)
            }
            Measured::ApacheKafka => {
                let mut options = ApacheKafkaOptions::new(&dir)?.with_jvm_flags(&KAFKA_JVM_FLAGS);
                options.settings.extend(owned);
                StoppedOptions::ApacheKafka(options)
            }
            Measured::Loop => return Err(io::Error::other("a loop is no broker")),
        };
        Stopped { options, dir }.start()
    }

    /// Starts a broker with a TLS listener beside the plaintext one; also returns that listener's port and the
    /// certificate that its clients trust.
    pub(crate) fn start_with_tls(
        measured: Measured,
        work_dir: &Path,
        settings: &[String],
    ) -> io::Result<(Subject, u16, PathBuf)> {
        let dir = new_dir(work_dir)?;
        let certificates = Certificates::make(&dir.join("certificates"))?;
        let authority = certificates.authority().to_path_buf();
        let (options, port) = match measured {
            Measured::Weir => {
                let mut options = weir_options(&dir)?.with_ssl(certificates)?;
                options.settings.extend_from_slice(settings);
                let port = options.ssl.as_ref().map_or(0, |(port, _)| *port);
                (StoppedOptions::Weir(options), port)
            }
            Measured::ApacheKafka => {
                let options = ApacheKafkaOptions::new(&dir)?.with_jvm_flags(&KAFKA_JVM_FLAGS);
                let [port] = ports::free_ports()?;
                let mut options = options.with_ssl(port, &certificates);
                options.settings.extend_from_slice(settings);
                (StoppedOptions::ApacheKafka(options), port)
            }
            Measured::Loop => return Err(io::Error::other("a loop is no broker")),
        };
        Ok((Stopped { options, dir }.start()?, port, authority))
    }

    /// Starts Weir with its default settings, with which it flushes before it acknowledges.
    pub(crate) fn start_flushing(work_dir: &Path) -> io::Result<Subject> {
        let dir = new_dir(work_dir)?;
        Stopped { options: StoppedOptions::Weir(WeirOptions::new(&dir)?), dir }.start()
    }

    /// Starts Weir with another listener beside the plaintext one.
    pub(crate) fn start_with_listener(work_dir: &Path, listener: &str, settings: &[&str]) -> io::Result<Subject> {
        let dir = new_dir(work_dir)?;
        let mut options = weir_options(&dir)?;
        options.settings.push(format!("listeners=PLAINTEXT://127.0.0.1:{},{listener}", options.port));
        options.settings.extend(settings.iter().map(|setting| (*setting).to_owned()));
        Stopped { options: StoppedOptions::Weir(options), dir }.start()
    }

    /// Time from the start of the process to the first metadata answer.
    pub(crate) fn started_in(&self) -> Duration {
        self.started_in
    }

    pub(crate) fn bootstrap(&self) -> String {
        match &self.running {
            Running::Weir(weir) => weir.bootstrap(),
            Running::ApacheKafka(kafka) => kafka.bootstrap(),
        }
    }

    pub(crate) fn pid(&mut self) -> u32 {
        match &mut self.running {
            Running::Weir(weir) => weir.process().pid(),
            Running::ApacheKafka(kafka) => kafka.process().pid(),
        }
    }

    pub(crate) fn wire(&self) -> io::Result<Wire> {
        Wire::connect(&self.bootstrap())
    }

    /// A client of Weir's web listener.
    pub(crate) fn web(&self) -> io::Result<Web> {
        match &self.running {
            Running::Weir(weir) => Ok(weir.web()),
            Running::ApacheKafka(_) => Err(io::Error::other("Apache Kafka has no web listener")),
        }
    }

    /// The data directory (`log.dirs`).
    pub(crate) fn data_dir(&self) -> PathBuf {
        match &self.running {
            Running::Weir(weir) => weir.options().data_dir(),
            Running::ApacheKafka(kafka) => kafka.options().data_dir(),
        }
    }

    /// The sum of a metric of Weir over its labels.
    pub(crate) fn metric(&self, name: &str) -> io::Result<f64> {
        match &self.running {
            Running::Weir(weir) => weir.metric(name),
            Running::ApacheKafka(_) => Err(io::Error::other("Apache Kafka has no such metrics")),
        }
    }

    pub(crate) fn resident_bytes(&mut self) -> io::Result<f64> {
        usage::resident_bytes(self.pid())
    }

    pub(crate) fn cpu_seconds(&mut self) -> io::Result<f64> {
        usage::cpu_seconds(self.pid())
    }

    /// Creates one topic.
    pub(crate) fn create_topic(&self, name: &str, partitions: u32, configs: &[(&str, &str)]) -> io::Result<()> {
        let mut wire = self.wire()?;
        wire.create_topics(&[NewTopic { name: name.to_owned(), partitions, configs }])?;
        wire.wait_for_leaders(name, partitions)
    }

    /// A load that does this work on this broker.
    pub(crate) fn load(&mut self, work: Work) -> Load {
        Load::new(self.bootstrap(), vec![self.pid()], work)
    }

    /// Stops it as an operator does, and returns how long that took.
    pub(crate) fn stop(self) -> io::Result<(Duration, Stopped)> {
        let asked = Instant::now();
        let options = match self.running {
            Running::Weir(weir) => StoppedOptions::Weir(weir.stop()?),
            Running::ApacheKafka(kafka) => StoppedOptions::ApacheKafka(kafka.stop()?),
        };
        Ok((asked.elapsed(), Stopped { options, dir: self.dir }))
    }

    /// Ends Weir as `kill -9` does.
    pub(crate) fn kill(self) -> io::Result<Stopped> {
        match self.running {
            Running::Weir(weir) => Ok(Stopped { options: StoppedOptions::Weir(weir.kill()?), dir: self.dir }),
            Running::ApacheKafka(_) => Err(io::Error::other("only Weir is killed here")),
        }
    }

    /// Stops it and removes its data.
    pub(crate) fn discard(self) -> io::Result<()> {
        self.stop()?.1.discard()
    }
}

impl Stopped {
    /// Starts it (again) on its directory.
    pub(crate) fn start(self) -> io::Result<Subject> {
        let started = Instant::now();
        let running = match self.options {
            StoppedOptions::Weir(options) => Running::Weir(Weir::start(options)?),
            StoppedOptions::ApacheKafka(options) => Running::ApacheKafka(ApacheKafka::start(options)?),
        };
        let mut subject = Subject { running, dir: self.dir, started_in: Duration::ZERO };
        wire::wait_for_metadata(&subject.bootstrap(), START_PATIENCE)?;
        subject.started_in = started.elapsed();
        Ok(subject)
    }

    /// Removes its data.
    pub(crate) fn discard(self) -> io::Result<()> {
        fs::remove_dir_all(&self.dir)
    }
}

/// A lone node that acknowledges from the page cache, as Apache Kafka does.
fn weir_options(dir: &Path) -> io::Result<WeirOptions> {
    Ok(WeirOptions::new(dir)?.with_setting(WITHOUT_FLUSH))
}

/// A directory that no other subject has.
fn new_dir(work_dir: &Path) -> io::Result<PathBuf> {
    let dir = tempfile::Builder::new().prefix("broker-").tempdir_in(work_dir)?;
    Ok(dir.keep())
}
