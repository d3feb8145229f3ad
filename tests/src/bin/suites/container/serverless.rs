//! Serverless mode with each provisioner that asks a server: the suite's Docker engine, and models of Kubernetes and of
//! a webhook that start real processes.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::thread;
use std::time::Instant;

use weir_tests::certificates::Certificates;
use weir_tests::paths;
use weir_tests::scaling::Scaling;
use weir_tests::services::http::{Server, Service};
use weir_tests::services::kubernetes::{Cluster, NAMESPACE};
use weir_tests::services::webhook::{Hook, PATH};
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::engine::Engine;
use super::machines::Machines;
use super::scaling::{self, CAPACITY, FIRST_ID, QUICK_SCALE_IN, Source, until};
use super::{AnyError, IMAGE};

const TOKEN: &str = "token-of-the-suite";

type Scenario = fn(&Engine, &Path, &mut Verdict) -> Result<(), AnyError>;

const SCENARIOS: [(&str, Scenario); 7] = [
    ("host", on_host),
    ("gigabyte", with_a_gigabyte),
    ("network", in_network),
    ("processes", processes_in_container),
    ("mistakes", mistakes),
    ("kubernetes", kubernetes),
    ("webhook", webhook),
];

/// Runs the scenario with this name, or all if it is empty.
pub(super) fn run(engine: &Engine, dir: &Path, only: &str, verdict: &mut Verdict) -> Result<(), AnyError> {
    let chosen: Vec<_> = SCENARIOS.iter().filter(|(name, _)| only.is_empty() || *name == only).collect();
    if chosen.is_empty() {
        return Err(format!("no scenario is called {only}; there are {:?}", SCENARIOS.map(|(name, _)| name)).into());
    }
    chosen.into_iter().try_for_each(|(name, scenario)| scenario(engine, &dir.join(name), verdict))
}

/// The added containers of an engine.
struct Containers<'a> {
    engine: &'a Engine,
    /// The volumes that were there before.
    volumes: String,
}

impl<'a> Containers<'a> {
    fn of(engine: &'a Engine) -> io::Result<Self> {
        Ok(Self { engine, volumes: engine.docker(&["volume", "ls", "--quiet"])? })
    }

    fn ids(&self, filter: &str) -> io::Result<String> {
        self.engine.docker(&["ps", "--all", "--quiet", "--filter", filter])
    }

    /// Prints the logs of those that a broken scenario has left, and removes them.
    fn clear(&self) -> io::Result<()> {
        for id in self.ids("label=weir.node.id")?.lines() {
            println!("{}", self.engine.shell(r#"docker logs --tail 20 "$0" 2>&1"#, id)?);
            self.engine.docker(&["rm", "--force", "--volumes", id])?;
        }
        Ok(())
    }
}

impl Source for Containers<'_> {
    fn kill(&self, broker: i32) -> io::Result<()> {
        self.engine.docker(&["kill", self.ids(&format!("label=weir.node.id={broker}"))?.trim()]).map(drop)
    }

    fn remains(&self) -> io::Result<String> {
        let volumes = self.engine.docker(&["volume", "ls", "--quiet"])?;
        let added = volumes.split_inclusive('\n').filter(|volume| !self.volumes.contains(volume));
        Ok(self.ids("label=weir.node.id")? + &added.collect::<String>())
    }
}

/// The first node runs on this machine, and the containers use its network.
fn on_host(engine: &Engine, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let containers = Containers::of(engine)?;
    scaling::run("docker", scaling::first_node(dir, &on_host_settings(engine))?.0, &containers, verdict);
    Ok(containers.clear()?)
}

fn on_host_settings(engine: &Engine) -> Vec<String> {
    vec![
        "serverless.provisioner=docker".to_owned(),
        format!("serverless.docker.socket={}", engine.socket().display()),
        format!("serverless.docker.image={IMAGE}"),
    ]
}

/// The benchmark's scenario `step` with containers: one broker keeps 1 GB, and gets a load that needs eight.
fn with_a_gigabyte(engine: &Engine, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    const BROKERS: usize = 8;
    let mut settings = on_host_settings(engine);
    settings.extend(["brokers.max=1", "broker.bytes.in=680000"].map(|it| format!("serverless.{it}")));
    settings.extend(["partition", "cluster"].map(|it| format!("serverless.limit.{it}.bytes.in=-1")));
    let (containers, (first, _)) = (Containers::of(engine)?, scaling::first_node(dir, &settings)?);
    let bootstrap = first.bootstrap();
    let weir =
        |words: &str| engine.weir_here(&words.split(' ').chain(["--bootstrap", &bootstrap]).collect::<Vec<_>>(), "");
    weir("topic create step --partitions 24")?;
    weir("bench produce --topic step --records 1000000")?;
    let cluster = Scaling::new(&bootstrap, dir);
    // The cluster must forget the load that filled it.
    cluster.wait_for(PATIENCE, |status| status.reason.contains("the floor is 1"))?;
    cluster.set("serverless.brokers.max", BROKERS)?;
    let stepped = Instant::now();
    let (shared, written) = thread::scope(|scope| {
        let load = scope.spawn(|| weir("bench produce --topic step --rate 4200 --duration 25s"));
        (cluster.wait_for_size(PATIENCE, |brokers| brokers == BROKERS).map(|_| stepped.elapsed()), load.join())
    });
    println!("container: docker: with 1 GB, eight brokers have their shares {shared:.1?} after the step (goal: 15 s)");
    let is_well = shared.is_ok() && matches!(written, Ok(Ok(_)));
    verdict.holds("a gigabyte is spread over containers while it is written to", is_well, || format!("{written:?}"));
    first.stop()?;
    for id in containers.ids("label=weir.node.id")?.lines() {
        engine.docker(&["rm", "--force", "--volumes", id])?;
    }
    Ok(())
}

/// `docker/serverless.yaml`: the first node is a container in a network of its own.
fn in_network(engine: &Engine, _: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let file = paths::repository().join("docker/serverless.yaml");
    engine.compose_file(&file, &["up", "--detach"])?;
    let containers = Containers::of(engine)?;
    let outcome = stages_in_network(&containers, &file);
    verdict.holds(
        "in a network of its own the cluster grows, heals, outlasts `down` and shrinks",
        outcome.is_ok(),
        || format!("{outcome:?}\n{}", engine.compose_file(&file, &["logs", "--tail", "40"]).unwrap_or_default()),
    );
    engine.compose_file(&file, &["stop"])?;
    containers.clear()?;
    engine.compose_file(&file, &["down", "--volumes", "--timeout", "5"])?;
    Ok(())
}

/// Only containers can look up the brokers' names, so `weir` in the first node's container is the client.
fn stages_in_network(containers: &Containers<'_>, file: &Path) -> Result<(), AnyError> {
    const WRITE: &str = "n=0; until [ -e /tmp/stop ]; do printf '%0500d\\n' $(seq $((n + 1)) $((n + 80))); n=$((n + 80)); sleep 0.1; \
                         echo $n >/tmp/sent; done | weir produce numbers && mv /tmp/sent /tmp/acknowledged";
    let engine = containers.engine;
    let first = || engine.compose_file(file, &["ps", "--quiet"]).map(|id| id.trim().to_owned());
    let inside = |line: &str| engine.docker(&["exec", &first()?, "sh", "-c", line]);
    try_until(PATIENCE, || inside("weir topic create numbers --partitions 12"))?;
    // This producer sends nothing while a broker is away, which must not end the cluster's growth.
    inside(&format!("weir config set brokers {}", CAPACITY.join(" ")))?;
    engine.docker(&["exec", "--detach", &first()?, "sh", "-c", WRITE])?;
    let leaders = || {
        let topics: serde_json::Value = serde_json::from_str(&inside("weir topic describe numbers --output json")?)?;
        let partitions = topics[0]["partitions"].as_array().into_iter().flatten();
        Ok(partitions.filter_map(|partition| partition["leader"].as_i64()).collect::<Vec<_>>())
    };
    let both_lead = |leaders: &Vec<i64>| [FIRST_ID, FIRST_ID + 1].iter().all(|id| leaders.contains(&i64::from(*id)));
    until("two added brokers lead", leaders, both_lead)?;
    containers.kill(FIRST_ID)?;
    until("both are healthy", || Ok(containers.ids("health=healthy")?), |ids| ids.lines().count() == 3)?;
    until("the killed broker leads again", leaders, both_lead)?;

    inside("touch /tmp/stop")?;
    let count: u64 = try_until(PATIENCE, || inside("cat /tmp/acknowledged"))?.trim().parse()?;
    engine.compose_file(file, &["stop"])?;
    for id in containers.ids("label=weir.node.id")?.lines() {
        engine.docker(&["stop", id])?;
    }
    engine.compose_file(file, &["down"])?;
    engine.compose_file(file, &["up", "--detach"])?;
    until(
        "all are healthy in the new network",
        || Ok(containers.ids("health=healthy")?),
        |ids| ids.lines().count() == 3,
    )?;
    inside(&format!("weir config set brokers {QUICK_SCALE_IN}"))?;
    until("containers and volumes are gone", || Ok(containers.remains()?), String::is_empty)?;
    let read = inside("weir consume numbers --from earliest --exit-at-end")?;
    let mut read = read.lines().map(str::parse).collect::<Result<Vec<u64>, _>>()?;
    read.sort_unstable();
    println!("container: network: {count} acknowledged, {} read", read.len());
    if read.into_iter().eq(1..=count) { Ok(()) } else { Err("records are lost or doubled".into()) }
}

/// The default provisioner in the image, with a volume where an image of Kafka has it: a new container has every record.
fn processes_in_container(engine: &Engine, _: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    const NAME: &str = "with-processes";
    let volume = format!("{NAME}:/var/lib/kafka/data");
    let run = ["run", "--detach", "--name", NAME, "--volume", &volume, IMAGE, "serve", "--mode", "serverless"];
    let inside = |line: &str| try_until(PATIENCE, || engine.docker(&["exec", NAME, "sh", "-c", line]));
    let count = || {
        engine.docker(&run)?;
        inside("weir config set brokers serverless.brokers.min=2 && weir health | grep '2 brokers in service'")?;
        inside("weir topic create numbers --partitions 6")?;
        inside("seq 600 | sed 's/.*/&:&/' | weir produce numbers --key-separator :")?;
        engine.docker(&["stop", NAME])?;
        engine.docker(&["rm", "--volumes", NAME])?;
        engine.docker(&run)?;
        inside("weir health")?;
        inside("weir consume numbers --from earliest --exit-at-end").map(|read| read.lines().count())
    };
    let count = count();
    verdict
        .holds("added processes keep their records in the volume", matches!(count, Ok(600)), || format!("{count:?}"));
    engine.docker(&["rm", "--force", "--volumes", NAME])?;
    engine.docker(&["volume", "rm", NAME])?;
    Ok(())
}

/// The log of a first node names the remedy for each usual mistake.
fn mistakes(engine: &Engine, _: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mount = format!("{}:/engine.sock", engine.socket().display());
    let allowed = format!("1000:{}", engine.socket().metadata()?.gid());
    let (image, containers) = (format!("serverless.docker.image={IMAGE}"), Containers::of(engine)?);
    for (user, setting, words) in [
        ("1000:4321", "serverless.docker.network=host", "--group-add"),
        (&*allowed, "serverless.docker.image=weir:missing", "docker/build"),
        (&*allowed, "serverless.docker.mounts=/no/such/keys", "check serverless.docker.mounts"),
        (&*allowed, "serverless.docker.network=missing", "serverless.docker.network"),
    ] {
        let settings = ["serverless.docker.socket=/engine.sock", "serverless.brokers.min=2", &image, setting];
        let mut run = vec!["run", "--detach", "--name", "mistaken", "--user", user, "--volume", &mount, IMAGE];
        run.extend(["serve", "--mode", "serverless", "--provisioner", "docker"]);
        run.extend(settings.iter().flat_map(|setting| ["-o", setting]));
        engine.docker(&run)?;
        let log = || Ok(engine.shell(r#"docker logs "$0" 2>&1"#, "mistaken")?);
        let told =
            until(words, log, |log| log.lines().any(|it| it.contains("provisioner cannot") && it.contains(words)));
        verdict.holds("a mistake is told with its remedy", told.is_ok(), || format!("{told:?}"));
        engine.docker(&["rm", "--force", "--volumes", "mistaken"])?;
        for id in containers.ids("label=weir.node.id")?.lines() {
            engine.docker(&["rm", "--force", "--volumes", id])?;
        }
    }
    Ok(())
}

fn kubernetes(_: &Engine, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (server, mut settings) = serve("kubernetes", Cluster::new(TOKEN), "", dir)?;
    settings.push(format!("serverless.kubernetes.namespace={NAMESPACE}"));
    let (first, controller) = scaling::first_node(dir, &settings)?;
    // The set's template.
    let pod = |(ordinal, uid): (&u64, &String)| {
        let id = FIRST_ID + *ordinal as i32;
        let own = [format!("node.id={id}"), format!("controller.quorum.voters=1@{controller}")];
        let common = [
            "serverless.enable=true",
            "process.roles=broker",
            "controller.listener.names=CONTROLLER",
            "listeners=PLAINTEXT://127.0.0.1:0",
            "http.listener=",
        ];
        ((id, uid.clone()), own.into_iter().chain(common.map(str::to_owned)).collect())
    };
    let pods = || server.state().service.pods.iter().map(pod).collect();
    Ok(Machines::during(dir, pods, |machines| scaling::run("kubernetes", first, machines, verdict))?)
}

fn webhook(_: &Engine, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (server, settings) = serve("webhook", Hook { token: TOKEN.into(), ..Hook::default() }, PATH, dir)?;
    let (first, _) = scaling::first_node(dir, &settings)?;
    let instance = |(id, (handle, settings)): (&u64, &(String, serde_json::Value))| {
        let settings = settings.as_object().into_iter().flatten();
        let settings = settings.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
        ((*id as i32, handle.clone()), settings.collect())
    };
    let instances = || server.state().service.instances.iter().map(instance).collect();
    Ok(Machines::during(dir, instances, |machines| scaling::run("webhook", first, machines, verdict))?)
}

/// Serves a model with TLS, and returns the settings of the provisioner that asks it.
fn serve<S: Service>(kind: &str, service: S, path: &str, dir: &Path) -> io::Result<(Server<S>, Vec<String>)> {
    let certificates = Certificates::make(dir)?;
    let server = Server::on_loopback(service, Some(&certificates))?;
    let token_file = dir.join("token");
    fs::write(&token_file, TOKEN)?;
    let settings = vec![
        format!("serverless.provisioner={kind}"),
        format!("serverless.{kind}.url={}{path}", server.address()),
        format!("serverless.{kind}.ca.file={}", certificates.authority().display()),
        format!("serverless.{kind}.token.file={}", token_file.display()),
    ];
    Ok((server, settings))
}
