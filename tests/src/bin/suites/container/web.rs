//! The web listener of the image: through published ports, by the names of services, and on the host's network.

use std::io;
use std::net::TcpStream;

use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::engine::Engine;
use super::{AnyError, IMAGE, SERVICES};

const CONTAINER: &str = "weir";
const NETWORK: &str = "web";
const SUBJECT: &str = "notes-value";
const PORT: u16 = 9080;

/// A container by itself.
pub(super) fn alone(engine: &Engine, verdict: &mut Verdict) -> Result<(), AnyError> {
    let start =
        |options: &[&str]| engine.docker(&[&["run", "--detach", "--name", CONTAINER], options, &[IMAGE]].concat());
    let remove = || engine.docker(&["rm", "--force", "--volumes", CONTAINER]);
    engine.docker(&["network", "create", NETWORK])?;
    start(&["--network", NETWORK, "--publish", "9080:9080"])?;
    register(engine, verdict, "the host registers a schema through a published port");
    let beside = ["run", "--rm", "--network", NETWORK, IMAGE];
    lists(verdict, &format!("{CONTAINER}:{PORT}"), |list| engine.docker(&[&beside, list].concat()));
    remove()?;
    engine.docker(&["network", "rm", NETWORK])?;

    start(&["--network", "host", "--env", "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092"])?;
    register(engine, verdict, "a container on the host's network takes a schema");
    // A listener on all addresses would accept this.
    let other = TcpStream::connect(("127.0.0.2", PORT));
    verdict.holds("it opens no more addresses than its Kafka listener", other.is_err(), || format!("{other:?}"));
    remove()?;
    Ok(())
}

/// The three zones, while they run.
pub(super) fn zones(engine: &Engine, verdict: &mut Verdict) {
    register(engine, verdict, "a zone takes a schema");
    for (service, published) in SERVICES.into_iter().zip(PORT..) {
        lists(verdict, &format!("localhost:{published}"), |list| engine.weir_here(list, ""));
        lists(verdict, &format!("{service}:{PORT}"), |list| engine.weir_in(SERVICES[0], list, ""));
    }
}

fn register(engine: &Engine, verdict: &mut Verdict, rule: &str) {
    let arguments = ["schema", "register", SUBJECT, "-", "--registry", "http://localhost:9080"];
    let schema = r#"{"type": "record", "name": "Note", "fields": []}"#;
    let registered = try_until(PATIENCE, || engine.weir_here(&arguments, schema));
    verdict.holds(rule, registered.is_ok(), || format!("{registered:?}"));
}

/// Checks that `weir` finds the schema at `address`.
fn lists(verdict: &mut Verdict, address: &str, weir: impl Fn(&[&str]) -> io::Result<String>) {
    let listed = try_until(PATIENCE, || {
        let list = weir(&["schema", "list", "--registry", &format!("http://{address}")])?;
        if list.contains(SUBJECT) { Ok(()) } else { Err(io::Error::other(list)) }
    });
    verdict.holds(&format!("the schema is at {address}"), listed.is_ok(), || format!("{listed:?}"));
}
