//! The cluster with `replication.path=bucket`. Some drivers use a listener that gives them a zone.

use std::io;
use std::path::Path;

use weir_tests::cluster::NodeOptions;
use weir_tests::ports;
use weir_tests::relay::{self, Switcher};

/// The drivers that get a zone. A share consumer must have none.
pub(super) const ZONED_DRIVERS: [&str; 6] =
    ["java", "kafka-streams", "confluent-python", "aiokafka", "franz-go", "kafkajs"];
/// Parts of the names of topics whose settings are compared with Apache Kafka's.
pub(super) const SPARED_TOPICS: &[&str] = &["config", "admin", "tools-topic", "tools-three", "operated"];

pub(super) struct Zones {
    /// The addresses of the listener with a zone.
    pub(super) bootstrap: String,
    pub(super) switcher: Switcher,
}

/// Gives the nodes a bucket, and a listener with a zone. Returns its addresses.
pub(super) fn prepare(dir: &Path, nodes: &mut [NodeOptions]) -> io::Result<String> {
    let mut addresses = Vec::new();
    for (node, port) in nodes.iter_mut().zip(ports::free_ports::<3>()?) {
        let address = format!("127.0.0.1:{port}");
        for setting in &mut node.settings {
            if setting.starts_with("listeners=") {
                setting.push_str(&format!(",ZONED://{address}"));
            } else if setting.starts_with("listener.security.protocol.map=") {
                setting.push_str(",ZONED:PLAINTEXT");
            }
        }
        node.settings.push("listener.zone.map=ZONED:zone-2".to_owned());
        node.settings.extend(relay::settings(dir));
        addresses.push(address);
    }
    Ok(addresses.join(","))
}
