//! Three deliveries of the plain topic, and a mirror and a copy of a keyed topic, last as long as the cluster. Operations add
//! others.
//!
//! - `reading`: the records that have reached a target; `rules`: their order, their number and their content.
//!
//! No object of an encrypted cluster's bucket may show a value of a load. A key or a header tells the records apart instead.

pub(crate) mod reading;
pub(crate) mod rules;

use std::path::{Path, PathBuf};
use std::{fs, io};

use weir_tests::bucket::Tiering;
use weir_tests::ledger::Place;
use weir_tests::services::http::Server;
use weir_tests::web::Web;

use self::reading::Endpoint;
use crate::crossings::loads::{CHANGES, PLAIN, RELAYED};

/// The deliveries of [`CHANGES`].
pub(crate) const MIRROR: &str = "current";
pub(crate) const RELAY: &str = "relay";

/// The place of a record, and its sequence.
pub(crate) type Record = (Place, u64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Table,
    Files,
    Http,
}

impl Target {
    pub(crate) const ALL: [Target; 3] = [Target::Table, Target::Files, Target::Http];

    /// The name of the delivery that lasts.
    pub(crate) fn lasting(self) -> &'static str {
        match self {
            Target::Table => "lake",
            Target::Files => "archive",
            Target::Http => "hook",
        }
    }
}

/// The endpoint and the folder that all deliveries share.
pub(crate) struct Destinations {
    endpoint: Server<Endpoint>,
    /// Has `tables/` and `files/`.
    root: PathBuf,
    is_bucket: bool,
}

impl Destinations {
    pub(crate) fn new(dir: &Path, tiering: Option<&Tiering>) -> io::Result<Destinations> {
        let root = tiering.map_or_else(|| dir.join("delivered"), |tiering| tiering.bucket().to_owned());
        fs::create_dir_all(&root)?;
        Ok(Destinations { endpoint: Server::on_loopback(Endpoint, None)?, root, is_bucket: tiering.is_some() })
    }

    /// The setting that the nodes of a cluster without a bucket need.
    pub(crate) fn setting(&self) -> Option<String> {
        (!self.is_bucket).then(|| format!("delivery.directories={}", self.root.display()))
    }

    /// The command that creates a delivery.
    pub(crate) fn create(&self, target: Target, name: &str) -> String {
        let options = match target {
            Target::Table => self.table_options(name),
            Target::Files => format!("--files --interval 1s{}", self.to("files", name)),
            Target::Http => format!("--http {}/{name} --event json --window 200ms", self.endpoint.address()),
        };
        format!("delivery create {name} --topic {} --from beginning --omit value --wait 0s {options}", PLAIN.name)
    }

    /// The commands that create [`MIRROR`] and [`RELAY`].
    pub(crate) fn create_keyed(&self) -> [String; 2] {
        let mirror = format!("{MIRROR} {} --upsert --hash value", self.table_options(MIRROR));
        let relay = format!("{RELAY} --to-topic {}", RELAYED.name);
        [mirror, relay].map(|options| format!("delivery create {options} --topic {} --wait 0s", CHANGES.name))
    }

    /// The options of a delivery to the table in [`Self::table_folder`].
    pub(crate) fn table_options(&self, name: &str) -> String {
        format!("--table --interval 1s{}", self.to("tables", name))
    }

    pub(crate) fn table_folder(&self, name: &str) -> PathBuf {
        self.root.join("tables").join(name)
    }

    fn to(&self, kind: &str, name: &str) -> String {
        if self.is_bucket { String::new() } else { format!(" --to {}/{kind}/{name}", self.root.display()) }
    }

    /// The records of the verified load that a delivery has brought; for an endpoint, in the order of their arrival.
    pub(crate) fn read(&self, target: Target, name: &str, catalog: &Web) -> io::Result<Vec<Record>> {
        let records = match target {
            Target::Table => reading::table(catalog, name),
            Target::Files => reading::files(&self.root.join("files").join(name)),
            Target::Http => reading::calls(&self.endpoint, name),
        };
        records.and_then(reading::of_verified_load).map_err(|error| io::Error::other(format!("{name}: {error}")))
    }
}
