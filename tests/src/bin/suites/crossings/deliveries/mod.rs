//! Deliveries of the plain topic. One of each target lasts as long as the cluster, and operations add others.
//!
//! - `reading`: the records that have reached a target; `rules`: their order and their number.
//!
//! They leave the values out, since no object of an encrypted cluster's bucket may show one. The key has the sequence too.

mod reading;
pub(crate) mod rules;

use std::path::{Path, PathBuf};
use std::{fs, io};

use weir_tests::bucket::Tiering;
use weir_tests::ledger::Place;
use weir_tests::services::http::Server;
use weir_tests::web::Web;

use self::reading::Endpoint;
use crate::crossings::loads::PLAIN;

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
        let to =
            |kind| if self.is_bucket { String::new() } else { format!(" --to {}/{kind}/{name}", self.root.display()) };
        let options = match target {
            Target::Table => format!("--table --interval 1s{}", to("tables")),
            Target::Files => format!("--files --interval 1s{}", to("files")),
            Target::Http => format!("--http {}/{name} --event json --window 200ms", self.endpoint.address()),
        };
        format!("delivery create {name} --topic {} --from beginning --omit value --wait 0s {options}", PLAIN.name)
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
