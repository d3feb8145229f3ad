//! A set of versions, and the order in which they refer to each other. Pure.

use std::collections::{BTreeMap, BTreeSet};

use weir_schema::{Format, InvalidSchema, Origin, References, Schema, Target};

use super::stored::Reference;
use super::{Definition, Place, Stored};

/// Versions of one registry.
#[derive(Debug, Default)]
pub struct Catalog {
    pub versions: BTreeMap<Place, Stored>,
}

impl Catalog {
    /// The `roots` and all that they refer to, each once and after its references. Versions that are not here are left out,
    /// and a circle is cut.
    pub fn references_first(&self, roots: impl DoubleEndedIterator<Item = Place>) -> Vec<(&Place, &Stored)> {
        let (mut ordered, mut seen) = (Vec::new(), BTreeSet::new());
        let mut stack: Vec<_> = roots.rev().map(|place| (place, false)).collect();
        while let Some((place, has_references)) = stack.pop() {
            let Some((known, stored)) = self.versions.get_key_value(&place) else { continue };
            if has_references {
                ordered.push((known, stored));
            } else if seen.insert(known) {
                stack.push((place, true));
                stack.extend(stored.definition.references.iter().rev().map(|it| (it.place(&known.subject), false)));
            }
        }
        ordered
    }

    /// Parses a schema of `subject` whose references are here.
    pub fn parse(&self, subject: &str, definition: &Definition) -> Result<Schema, InvalidSchema> {
        let unknown = || InvalidSchema(format!("its type {} is unknown", definition.type_name()));
        let format = Format::from_name(definition.type_name()).ok_or_else(unknown)?;
        let references = References::follow(self.targets(subject, definition)?, |subject, version| {
            self.targets(subject, &self.versions[&Place { subject: subject.to_owned(), version }].definition)
        })?;
        references.parse(format, &definition.schema, Origin::Stored)
    }

    fn targets<'a>(
        &'a self,
        subject: &str,
        definition: &'a Definition,
    ) -> Result<Vec<Target<'a, &'a str>>, InvalidSchema> {
        let target = |reference: &'a Reference| {
            let place = reference.place(subject);
            let missing = || InvalidSchema(format!("it refers to {place}, which does not exist"));
            let (Place { subject, version }, stored) = self.versions.get_key_value(&place).ok_or_else(missing)?;
            Ok(Target { name: &reference.name, subject, version: *version, text: &*stored.definition.schema })
        };
        definition.references.iter().map(target).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_version_comes_once_after_its_references_even_in_a_circle() {
        let version = |(subject, targets): (&str, &str)| {
            let references = targets.chars().map(|it| format!("{it}={it}:1").parse().unwrap()).collect();
            let definition = Definition { references, ..Definition::default() };
            (Place { subject: subject.to_owned(), version: 1 }, Stored { definition, ..Stored::default() })
        };
        let catalog = Catalog { versions: [("a", "bc"), ("b", "d"), ("c", "dx"), ("d", "a")].map(version).into() };
        let ordered = catalog.references_first(catalog.versions.keys().cloned());
        assert_eq!(ordered.iter().map(|(place, _)| &*place.subject).collect::<String>(), "dbca");
    }
}
