//! Whole subjects for the console, with the rights of its user and the decisions of the REST API.

use std::sync::Arc;

use weir_protocol::acl::Operation;
use weir_schema::Schema;

use super::Registry;
use super::api::SchemaRequest;
use super::decide::{Proposal, configure, delete, in_words};
use super::names::{self, ANY_CONTEXT, DEFAULT_CONTEXT};
use super::proposals::Against;
use super::rights::Rights;
use super::state::{Config, Entry, Level, Mode, Shown, State};
use crate::host::Caller;
use crate::web::Refusal;

/// A subject in a list.
pub struct Listed {
    /// Its name, with its context.
    pub name: Arc<str>,
    /// 0 if the subject is soft-deleted.
    pub live_versions: usize,
    /// `None` unless the caller may read it, like the level.
    pub latest: Option<Arc<Entry>>,
    /// The schema ids of its versions, the soft-deleted ones too. Empty unless the caller may read it.
    pub ids: Vec<i32>,
    /// The compatibility level that applies to it.
    pub level: Option<Level>,
}

/// One version among the others of its subject.
pub struct Subject {
    /// The version that the caller has requested.
    pub chosen: Arc<Entry>,
    /// In ascending order, the soft-deleted ones too.
    pub versions: Vec<Arc<Entry>>,
    /// The live versions that refer to the chosen one, as far as the caller may know of them.
    pub referrers: Vec<Arc<Entry>>,
    /// The settings that apply to the subject.
    pub rules: Rules,
}

/// The settings that apply to a subject, or to the whole registry.
pub struct Rules {
    /// The compatibility level.
    pub level: Level,
    /// Whether the level comes from a wider scope or the default.
    pub is_level_inherited: bool,
    /// Whether a `compatibilityGroup` limits the versions that are compared.
    pub has_group: bool,
    /// Whether more than a level is set on it.
    pub has_other_keys: bool,
    /// The changes that it accepts.
    pub mode: Mode,
}

impl Rules {
    fn of(state: &State, scope: &str) -> Self {
        let mut own = state.own_config(scope).cloned().unwrap_or_default();
        Self {
            level: state.config(scope).compatibility_level.unwrap_or_default(),
            is_level_inherited: own.compatibility_level.take().is_none(),
            has_group: state.config(scope).compatibility_group.is_some(),
            has_other_keys: own != Config::default(),
            mode: state.mode(scope),
        }
    }
}

/// The registry as one user sees it.
#[derive(Clone, Copy)]
pub struct Subjects<'a> {
    registry: &'a Arc<Registry>,
    rights: Rights<'a>,
}

impl<'a> Subjects<'a> {
    /// Acts with the rights of `caller`.
    pub fn new(registry: &'a Arc<Registry>, caller: &'a dyn Caller) -> Self {
        Self { registry, rights: Rights(caller) }
    }

    /// The subjects of all contexts, or those for the keys and values of `topic`.
    pub async fn list(self, topic: Option<&str>) -> Result<Vec<Listed>, Refusal> {
        let is_wanted = |subject: &str| {
            topic.is_none_or(|topic| matches!(names::split(subject).1.strip_prefix(topic), Some("-key" | "-value")))
        };
        let listed = |state: &State, versions: &[Arc<Entry>]| {
            let live = || versions.iter().filter(|it| !it.is_deleted);
            let latest = live().next_back().or(versions.last())?;
            let may = |operation| self.rights.may(operation, &latest.subject);
            (is_wanted(&latest.subject) && may(Operation::Describe)).then(|| Listed {
                name: latest.subject.clone(),
                live_versions: live().count(),
                latest: may(Operation::Read).then(|| latest.clone()),
                ids: if may(Operation::Read) { versions.iter().map(|it| it.id).collect() } else { Vec::new() },
                level: state.config(&latest.subject).compatibility_level.filter(|_| may(Operation::DescribeConfigs)),
            })
        };
        let question = |state: &State| Ok(state.subjects(ANY_CONTEXT).filter_map(|it| listed(state, it)).collect());
        self.registry.store.read(question).await
    }

    /// `None` chooses the latest version.
    pub async fn find(self, name: &str, version: Option<i32>) -> Result<Subject, Refusal> {
        let name = names::qualify(DEFAULT_CONTEXT, name);
        let is_known = |it: &&Arc<Entry>| !it.is_deleted && self.rights.may(Operation::Describe, &it.subject);
        let question = |state: &State| {
            let name = self.rights.subject(state, Operation::Read, &name)?;
            let chosen = state.version(&name, version, Shown::All)?.clone();
            let referrers = state.referrers(&chosen).filter(is_known).cloned().collect();
            Ok(Subject { chosen, versions: state.versions(&name).to_vec(), referrers, rules: Rules::of(state, &name) })
        };
        self.registry.store.read(question).await
    }

    /// Parses a version that [`Self::find`] has returned.
    pub async fn parse(self, entry: &Arc<Entry>) -> Result<Arc<Schema>, Refusal> {
        self.registry.parser.schema(entry).await
    }

    /// The reasons for which the subject would refuse a schema as incompatible.
    pub async fn objections(self, name: &str, schema: SchemaRequest) -> Result<Vec<String>, Refusal> {
        let (name, proposal) = (names::qualify(DEFAULT_CONTEXT, name), Proposal::new(schema, false)?);
        let reasons = self.registry.test(self.rights, &name, proposal, Against::Level).await?;
        Ok(reasons.iter().map(|reason| in_words(reason)).collect())
    }

    /// Registers a schema, and returns its version.
    pub async fn register(self, name: &str, schema: SchemaRequest) -> Result<Arc<Entry>, Refusal> {
        self.registry.add(self.rights, &names::qualify(DEFAULT_CONTEXT, name), Proposal::new(schema, false)?).await
    }

    /// An empty `scope` is the whole registry.
    pub async fn rules(self, scope: &str) -> Result<Rules, Refusal> {
        let scope = names::qualify(DEFAULT_CONTEXT, scope);
        self.rights.check(Operation::DescribeConfigs, &scope)?;
        self.registry.store.read(|state| Ok(Rules::of(state, &scope))).await
    }

    /// `None` removes the whole config of `scope`.
    pub async fn set_level(self, scope: &str, level: Option<Level>) -> Result<(), Refusal> {
        let (scope, store) = (names::qualify(DEFAULT_CONTEXT, scope), &self.registry.store);
        self.rights.check(Operation::AlterConfigs, &scope)?;
        if level.is_none() {
            return store.change(self.rights.0, |state| configure::delete_config(state, &scope)).await.map(drop);
        }
        let update = Config { compatibility_level: level, ..Config::default() };
        store.change(self.rights.0, |state| configure::set_config(state, &scope, &update)).await
    }

    /// Deletes one version, or all. A permanent delete begins with the soft one, unless that has happened.
    pub async fn delete(self, name: &str, version: Option<i32>, is_permanent: bool) -> Result<(), Refusal> {
        let name = names::qualify(DEFAULT_CONTEXT, name);
        let soft = self.delete_once(&name, version, false).await;
        let is_hidden = soft.as_ref().err().is_none_or(|it| it.status() == hyper::StatusCode::NOT_FOUND);
        if is_permanent && is_hidden { self.delete_once(&name, version, true).await } else { soft }
    }

    async fn delete_once(self, name: &str, version: Option<i32>, is_permanent: bool) -> Result<(), Refusal> {
        let (store, caller) = (&self.registry.store, self.rights.0);
        let subject = |state: &State| self.rights.subject(state, Operation::Delete, name).map(String::from);
        if version.is_some() {
            store.change(caller, |it| delete::version(it, &subject(it)?, version, is_permanent)).await.map(drop)
        } else {
            store.change(caller, |it| delete::subject(it, &subject(it)?, is_permanent)).await.map(drop)
        }
    }
}
