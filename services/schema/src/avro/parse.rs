//! Reads texts into a graph of types, as Java's `Schema.Parser` does: a name may be used before its definition, and
//! defined again in the same way. The depth of the JSON bounds the recursion.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;

use serde_json::Number;

use super::decimal::Decimal;
use super::jackson;
use super::literal::Literal;
use super::name::{self, Name};
use super::types::{Attributes, DefaultValue, Enum, Field, Kind, Named, Record, Type, TypeId, Types};
use crate::ordered_json::Json;
use crate::terms::Origin;

/// Keys that are never attributes of a type. Java drops those that mean nothing for its kind.
const TYPE_KEYS: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];

/// Reads one text after another. Each may use the names of the earlier ones.
pub(super) struct Parser {
    types: Types,
    names: HashMap<Name, TypeId>,
    /// Placeholders for the names whose definition has not ended yet.
    undefined: BTreeSet<TypeId>,
    /// The origin of the current text.
    origin: Origin,
}

impl Parser {
    pub(super) fn new() -> Self {
        Self { types: Types::new(), names: HashMap::new(), undefined: BTreeSet::new(), origin: Origin::Stored }
    }

    /// Returns the outermost type of `text`.
    pub(super) fn read(&mut self, text: &str, origin: Origin) -> Result<TypeId, String> {
        self.origin = origin;
        let json = jackson::read(text).map_err(|error| format!("it cannot be read as JSON: {error}"))?;
        let root = self.any(json, &Arc::default())?;
        match self.undefined.first() {
            Some(&id) => Err(format!("the type {} is unknown: define it, or add a reference to it", self.types[id])),
            None => Ok(root),
        }
    }

    pub(super) fn next_id(&self) -> TypeId {
        self.types.next_id()
    }

    pub(super) fn finish(self) -> Types {
        self.types
    }

    fn any(&mut self, json: Json, namespace: &Arc<str>) -> Result<TypeId, String> {
        match json {
            Json::String(name) => self.look_up(&name, namespace),
            Json::Array(branches) => self.union(branches, namespace),
            Json::Object(members) => self.object(Members(members), namespace),
            other => Err(format!("{other} is not a type: give a name in quotes, an object or an array")),
        }
    }

    /// Prefers a type of `namespace` to one without a namespace. A record counts from the start of its definition, as in the
    /// specification; Java 1.12.1 counts it from the end.
    fn look_up(&mut self, text: &str, namespace: &Arc<str>) -> Result<TypeId, String> {
        if let Some(id) = self.types.primitive(text) {
            return Ok(id);
        }
        // The printed text would lose the dot, and could then mean another type.
        if text.starts_with('.') && self.origin == Origin::New {
            return Err(format!("the name \"{text:.200}\" starts with a dot: remove it"));
        }
        let name = Name::new(text, namespace);
        if let Some(&id) = self.names.get(&name).or_else(|| self.names.get(&Name::new(text, &Arc::default()))) {
            return Ok(id);
        }
        name.check(Origin::Stored)?;
        Ok(self.reserve(&name))
    }

    /// Returns the node of `name`, which starts as a placeholder.
    fn reserve(&mut self, name: &Name) -> TypeId {
        *self.names.entry(name.clone()).or_insert_with(|| {
            let named = Named { name: name.clone(), doc: None, aliases: Vec::new() };
            let id = self.types.add(Type { named: Some(named.into()), ..Type::bare(Kind::Null) });
            self.undefined.insert(id);
            id
        })
    }

    fn union(&mut self, branches: Vec<Json>, namespace: &Arc<str>) -> Result<TypeId, String> {
        let ids = branches.into_iter().map(|it| self.any(it, namespace)).collect::<Result<Box<[_]>, _>>()?;
        let mut tags = HashSet::new();
        for branch in ids.iter().map(|&id| &self.types[id]) {
            let tag = match (&branch.kind, &branch.named) {
                (Kind::Union(_), _) => return Err("a union contains a union: merge their branches".to_owned()),
                (_, Some(named)) => (&*named.name.namespace, &*named.name.simple),
                (kind, None) => ("", kind.keyword()),
            };
            if !tags.insert(tag) {
                return Err(format!("a union has the branch {branch} twice"));
            }
        }
        Ok(self.types.add(Type::bare(Kind::Union(ids))))
    }

    fn object(&mut self, mut members: Members, namespace: &Arc<str>) -> Result<TypeId, String> {
        let keyword = members.text("type").ok_or("a type needs \"type\" with a string")?;
        let kind = match keyword.as_str() {
            "record" | "error" | "enum" | "fixed" => return self.definition(&keyword, members, namespace),
            "array" => Kind::Array(self.any(members.take("items").ok_or("an array needs \"items\"")?, namespace)?),
            "map" => Kind::Map(self.any(members.take("values").ok_or("a map needs \"values\"")?, namespace)?),
            other => match Kind::primitive(other) {
                Some(kind) => kind,
                None => return self.look_up(other, namespace),
            },
        };
        Ok(self.types.add(members.into_type(kind, None)))
    }

    fn definition(&mut self, keyword: &str, mut members: Members, enclosing: &Arc<str>) -> Result<TypeId, String> {
        let named = self.named(keyword, &mut members, enclosing)?;
        let (id, name) = (self.reserve(&named.name), &named.name);
        let kind = match keyword {
            "enum" => self.symbols(&mut members),
            "fixed" => size(&mut members),
            _ => self.record(&mut members, &name.namespace, keyword == "error"),
        };
        let kind = kind.map_err(|reason| format!("in {name}: {reason}"))?;
        let defined = members.into_type(kind, Some(named.into()));
        if self.undefined.remove(&id) {
            self.types[id] = defined;
        } else if !self.types.agree(&self.types[id], &defined) {
            return Err(format!("{defined} has two different definitions: rename one, or use the first by its name"));
        }
        Ok(id)
    }

    fn named(&self, keyword: &str, members: &mut Members, enclosing: &Arc<str>) -> Result<Named, String> {
        let text = members.text("name").ok_or_else(|| format!("each {keyword} needs \"name\" with a string"))?;
        let name = Name::new(&text, &members.text("namespace").map_or_else(|| enclosing.clone(), Arc::from));
        name.check(self.origin)?;
        if name.namespace.is_empty() && Kind::primitive(&name.simple).is_some() {
            return Err(format!("{name} is the name of a primitive type: choose another"));
        }
        // Java prints an alias without its leading dot, so that it is stored in the namespace of its type.
        let alias = |text: &String| Name::new(text.trim_start_matches('.'), &name.namespace);
        let aliases = distinct(members.aliases()?.iter().map(alias));
        aliases.iter().try_for_each(|alias| name::check(&alias.simple, self.origin))?;
        Ok(Named { name, doc: members.text("doc"), aliases })
    }

    fn symbols(&self, members: &mut Members) -> Result<Kind, String> {
        let symbols = members.take("symbols").and_then(strings);
        let symbols = symbols.ok_or("an enum needs \"symbols\" with an array of strings")?;
        symbols.iter().try_for_each(|symbol| name::check(symbol, self.origin))?;
        let places = places("symbol", symbols.iter())?;
        let default = members.text("default");
        if self.origin == Origin::New && default.as_ref().is_some_and(|it| !places.contains_key(it)) {
            return Err("the default is not one of the symbols".to_owned());
        }
        Ok(Kind::Enum(Enum { symbols, places, default }.into()))
    }

    fn record(&mut self, members: &mut Members, namespace: &Arc<str>, is_error: bool) -> Result<Kind, String> {
        let Some(Json::Array(items)) = members.take("fields") else {
            return Err("a record needs \"fields\" with an array".to_owned());
        };
        let mut fields = Vec::new();
        for item in items {
            let Json::Object(members) = item else { return Err("each field must be an object".to_owned()) };
            let mut members = Members(members);
            let name = members.text("name").ok_or("each field needs \"name\" with a string")?;
            name::check(&name, self.origin)?;
            fields.push(self.field(&name, members, namespace).map_err(|reason| format!("field {name}: {reason}"))?);
        }
        fields.shrink_to_fit();
        let places = places("field", fields.iter().map(|field| &field.name))?;
        Ok(Kind::Record(Record { fields, places, is_error }.into()))
    }

    fn field(&mut self, name: &str, mut members: Members, namespace: &Arc<str>) -> Result<Field, String> {
        let type_id = self.any(members.take("type").ok_or("it needs \"type\"")?, namespace)?;
        let order = match members.take("order") {
            None => None,
            Some(Json::String(order)) if order.eq_ignore_ascii_case("ascending") => None,
            Some(Json::String(order)) if order.eq_ignore_ascii_case("descending") => Some("descending"),
            Some(Json::String(order)) if order.eq_ignore_ascii_case("ignore") => Some("ignore"),
            Some(_) if self.origin == Origin::Stored => None,
            Some(_) => return Err("\"order\" must be ascending, descending or ignore".to_owned()),
        };
        let default = members.take("default").map(|json| default_value(json, &self.types[type_id].kind));
        let (doc, aliases) = (members.text("doc"), distinct(members.aliases()?.into_iter()));
        aliases.iter().try_for_each(|alias| name::check_length(alias))?;
        Ok(Field { name: name.to_owned(), type_id, doc, default, order, aliases, attributes: members.rest() })
    }
}

/// The members of an object that have not been read yet.
struct Members(Attributes);

impl Members {
    fn take(&mut self, key: &str) -> Option<Json> {
        let place = self.0.iter().position(|member| member.0 == key)?;
        Some(self.0.remove(place).1)
    }

    /// Java treats a member of another JSON type as absent.
    fn text(&mut self, key: &str) -> Option<String> {
        self.take(key).and_then(string)
    }

    fn aliases(&mut self) -> Result<Vec<String>, &'static str> {
        self.take("aliases").map_or(Some(Vec::new()), strings).ok_or("\"aliases\" must be an array of strings")
    }

    fn rest(mut self) -> Attributes {
        self.0.shrink_to_fit();
        self.0
    }

    fn into_type(mut self, kind: Kind, named: Option<Box<Named>>) -> Type {
        self.0.retain(|(key, _)| !TYPE_KEYS.contains(&key.as_str()));
        let decimal = Decimal::declared_by(&self.0).filter(|_| matches!(kind, Kind::Bytes | Kind::Fixed(_)));
        Type { kind, named, attributes: self.rest(), decimal }
    }
}

fn size(members: &mut Members) -> Result<Kind, String> {
    if let Some(Json::Number(size)) = members.take("size")
        && let Some(size) = size.as_u64().filter(|&size| i32::try_from(size).is_ok())
    {
        return Ok(Kind::Fixed(size as usize));
    }
    Err(format!("a fixed type needs \"size\" with a number from 0 to {}", i32::MAX))
}

/// Java reads the default of a float or double also from a string.
fn default_value(mut json: Json, kind: &Kind) -> DefaultValue {
    if let (Json::String(text), Kind::Float | Kind::Double) = (&json, kind)
        && let Some(number) = text.trim().trim_end_matches(['f', 'F', 'd', 'D']).parse().ok().and_then(Number::from_f64)
    {
        json = Json::Number(number);
    }
    DefaultValue { literal: Literal::from(&json), json }
}

fn string(json: Json) -> Option<String> {
    if let Json::String(text) = json { Some(text) } else { None }
}

fn strings(json: Json) -> Option<Vec<String>> {
    if let Json::Array(items) = json { items.into_iter().map(string).collect() } else { None }
}

fn distinct<T: Clone + Eq + Hash>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = HashSet::new();
    items.filter(|item| seen.insert(item.clone())).collect()
}

fn places<'a>(noun: &str, names: impl Iterator<Item = &'a String>) -> Result<HashMap<String, usize>, String> {
    let mut places = HashMap::new();
    for (place, name) in names.enumerate() {
        if places.insert(name.clone(), place).is_some() {
            return Err(format!("the {noun} {name} appears twice"));
        }
    }
    Ok(places)
}
