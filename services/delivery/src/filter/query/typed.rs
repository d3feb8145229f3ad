//! JSON together with its type. The type tells a field, which may have two names, from the key of a map, which has one. It
//! also gives a value its [`Meaning`]. Searches and the console's columns both follow a path here.

use weir_json::{Json, Kind};
use weir_schema::shape::{Form, ROOT, Shape};
use weir_schema::{Branched, Format, Logical, Walker};
use weir_table::connect::Wrapper;
use weir_table::entry::without_mark;
use weir_table::rows::Encoding;

use super::meaning::Meaning;
use super::path::MAX_NAMES;
use crate::filter::comparison::Scalar;
use crate::filter::pattern::Rule;

/// The deepest nesting that is followed. Each name of a path may lead into an array.
const MAX_DEPTH: usize = 2 * MAX_NAMES;

/// A key, a value, or a part of one.
#[derive(Clone, Copy)]
pub struct Typed<'a> {
    json: Json<'a>,
    declared: Type<'a>,
    depth: usize,
    /// The document that `json` is a slice of, if the branches of its unions are known.
    branched: Option<&'a Branched>,
}

#[derive(Clone, Copy)]
enum Type<'a> {
    Unknown,
    /// A shape of Avro or Protobuf.
    Shape(&'a Walker, usize),
    /// A schema of Kafka Connect.
    Connect(Json<'a>),
    /// Connect's wrapper itself.
    Wrapper(Wrapper<'a>),
}

impl<'a> Typed<'a> {
    /// A whole key or value. Without the `walker` of a schema, only Connect's wrapper gives it a type.
    pub fn parse(document: &'a [u8], walker: Option<&'a Walker>) -> Option<Self> {
        let json = Json::parse(without_mark(document))?;
        Some(match walker.filter(|it| it.format() != Format::Json) {
            Some(walker) => Self::of_shape(json, walker, ROOT),
            None => Self {
                json,
                declared: Wrapper::of(json).map_or(Type::Unknown, Type::Wrapper),
                depth: 0,
                branched: None,
            },
        })
    }

    /// A whole key or value from [`Walker::branched`].
    pub fn of_branched(document: &'a Branched, walker: &'a Walker) -> Option<Self> {
        let json = Json::parse(document.json())?;
        let branched = Some(document);
        Some(Self {
            json,
            declared: Type::Shape(walker, resolved(walker.shapes(), ROOT, json, branched)),
            depth: 0,
            branched,
        })
    }

    pub(super) fn of_shape(json: Json<'a>, walker: &'a Walker, shape: usize) -> Self {
        Self {
            json,
            declared: Type::Shape(walker, resolved(walker.shapes(), shape, json, None)),
            depth: 0,
            branched: None,
        }
    }

    /// Its JSON.
    pub fn json(self) -> Json<'a> {
        self.json
    }

    /// The values at `names`. An array on the way gives several.
    pub fn values(self, names: &[String]) -> Vec<Self> {
        let mut values = Vec::new();
        self.any_at(names, &mut |value| {
            values.push(value);
            false
        });
        values
    }

    /// Its meaning, if it has a logical type.
    pub fn meaning(self) -> Option<Meaning> {
        match self.declared {
            Type::Unknown => None,
            Type::Wrapper(wrapper) => self.payload(wrapper).meaning(),
            Type::Connect(schema) => {
                let parameter = |name: &str| schema.get("parameters")?.get(name)?.as_str()?.parse().ok();
                Meaning::of(self.json, Logical::named(&schema.get("name")?.as_str()?, parameter)?, Encoding::Base64)
            }
            Type::Shape(walker, index) => match (walker.format(), walker.shapes()[index].form) {
                (Format::Avro, _) => Meaning::of(self.json, walker.logical(index)?, Encoding::Latin1),
                (_, Form::Decimal { .. }) => Some(Meaning::Duration(self.json.as_str()?.strip_suffix('s')?.to_owned())),
                _ => Meaning::of(self.json, walker.logical(index)?, Encoding::Base64),
            },
        }
    }

    /// Whether a value at `names` meets `rule`, which is a demand on a single value.
    pub(super) fn meets(self, names: &[String], rule: &Rule) -> bool {
        self.any_at(names, &mut |value| match (value.meaning(), rule) {
            _ if value.json.kind() == Kind::Array => value.items().any(|item| item.meets(&[], rule)),
            (Some(meaning), Rule::OneOf(all)) => {
                all.iter().any(|it| meaning.meets(it, Scalar::of(value.json).as_ref()))
            }
            _ => rule.matches(Some(value.json), 0),
        })
    }

    /// Whether the meaning of any value inside it passes `test`.
    pub(super) fn has_meaning(self, test: &mut dyn FnMut(&Meaning) -> bool) -> bool {
        if self.depth > MAX_DEPTH || matches!(self.declared, Type::Unknown) {
            return false;
        }
        if let Some(meaning) = self.meaning() {
            return test(&meaning);
        }
        let members =
            self.json.members().filter_map(|(name, json)| Some(self.inner(json, self.type_of(&name.as_str()?))));
        members.chain(self.items()).any(|inner| inner.has_meaning(test))
    }

    fn any_at(self, names: &[String], test: &mut dyn FnMut(Self) -> bool) -> bool {
        if self.depth > MAX_DEPTH {
            return false;
        }
        let Some((first, rest)) = names.split_first() else { return test(self) };
        if let Type::Wrapper(wrapper) = self.declared
            && self.payload(wrapper).any_at(names, test)
        {
            return true;
        }
        match (self.json.kind(), first.parse::<usize>()) {
            (Kind::Array, Ok(index)) => self.items().nth(index).is_some_and(|item| item.any_at(rest, test)),
            (Kind::Array, Err(_)) => self.items().any(|item| item.any_at(names, test)),
            // A member's own name may have dots.
            _ => (1..=names.len()).any(|count| {
                self.member(&names[..count].join(".")).is_some_and(|member| member.any_at(&names[count..], test))
            }),
        }
    }

    fn member(self, name: &str) -> Option<Self> {
        let declared = self.type_of(name);
        let json = match (self.declared, declared) {
            (Type::Shape(walker, outer), Type::Shape(_, field)) if walker.shapes()[outer].form == Form::Record => {
                let field = &walker.shapes()[field];
                [&field.name].into_iter().chain(&field.aliases).find_map(|name| self.json.get(name))
            }
            _ => self.json.get(name),
        };
        Some(self.inner(json?, declared))
    }

    /// The type of the member with this name.
    fn type_of(self, name: &str) -> Type<'a> {
        let declared = match self.declared {
            Type::Unknown => None,
            Type::Wrapper(wrapper) => (name == "payload").then_some(Type::Connect(wrapper.schema)),
            Type::Connect(schema) => {
                let mut fields = schema.get("fields").into_iter().flat_map(Json::items);
                let field = fields.find(|it| it.get("field").and_then(Json::as_str).is_some_and(|it| it == name));
                field.or_else(|| schema.get("values")).map(Type::Connect)
            }
            Type::Shape(walker, index) => {
                let shapes = walker.shapes();
                let child = match shapes[index].form {
                    Form::Record => child_named(shapes, index, name),
                    Form::Map => shapes[index].children.last().copied(),
                    // The full name of a record tags it among several.
                    Form::Union => child_named(shapes, index, name)
                        .or_else(|| child_named(shapes, index, name.rsplit_once('.')?.1)),
                    _ => None,
                };
                child.map(|child| Type::Shape(walker, child))
            }
        };
        declared.unwrap_or(Type::Unknown)
    }

    fn items(self) -> impl Iterator<Item = Self> {
        let declared = match self.declared {
            Type::Connect(schema) => schema.get("items").map_or(Type::Unknown, Type::Connect),
            Type::Shape(walker, index) if walker.shapes()[index].form == Form::List => {
                Type::Shape(walker, walker.shapes()[index].children[0])
            }
            _ => Type::Unknown,
        };
        self.json.items().map(move |item| self.inner(item, declared))
    }

    fn payload(self, wrapper: Wrapper<'a>) -> Self {
        self.inner(wrapper.payload, Type::Connect(wrapper.schema))
    }

    fn inner(self, json: Json<'a>, mut declared: Type<'a>) -> Self {
        if let Type::Shape(walker, index) = &mut declared {
            *index = resolved(walker.shapes(), *index, json, self.branched);
        }
        Self { json, declared, depth: self.depth + 1, branched: self.branched }
    }
}

/// Whether a document begins like the wrapper of Kafka Connect.
pub(super) fn may_be_wrapper(document: &[u8]) -> bool {
    let members = without_mark(document).trim_ascii_start().strip_prefix(b"{").unwrap_or_default().trim_ascii_start();
    members.starts_with(br#""schema""#) || members.starts_with(br#""payload""#)
}

/// The field or branch of a shape that has this name or alias.
pub(super) fn child_named(shapes: &[Shape], parent: usize, name: &str) -> Option<usize> {
    let mut children = shapes[parent].children.iter().copied();
    let declared = children.clone().find(|child| shapes[*child].name == name);
    declared.or_else(|| children.find(|child| shapes[*child].aliases.iter().any(|alias| alias == name)))
}

/// The shape that describes `json`: the start of a recursion, or the branch of a union that is known or alone fits.
fn resolved(shapes: &[Shape], index: usize, json: Json<'_>, branched: Option<&Branched>) -> usize {
    let original = |index: usize| shapes[index].repeats.unwrap_or(index);
    let index = original(index);
    if shapes[index].form != Form::Union {
        return index;
    }
    if let Some(branched) = branched {
        let branch = branched.branch_of(json.text()).and_then(|place| shapes[index].children.get(place));
        return branch.copied().map_or(index, original);
    }
    let kind_of = |branch: usize| match shapes[branch].form {
        Form::Null => Kind::Null,
        Form::Boolean => Kind::Boolean,
        Form::String | Form::Bytes => Kind::String,
        Form::Record | Form::Map => Kind::Object,
        Form::List => Kind::Array,
        _ => Kind::Number,
    };
    let mut fitting = shapes[index].children.iter().copied().map(original).filter(|it| kind_of(*it) == json.kind());
    if let (Some(only), None) = (fitting.next(), fitting.next()) { only } else { index }
}
