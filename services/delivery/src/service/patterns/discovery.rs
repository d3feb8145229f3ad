//! Creates a child for each new topic of a pattern. The first broker does so, and a second one that tries does no harm.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use uuid::Uuid;
use weir_client::Client;
use weir_client::host::Resource;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;

use super::stored::{MAX_TOPICS, PATTERNS, Pattern, eligible_topics};
use crate::api::Obstacle;
use crate::halt::Halt;
use crate::job::{DEFINITIONS, Definition, Node};
use crate::service::attempts::contain;
use crate::service::board::Board;
use crate::service::commands::{Session, invalid, overtaken};
use crate::service::define::{insert, writers};
use crate::service::{identity, standby, topic};
use crate::settings::Start;
use crate::source::ends_with_letters;

/// Interval at which the topics are listed, while there is a pattern.
const INTERVAL: Duration = Duration::from_secs(2);
/// The pause before a rejected topic is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// Time after which a pattern's turn ends, so that a slow target does not hold up the other patterns for long.
const TURN: Duration = Duration::from_secs(5);
/// Time for which an attempt is remembered.
const ATTEMPT_MEMORY: Duration = Duration::from_secs(3600);
/// The most bytes in the definitions of a pattern's children. A command stores them all in one update.
const MAX_CHILDREN_BYTES: usize = 600 * 1024;

/// Never resolves. Without a pattern, it only waits for one. `client` tells which broker is the first.
pub(in crate::service) async fn discover(node: Arc<Node>, board: Arc<Board>, client: Client) {
    let mut changes = node.state.changes();
    let mut discovery = Discovery { node: &node, board, client, attempts: BTreeMap::new() };
    loop {
        let stamp = node.state.stamp(PATTERNS);
        let changed = async {
            while node.state.stamp(PATTERNS) == stamp {
                let _ = changes.changed().await;
            }
        };
        if stamp == Default::default() {
            changed.await;
            continue;
        }
        if let Err(halt) = contain(discovery.look()).await {
            tracing::debug!("the topics of patterns were not looked up: {halt}");
        }
        let _ = timeout(INTERVAL, changed).await;
    }
}

struct Discovery<'a> {
    node: &'a Arc<Node>,
    board: Arc<Board>,
    client: Client,
    /// The last failed attempt, by the pattern's version and the topic.
    attempts: BTreeMap<((Uuid, u64), String), Instant>,
}

impl Discovery<'_> {
    async fn look(&mut self) -> Result<(), Halt> {
        self.client.refresh(Some(&[]), false).await?;
        if !topic::is_first_broker(&self.client, &*self.node.host) {
            return Ok(());
        }
        self.attempts.retain(|_, at| at.elapsed() < ATTEMPT_MEMORY);
        let mut patterns = Pattern::all(&self.node.state)?;
        patterns.retain(|pattern| !pattern.is_deleted && !pattern.is_held(now_ms()));
        // The children of a copy come from its source.
        patterns.retain(|pattern| standby::is_copy(&self.node.state, &pattern.definition) == Ok(false));
        let definitions = Definition::all(&self.node.state)?;
        let topics = eligible_topics(self.node, &definitions).await?;
        for pattern in &patterns {
            let mut new_topics = pattern.new_topics(self.node, &topics, &definitions);
            let room = MAX_TOPICS.saturating_sub(pattern.children_among(&definitions).len());
            let mut halt = self.hindrance(&pattern.definition);
            let mut rejected = pattern.rejected.clone();
            if halt.is_none() {
                halt = (new_topics.len() > room).then(|| too_many(&pattern.definition.name));
                new_topics.truncate(room);
                self.take_turn(pattern, new_topics.clone(), &mut rejected).await;
            }
            rejected.retain(|topic, _| new_topics.contains(topic));
            let obstacle = halt.map(|halt| continued(halt, pattern.obstacle.as_ref()));
            let has_lost_child = pattern.children.len() > pattern.children_among(&definitions).len();
            if has_lost_child || rejected != pattern.rejected || obstacle != pattern.obstacle {
                store_findings(self.node, pattern, &rejected, obstacle.as_ref()).await?;
            }
        }
        Ok(())
    }

    /// The reason why the pattern may create no child at all.
    fn hindrance(&self, pattern: &Definition) -> Option<Halt> {
        let Definition { name, owner, .. } = pattern;
        if let Some(cause) = identity::step_back(self.node, pattern) {
            return Some(identity::stop_after_step_back(pattern, cause));
        }
        if !self.node.host.act_for(owner).may(Operation::Alter, Resource::Cluster) {
            return Some(Halt::wait(
                format_args!(
                    "it takes no new topic, because its owner {} is deleted or lacks Alter on the cluster",
                    owner.name
                ),
                format!("grant that right, or take it over with `weir delivery alter {name}`"),
            ));
        }
        identity::check(self.node).err()
    }

    /// Tries the new topics, first those that have waited longest.
    async fn take_turn(
        &mut self,
        pattern: &Pattern,
        mut topics: Vec<String>,
        rejected: &mut BTreeMap<String, Obstacle>,
    ) {
        let key = |topic: &str| (pattern.definition.version(), topic.to_owned());
        topics.retain(|topic| self.attempts.get(&key(topic)).is_none_or(|at| at.elapsed() >= RETRY_PAUSE));
        topics.sort_by_cached_key(|topic| self.attempts.get(&key(topic)).copied());
        let owner = self.node.host.act_for(&pattern.definition.owner);
        let session = Session::new(self.node.clone(), self.board.clone(), owner);
        let began = Instant::now();
        for topic in &topics {
            if began.elapsed() >= TURN {
                return;
            }
            match session.create_child(pattern, topic).await {
                Ok(()) => {
                    self.node.step("pattern-child-created");
                    rejected.remove(topic);
                }
                Err(refused) if refused == overtaken() => return,
                Err(refused) => {
                    self.attempts.insert(key(topic), Instant::now());
                    let halt = rejection(&pattern.definition.name, topic, &refused);
                    rejected.insert(topic.clone(), continued(halt, rejected.get(topic)));
                }
            }
        }
    }
}

impl Session {
    /// The masks are not checked against the topic, because most topics lack most of their fields.
    async fn create_child(&self, pattern: &Pattern, topic: &str) -> Result<(), Refused> {
        let parent = &pattern.definition;
        let name = pattern.child_name(topic);
        let options = parent.open(&*self.node.host)?.of_child(topic);
        self.need(Operation::Read, topic)?;
        let known = self.node.state.scan::<Definition>(DEFINITIONS)?;
        match known.iter().find(|(_, other)| other.name == name) {
            Some((_, other)) if pattern.has_child(other) => return Err(overtaken()),
            Some(_) => return Err(invalid(format!("another delivery has the name {name}"))),
            None => {}
        }
        let mut child = Definition::new(name, topic.to_owned(), parent.owner.clone(), now_ms());
        parent.generated_hash_key().into_iter().for_each(|key| child.set_generated_hash_key(key));
        let settings = child.settings_with(&options).map_err(invalid)?;
        child.is_paused = parent.is_paused || pattern.guarded.contains(topic);
        self.fix_start(&mut child, Start::Beginning).await?;
        self.check_for_letters(&child).await?;
        self.complete(&mut child, &options, &settings).await?;
        crate::files::continue_earlier(&self.node, &mut child, &settings).await?;
        let siblings = known.iter().map(|(_, other)| other).filter(|other| pattern.children.contains_key(&other.topic));
        let size_bytes = |definition: &Definition| serde_json::to_vec(definition).map_or(0, |json| json.len());
        if siblings.chain([&child]).map(size_bytes).sum::<usize>() > MAX_CHILDREN_BYTES {
            return Err(invalid(format!(
                "the options and partitions of a pattern's deliveries must fit into {MAX_CHILDREN_BYTES} bytes"
            )));
        }
        let line = format!("created delivery {} of topic {topic} for the pattern {}", child.name, parent.name);
        let checked = writers(&known);
        self.change(&line, &|transaction| {
            let mut stored = pattern.reread(transaction)?;
            if stored.is_held(now_ms()) {
                return Err(overtaken());
            }
            if stored.guarded.remove(topic) != pattern.guarded.contains(topic) {
                return Err(overtaken());
            }
            insert(transaction, &child, &checked)?;
            stored.children.insert(topic.to_owned(), child.id);
            stored.rejected.remove(topic);
            stored.store(transaction);
            Ok(())
        })
        .await
    }

    /// Refuses the former dead-letter topic of a delivery. It has the records that the delivery could not mask.
    async fn check_for_letters(&self, child: &Definition) -> Result<(), Refused> {
        let client = topic::quick_client(self.caller.client());
        let partitions = Vec::from_iter(child.start.keys().copied());
        let check = async {
            topic::find(&client, &child.topic).await.ok()?;
            let ends = Some(topic::ends(&client, &child.topic, &partitions).await);
            ends_with_letters(&client, &child.topic, &ends.filter(|it| it.len() == partitions.len())?).await.ok()
        };
        match timeout(TURN, check).await.ok().flatten() {
            Some(false) => Ok(()),
            Some(true) => Err(invalid("it has the dead letters of a delivery, which are not masked".to_owned())),
            None => Err(invalid("its newest records cannot be read".to_owned())),
        }
    }
}

/// Stores why topics have no child, and forgets the deleted children.
async fn store_findings(
    node: &Node,
    pattern: &Pattern,
    rejected: &BTreeMap<String, Obstacle>,
    obstacle: Option<&Obstacle>,
) -> Result<(), Halt> {
    let update = node.state.update(|transaction| {
        let Ok(mut stored) = pattern.reread(transaction) else { return Ok(()) };
        let living = transaction.scan::<Definition>(DEFINITIONS)?;
        stored.children.retain(|_, id| living.iter().any(|(_, definition)| definition.id == *id));
        stored.rejected = rejected.clone();
        stored.rejected.retain(|topic, _| !stored.children.contains_key(topic));
        stored.obstacle = obstacle.cloned();
        stored.store(transaction);
        Ok(())
    });
    update.await
}

/// Keeps the time of the first failure.
fn continued(halt: Halt, earlier: Option<&Obstacle>) -> Obstacle {
    Obstacle { halt, partitions: Vec::new(), since_ms: earlier.map_or_else(now_ms, |earlier| earlier.since_ms) }
}

fn rejection(name: &str, topic: &str, refused: &Refused) -> Halt {
    Halt::wait(
        format_args!("the topic {topic} is not delivered ({:.1000})", refused.message),
        format!(
            "fix that, or add the topic to --exclude-topic with `weir delivery alter {name}`, and give it a delivery of its own"
        ),
    )
}

fn too_many(name: &str) -> Halt {
    Halt::wait(
        format_args!("a pattern takes {MAX_TOPICS} topics, and its further topics are not delivered"),
        format!("add topics to --exclude-topic with `weir delivery alter {name}`, and delete the deliveries of those"),
    )
}
