//! The subjects by which `--decode` reads a topic: those of its settings, or for records without an id those of the options.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use weir_admin::records::payload::Part;
use weir_client::Admin;
use weir_client::naming::Naming;
use weir_schema::frame::bare::{Choice, MAX_VERSIONS, Version, Versions};

use super::requests::Requests;
use crate::error::CommandError;
use crate::registry::{self, Catalog, Registry, RegistryError, Stored, TopicSettings};

/// The most topics, and the most subjects, that are remembered. All are forgotten when one more comes.
const MAX_KNOWN: usize = 4096;
/// Time after which the registry is asked again. Protobuf's new fields fit an old version too, and would stay hidden.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Args)]
pub(super) struct SubjectOptions {
    /// Decode values that have no schema id by this subject, in place of the topic's schema.value.subject. Add :VERSION for
    /// one version, and #NAME for another Protobuf message than the first.
    #[arg(long, value_name = "SUBJECT", requires = "decode")]
    pub(super) value_subject: Option<String>,
    /// The same for keys.
    #[arg(long, value_name = "SUBJECT", requires = "decode")]
    pub(super) key_subject: Option<String>,
}

impl SubjectOptions {
    /// The subjects of the key and of the value.
    fn both(&self) -> [Option<&str>; 2] {
        [self.key_subject.as_deref(), self.value_subject.as_deref()]
    }

    /// Fails if an option names no schema in the context of `topic`, or without one in the default context.
    pub(super) async fn check(
        &self,
        registry: &Registry,
        admin: &Admin,
        topic: Option<&str>,
    ) -> Result<(), CommandError> {
        let given: Vec<_> = self.both().into_iter().flatten().map(str::to_owned).collect();
        let settings = match topic {
            Some(topic) if !given.is_empty() => TopicSettings::fetch(admin, registry, topic).await,
            _ => TopicSettings::default(),
        };
        let naming = settings.naming(Part::Value);
        let choices: Vec<_> = given.into_iter().map(|text| Choice::parse(&naming.in_context(text))).collect();
        for Choice { subject, version, .. } in choices {
            let version = version.map_or(registry::Version::Latest, registry::Version::Number);
            registry.chosen_version(&subject, version).await?;
        }
        Ok(())
    }
}

/// The subjects of topics, and their versions. Its methods block their thread during a request.
#[derive(Debug)]
pub(super) struct Subjects {
    options: SubjectOptions,
    admin: Admin,
    of_topics: HashMap<String, [Naming; 2]>,
    /// The versions for each text of a choice, or the reason why there are none.
    known: HashMap<String, (Instant, Result<Versions, String>)>,
}

impl Subjects {
    pub(super) fn new(options: SubjectOptions, admin: Admin) -> Self {
        Self { options, admin, of_topics: HashMap::new(), known: HashMap::new() }
    }

    /// The subjects of a part of a topic's records, by the settings that the topic had at its first record.
    pub(super) fn naming(&mut self, requests: &Requests, topic: &str, part: Part) -> Result<&Naming, CommandError> {
        if !self.of_topics.contains_key(topic) {
            let namings = requests.wait(namings(self.admin.clone(), requests.registry.clone(), topic.to_owned()))?;
            insert(&mut self.of_topics, topic, namings);
        }
        Ok(&self.of_topics[topic][part as usize])
    }

    /// The versions for a part of a topic's records; `None` if it has no subject.
    pub(super) fn versions(
        &mut self,
        requests: &Requests,
        topic: &str,
        part: Part,
    ) -> Result<Option<&Result<Versions, String>>, CommandError> {
        let given = self.options.both()[part as usize].map(str::to_owned);
        let naming = self.naming(requests, topic, part)?;
        let chosen = given.map(|text| naming.in_context(text)).or_else(|| naming.bare_subject.clone());
        let Some(text) = chosen.as_deref() else { return Ok(None) };
        if self.known.get(text).is_none_or(|(asked_at, _)| asked_at.elapsed() > ASK_AGAIN_AFTER) {
            let choice = Choice::parse(text);
            let versions = match requests.wait(texts(requests.registry.clone(), choice.clone()))? {
                Ok(texts) => parse(&choice, texts),
                Err(error) if matches!(error.status(), Some(403 | 404 | 422)) => Err(error.to_string()),
                Err(error) => return Err(error.at(format!("get the versions of {}", choice.subject))),
            };
            insert(&mut self.known, text, (Instant::now(), versions));
        }
        Ok(Some(&self.known[text].1))
    }
}

fn insert<T>(known: &mut HashMap<String, T>, name: &str, value: T) {
    if known.len() >= MAX_KNOWN {
        known.clear();
    }
    known.insert(name.to_owned(), value);
}

async fn namings(admin: Admin, registry: Arc<Registry>, topic: String) -> [Naming; 2] {
    let settings = TopicSettings::fetch(&admin, &registry, &topic).await;
    Part::BOTH.map(|part| settings.naming(part))
}

/// The chosen versions, the newest first, each with its number and with all that it refers to.
async fn texts(registry: Arc<Registry>, choice: Choice) -> Result<Vec<(i32, Stored, Catalog)>, RegistryError> {
    let numbers = match choice.version {
        Some(number) => [number].into(),
        None => registry.versions(&choice.subject, false).await?,
    };
    let mut texts = Vec::new();
    for number in numbers.into_iter().rev().take(MAX_VERSIONS) {
        let stored = registry.version(&choice.subject, registry::Version::Number(number)).await?;
        let references =
            registry.references(stored.subject.as_ref().unwrap_or(&choice.subject), &stored.definition).await?;
        texts.push((number, stored, references));
    }
    Ok(texts)
}

fn parse(choice: &Choice, texts: Vec<(i32, Stored, Catalog)>) -> Result<Versions, String> {
    let parsed = texts.into_iter().filter_map(|(number, stored, references)| {
        let schema = references.parse(stored.subject.as_ref().unwrap_or(&choice.subject), &stored.definition).ok()?;
        Some(Version { number, id: stored.id?, schema: schema.into() })
    });
    Versions::new(choice, parsed.collect()).map_err(|cause| cause.0)
}
