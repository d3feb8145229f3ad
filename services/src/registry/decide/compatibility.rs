//! Compares a candidate with earlier versions, for a registration and for a test alike.

use weir_schema::{Incompatibility, Policy, RESERVED_PROPERTY, Schema};

use super::candidate::Candidate;
use crate::registry::errors;
use crate::registry::state::{Entry, Level, Strictness, name_of};
use crate::web::Refusal;

impl Candidate<'_> {
    /// The reasons against it: as the successor of `version`, or else as a registration would give them.
    pub(crate) fn test(&self, version: Option<&Entry>) -> Result<Vec<String>, Refusal> {
        let is_registered = self.registered().is_some();
        match (version, &self.flaw) {
            (_, Some(flaw)) if !is_registered => Err(errors::invalid_schema(flaw)),
            (Some(version), _) => Ok([self.reservation_breaches(Some(version)), self.objections_of(version)].concat()),
            (None, _) if is_registered => Ok(Vec::new()),
            (None, _) => Ok(self.objections()),
        }
    }

    /// The breaches of reserved names, and the reasons of the latest version that has any, among those that the level names.
    pub(super) fn objections(&self) -> Vec<String> {
        let count = if self.level().is_transitive() { usize::MAX } else { 1 };
        let compared = self.survey.live().filter(|entry| self.shares_group_with(entry)).take(count);
        let reasons = compared.map(|entry| self.objections_of(entry)).find(|reasons| !reasons.is_empty());
        let latest = self.survey.live().next().map(|entry| &**entry);
        [self.reservation_breaches(latest), reasons.unwrap_or_default()].concat()
    }

    /// `validateFields` applies at every level, and across compatibility groups.
    fn reservation_breaches(&self, previous: Option<&Entry>) -> Vec<String> {
        if self.survey.config.validate_fields != Some(true) {
            return Vec::new();
        }
        let reserved = self.content.extras().property(RESERVED_PROPERTY).unwrap_or_default();
        let before = previous.and_then(|entry| entry.property(RESERVED_PROPERTY)).unwrap_or_default();
        self.schema.reservation_breaches(reserved, before).iter().map(as_reason).collect()
    }

    fn objections_of(&self, entry: &Entry) -> Vec<String> {
        if self.level() == Level::None || !self.shares_group_with(entry) {
            return Vec::new();
        }
        let mut reasons = match self.parser.parse(entry) {
            Ok(old) => self.differences(&old),
            Err(fault) => {
                let description = format!("the old schema cannot be read ({fault}): delete it, or use the level NONE");
                vec![format!("{{errorType:'OLD_SCHEMA_INVALID', description:'{description}'}}")]
            }
        };
        if !reasons.is_empty() {
            reasons.push(format!("{{oldSchemaVersion: {}}}", entry.version));
            reasons.push(format!("{{compatibility: '{}'}}", name_of(self.level())));
        }
        reasons
    }

    fn differences(&self, old: &Schema) -> Vec<String> {
        let policy = match self.survey.config.compatibility_policy {
            Some(Strictness::Lenient) => Policy::Lenient,
            Some(Strictness::Strict) | None => Policy::Strict,
        };
        let mut reasons = Vec::new();
        if self.level().new_reads_old() {
            reasons.extend(self.schema.incompatibilities(old, policy).iter().map(|it| describe(it, "new")));
        }
        if self.level().old_reads_new() {
            reasons.extend(old.incompatibilities(&self.schema, policy).iter().map(|it| describe(it, "old")));
        }
        reasons
    }

    fn level(&self) -> Level {
        self.survey.config.compatibility_level.unwrap_or_default()
    }

    /// `compatibilityGroup` names a property. Versions that differ in it are not compared.
    fn shares_group_with(&self, entry: &Entry) -> bool {
        let group = self.survey.config.compatibility_group.as_deref();
        group.is_none_or(|name| entry.property(name) == self.content.extras().property(name))
    }
}

fn describe(found: &Incompatibility, reader: &str) -> String {
    let description = format!("{} (the reader is the {reader} schema)", found.description);
    as_reason(&Incompatibility { description, ..found.clone() })
}

fn as_reason(Incompatibility { rule, path, description }: &Incompatibility) -> String {
    format!("{{errorType:'{rule}', description:'{description}', additionalInfo:'{path}'}}")
}

/// A reason without the punctuation that Confluent's clients expect.
pub(crate) fn in_words(reason: &str) -> String {
    let reason = reason.trim_end_matches(['\'', '}']);
    match reason.split_once("description:'") {
        Some((_, description)) => description.replace("', additionalInfo:'", ", at "),
        None => {
            reason.replace("{oldSchemaVersion:", "compared with version").replace("{compatibility: '", "by the level ")
        }
    }
}
