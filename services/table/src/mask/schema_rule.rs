//! A mask's rule with the names that one schema gives to the masked fields.
//!
//! A path may name a field as any version of the subject does. Avro links the names of a field by aliases, and Protobuf
//! by the field's number. A Protobuf field also answers to its `json_name`.

use std::collections::BTreeSet;
use std::iter::once;
use std::sync::Arc;

use weir_schema::shape::{Form, ROOT, Shape};
use weir_schema::{Schema, Walker};

use super::probe::Probe;
use super::rule::{Field, Rule, is_same};
use super::{Layouts, Mask, Part, Rewrite};

/// The rule for the keys or values that have one schema and message.
pub struct SchemaRule {
    pub(crate) rule: Rule,
    /// One for each [reading](Walker::reading) of the message.
    probes: Vec<Probe>,
}

impl std::fmt::Debug for SchemaRule {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.rule.fmt(to)
    }
}

impl SchemaRule {
    /// `versions` are those of the schema's subject. Returns `None` if the mask names no field of this part, or if the
    /// schema has no such message.
    pub fn new(
        mask: &Mask,
        part: Part,
        schema: &Arc<Schema>,
        message: &[u32],
        versions: &[Arc<Schema>],
    ) -> Option<Self> {
        let layouts = Some(part.layouts(mask)).filter(|layouts| layouts.bare.is_within())?;
        let name = schema.record_name(message);
        // Field numbers mean the same only in versions of the same message.
        let counterpart = |version: &Arc<Schema>| {
            let message = name.as_deref().and_then(|name| version.message_named(name));
            Walker::new(version, &message.unwrap_or_default(), 0).ok()
        };
        let mut walkers = vec![Walker::new(schema, message, 0).ok()?];
        walkers.extend(versions.iter().filter(|version| !Arc::ptr_eq(version, schema)).filter_map(counterpart));
        let mut rule = Versions(&walkers).rule(layouts);
        walkers.truncate(1);
        if schema.format() == weir_schema::Format::Protobuf
            && let Ok(second) = Walker::new(schema, message, 1)
        {
            walkers.push(second);
            rule.merge(&Versions(&walkers[1..]).rule(layouts));
        }
        Some(Self { probes: walkers.into_iter().map(|walker| Probe::new(walker, &rule)).collect(), rule })
    }

    /// Whether the schema has no field that the mask may mean.
    pub fn is_keep(&self) -> bool {
        self.rule.is_keep()
    }

    /// The indexes of the paths that a record of this schema can match.
    pub fn possible_paths(&self) -> BTreeSet<usize> {
        self.probes.iter().flat_map(Probe::possible_paths).collect()
    }

    /// The paths of all fields of the schema.
    pub fn field_paths(&self) -> Vec<String> {
        self.probes[0].field_paths()
    }

    /// The indexes of the paths that a payload of Avro or Protobuf matches.
    pub(crate) fn matched(&self, rewrite: &Rewrite<'_>, reading: usize, payload: &[u8]) -> Vec<usize> {
        self.probes.get(reading).map(|probe| probe.matched(rewrite, payload)).unwrap_or_default()
    }
}

/// The versions of a schema. The rule is made for the first.
struct Versions<'a>(&'a [Walker]);

/// A shape in one of the versions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    version: usize,
    index: usize,
}

impl Versions<'_> {
    fn rule(&self, layouts: &Layouts) -> Rule {
        let shapes = self.0[0].shapes();
        let rule = layouts.for_fields(shapes[ROOT].children.iter().map(|child| &*shapes[*child].name));
        self.resolve(rule, (0..self.0.len()).map(|version| Place { version, index: ROOT }).collect())
    }

    /// Adds the first version's names to the rule for the values at `places`, and drops the guesses that it cannot match.
    fn resolve(&self, rule: &Rule, places: Vec<Place>) -> Rule {
        if !rule.is_within() {
            return rule.clone();
        }
        let contents = self.contents(places);
        let of_form = |form| contents.iter().copied().filter(move |place| self.shape(*place).form == form);
        let fields: Vec<_> = of_form(Form::Record).flat_map(|record| self.children(record)).collect();
        let map_values: Vec<_> = of_form(Form::Map).filter_map(|map| self.children(map).nth(1)).collect();
        let takes_any_name =
            [Form::Map, Form::Json, Form::Envelope].into_iter().flat_map(of_form).any(|it| it.version == 0);

        let mut resolved = Rule::Keep;
        let mut renamed = Vec::new();
        for field in rule.among(fields.iter().map(|place| &self.shape(*place).name)).fields() {
            let same = self.same_fields(&field.name, &fields);
            let mut inner = self.resolve(&field.rule, [&same[..], &map_values[..]].concat());
            if takes_any_name {
                inner.merge(&field.rule);
            }
            let field = Field { rule: inner, ..field.clone() };
            renamed.extend(same.iter().filter(|it| it.version == 0).map(|it| field.named(&self.shape(*it).name)));
            if takes_any_name || !field.is_guess {
                resolved.merge_field(&field);
            }
        }
        // These come last, so that a path with the field's own name decides between a hash and an omission.
        renamed.iter().for_each(|field| resolved.merge_field(field));
        resolved
    }

    /// The shapes at `places`, after passing through lists, unions and recursions.
    fn contents(&self, mut places: Vec<Place>) -> BTreeSet<Place> {
        let mut seen = BTreeSet::new();
        while let Some(place) = places.pop() {
            let shape = self.shape(place);
            match shape.repeats {
                Some(index) => places.push(Place { index, ..place }),
                None if seen.insert(place) && matches!(shape.form, Form::List | Form::Union) => {
                    places.extend(self.children(place));
                }
                None => {}
            }
        }
        seen
    }

    /// The `fields` that have this name, and those that an alias or a number links to them.
    fn same_fields(&self, name: &str, fields: &[Place]) -> Vec<Place> {
        let names = |place: Place| once(&self.shape(place).name).chain(&self.shape(place).aliases);
        let (mut same, mut rest): (Vec<_>, Vec<_>) =
            fields.iter().copied().partition(|place| names(*place).any(|it| is_same(it, name)));
        loop {
            let numbers: BTreeSet<_> = same.iter().filter_map(|place| self.shape(*place).number).collect();
            let known: BTreeSet<_> = same.iter().flat_map(|place| names(*place)).collect();
            let count = same.len();
            same.extend(rest.extract_if(.., |place| match self.shape(*place).number {
                Some(number) => numbers.contains(&number),
                None => names(*place).any(|it| known.contains(it)),
            }));
            if same.len() == count {
                return same;
            }
        }
    }

    fn shape(&self, place: Place) -> &Shape {
        &self.0[place.version].shapes()[place.index]
    }

    fn children(&self, place: Place) -> impl Iterator<Item = Place> {
        self.shape(place).children.iter().map(move |&index| Place { index, ..place })
    }
}
