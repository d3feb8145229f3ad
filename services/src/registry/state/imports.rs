//! Collects the schemas that one refers to, so that it can be parsed without the state.

use std::sync::Arc;

use weir_schema::{InvalidSchema, References, Target};

use super::{Content, State};
use crate::registry::api::Reference;
use crate::registry::names;

/// The versions that a schema refers to.
pub(crate) type Imports = References<Text>;

/// The text of a stored schema.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Text(Arc<Content>);

impl AsRef<str> for Text {
    fn as_ref(&self) -> &str {
        &self.0.text
    }
}

impl State {
    /// Follows the `references` of a schema in `context`.
    pub(crate) fn imports(&self, context: &str, references: &[Reference]) -> Result<Imports, InvalidSchema> {
        References::follow(self.targets(context, references)?, |subject, version| {
            let entry = self.entry(subject, version).expect("a target is a version of this state");
            self.targets(entry.context(), &entry.content.extras().references)
        })
    }

    fn targets<'a>(
        &'a self,
        context: &str,
        references: &'a [Reference],
    ) -> Result<Vec<Target<'a, Text>>, InvalidSchema> {
        let target = |reference: &'a Reference| {
            let entry = self.entry(&names::qualify(context, &reference.subject), reference.version);
            let entry = entry.ok_or_else(|| reference.missing())?;
            let text = Text(entry.content.clone());
            Ok(Target { name: &reference.name, subject: &entry.subject, version: entry.version, text })
        };
        references.iter().map(target).collect()
    }
}
