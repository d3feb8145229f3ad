//! A model of the Docker Engine API: containers that are created, listed, started, stopped and removed, one network,
//! and the limits that an engine refuses.

use serde_json::{Value, json};

use super::http::{Reply, Request, Service};

/// The one image that the engine has.
pub const IMAGE: &str = "weir:latest";
/// The processor time of its machine: four cores, in billionths of one.
const NANO_CPUS: i64 = 4_000_000_000;

/// A container.
#[derive(Clone, Debug)]
pub struct Container {
    /// Its id.
    pub id: String,
    /// Its name.
    pub name: String,
    /// The body of the request that created it.
    pub description: Value,
    /// The status with which it ended; `None` while it runs.
    pub exit_status: Option<u8>,
    has_run: bool,
    /// The id of the network to which it is attached.
    network: Option<u32>,
}

/// An engine.
#[derive(Debug)]
pub struct Engine {
    /// The oldest version of the API that it serves.
    pub oldest_version: &'static str,
    /// Its default log driver.
    pub log_driver: &'static str,
    /// Its containers.
    pub containers: Vec<Container>,
    /// Number of its volumes: each container gets one.
    pub volumes: usize,
    /// The id of the network; it changes when the network is made anew.
    pub network: u32,
    created: usize,
}

impl Default for Engine {
    fn default() -> Self {
        Self {
            oldest_version: "1.12",
            log_driver: "json-file",
            containers: Vec::new(),
            volumes: 0,
            network: 1,
            created: 0,
        }
    }
}

impl Engine {
    /// Creates a container.
    pub fn create(&mut self, name: &str, description: &Value) -> Reply {
        if description["Image"] != IMAGE {
            return Reply::failure(404, &format!("No such image: {}", description["Image"]));
        }
        let (limits, log) = (&description["HostConfig"], &description["HostConfig"]["LogConfig"]);
        if limits["NanoCpus"].as_i64().is_some_and(|wanted| wanted > NANO_CPUS) {
            return Reply::failure(400, "there are only 4 CPUs");
        }
        let log_driver = log["Type"].as_str().unwrap_or(self.log_driver);
        if !log["Config"]["max-size"].is_null() && !matches!(log_driver, "json-file" | "local") {
            return Reply::failure(400, "unknown log opt 'max-size'");
        }
        if self.containers.iter().any(|container| container.name == name) {
            return Reply::failure(409, "the name is in use");
        }
        (self.created, self.volumes) = (self.created + 1, self.volumes + 1);
        let (id, name, description) = (format!("{:064x}", self.created), name.to_owned(), description.clone());
        self.containers.push(Container {
            id: id.clone(),
            name,
            description,
            exit_status: Some(0),
            has_run: false,
            network: Some(self.network),
        });
        Reply::Json(201, json!({ "Id": id, "Warnings": [] }))
    }

    /// Lists like an engine behind a proxy that drops filters.
    fn list(&self, has_stopped_ones: bool) -> Reply {
        let listed = |it: &Container| {
            let (state, status) = match it.exit_status {
                None => ("running", "Up 1 second".to_owned()),
                Some(_) if !it.has_run => ("created", "Created".to_owned()),
                Some(status) => ("exited", format!("Exited ({status}) 1 second ago")),
            };
            json!({ "Id": it.id, "Labels": it.description["Labels"], "State": state, "Status": status })
        };
        let containers = self.containers.iter().filter(|it| has_stopped_ones || it.exit_status.is_none());
        Reply::Json(200, containers.map(listed).collect())
    }
}

impl Service for Engine {
    fn answer(&mut self, request: &Request) -> Reply {
        let is_set = |key: &str| request.query.get(key).is_some_and(|value| value == "true");
        let (id, verb) = match (request.method.as_str(), &request.path.split('/').skip(1).collect::<Vec<_>>()[..]) {
            ("GET", ["version"]) => return Reply::Json(200, json!({ "MinAPIVersion": self.oldest_version })),
            (_, [version, ..]) if version[1..] < *self.oldest_version => return Reply::failure(400, "too old"),
            ("GET", [_, "info"]) => return Reply::Json(200, json!({ "LoggingDriver": self.log_driver })),
            ("GET", [_, "containers", "json"]) => return self.list(is_set("all")),
            ("POST", [_, "containers", "create"]) => return self.create(&request.query["name"], &request.body),
            ("POST", [_, "containers", id, verb]) => (*id, *verb),
            ("POST", [_, "networks", _, verb]) => (request.body["Container"].as_str().unwrap_or("none"), *verb),
            ("DELETE", [_, "containers", id]) => (*id, "remove"),
            _ => return Reply::failure(404, "page not found"),
        };
        let Some(place) = self.containers.iter().position(|it| it.id.starts_with(id) || it.name == id) else {
            return Reply::failure(404, "No such container");
        };
        match (verb, &mut self.containers[place].network) {
            ("disconnect", network @ Some(_)) => return Reply::Json(200, json!(network.take())),
            ("connect", network @ None) => return Reply::Json(200, json!(network.insert(self.network))),
            ("start", network) if *network != Some(self.network) => return Reply::failure(404, "network not found"),
            _ => {}
        }
        self.containers[place].has_run |= verb == "start";
        match (verb, &mut self.containers[place].exit_status) {
            ("start", None) | ("stop", Some(_)) => return Reply::Json(304, Value::Null),
            ("start", status) => *status = None,
            ("stop", status) => *status = Some(0),
            ("remove", Some(_)) => {
                self.containers.remove(place);
                self.volumes -= usize::from(is_set("v"));
            }
            _ => return Reply::failure(409, "the container is running"),
        }
        Reply::Json(204, Value::Null)
    }
}
