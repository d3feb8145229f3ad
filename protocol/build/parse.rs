//! Parses a file of `apis/`, and refuses what shapes and codec could not express.
//!
//! An error begins with the number of its line. A struct can be used only after its last field, so none contains itself.

use std::iter::Peekable;
use std::rc::Rc;
use std::str::FromStr;

use super::description::{Api, Description, Element, Field, Layout, Message, PRIMITIVES, Struct, Versions};

type Result<T> = std::result::Result<T, String>;

/// Spaces for each level of indentation.
const INDENT: usize = 2;

/// A line, with the lines that are indented below it.
struct Line<'a> {
    number: usize,
    indent: usize,
    name: &'a str,
    /// The words after the name that have not been taken yet.
    words: Vec<&'a str>,
    below: Vec<Line<'a>>,
}

/// Adds the entries of one file to `description`.
pub(crate) fn file(text: &str, description: &mut Description) -> Result<()> {
    let lines = text.lines().zip(1..).filter_map(|(text, number)| {
        let mut words = text.split_whitespace();
        let name = words.next().filter(|name| !name.starts_with('#'))?;
        let indent = text.len() - text.trim_start().len();
        Some(Line { number, indent, name, words: words.collect(), below: Vec::new() })
    });
    for mut line in nest(&mut lines.peekable(), 0)? {
        if line.flag("embedded") {
            line.finish()?;
            description.embedded.push(message(line.name.to_owned(), line, false)?);
        } else {
            let api = api(&mut line)?;
            let is_new = description.apis.iter().all(|other| other.key != api.key && other.name != api.name);
            line.require(is_new, "another API has this key or name")?;
            description.apis.push(api);
        }
    }
    Ok(())
}

/// Takes the lines that are indented by `indent`, each with the lines below it.
fn nest<'a>(lines: &mut Peekable<impl Iterator<Item = Line<'a>>>, indent: usize) -> Result<Vec<Line<'a>>> {
    let mut nested = Vec::new();
    while let Some(mut line) = lines.next_if(|line| line.indent + INDENT > indent) {
        line.require(line.indent == indent, "indentation is two spaces a level")?;
        line.below = nest(lines, indent + INDENT)?;
        nested.push(line);
    }
    Ok(nested)
}

fn api(line: &mut Line<'_>) -> Result<Api> {
    let key = line.option("key=", number)?.ok_or_else(|| line.fault("`key=` is missing"))?;
    let versions = line.option("versions=", range)?.filter(|versions| *versions.end() < i16::MAX);
    let versions = versions.ok_or_else(|| line.fault("`versions=FIRST..=LAST` is missing"))?;
    let advertised_from = line.option("advertised=", open_range)?.unwrap_or(*versions.start());
    let flexible_from = line.option("flexible=", open_range)?.unwrap_or(i16::MAX);
    let (has_own_codec, is_kraft) = (line.flag("codec=own"), line.flag("kraft"));
    line.finish()?;
    let [request, response] = match <[Line<'_>; 2]>::try_from(std::mem::take(&mut line.below)) {
        Ok([request, response]) if (request.name, response.name) == ("request", "response") => [request, response],
        _ => return Err(line.fault("`request` and `response` must follow")),
    };
    request.finish().and(response.finish())?;
    let name = line.name.to_owned();
    let request = message(format!("{name}Request"), request, has_own_codec)?;
    let response = message(format!("{name}Response"), response, has_own_codec)?;
    Ok(Api { name, key, versions, advertised_from, flexible_from, has_own_codec, is_kraft, request, response })
}

fn message(name: String, line: Line<'_>, has_own_codec: bool) -> Result<Message> {
    let mut parser = MessageParser { parts: Vec::new(), has_own_codec };
    let body = Struct { name, fields: parser.fields(line.below)? };
    Ok(Message { body, parts: parser.parts })
}

struct MessageParser {
    parts: Vec<Rc<Struct>>,
    has_own_codec: bool,
}

impl MessageParser {
    fn fields(&mut self, lines: Vec<Line<'_>>) -> Result<Vec<Field>> {
        let (mut fields, mut tags) = (Vec::new(), 0..);
        for mut line in lines {
            let field = self.field(&mut line)?;
            line.require(field.tag.is_none() || field.tag == tags.next(), "the tags of a struct count up from 0")?;
            fields.push(field);
        }
        Ok(fields)
    }

    fn field(&mut self, line: &mut Line<'_>) -> Result<Field> {
        let written = line.take(Some).ok_or_else(|| line.fault("the type is missing"))?;
        let not_null = written.trim_end_matches('?');
        let is_nullable = not_null != written;
        let in_brackets = not_null.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let null_option = line.option("null=", open_range)?;
        let field = Field {
            name: line.name.to_owned(),
            element: self.element(in_brackets.unwrap_or(not_null), line)?,
            is_array: in_brackets.is_some(),
            versions: line.take(range).unwrap_or(0..=i16::MAX),
            nullable_from: is_nullable.then(|| null_option.unwrap_or(0)),
            tag: line.option("tag=", number)?,
            default: line.option("default=", |value| Some(value.to_owned()))?,
            is_ignorable: line.flag("ignorable"),
        };
        line.finish()?;
        line.require(is_nullable || null_option.is_none(), "`null=` needs a type with `?`")?;
        let is_for_codec = field.default.is_some() || field.is_ignorable;
        line.require(self.has_own_codec || !is_for_codec, "`default=` and `ignorable` need `codec=own`")?;
        match (&field.element, field.is_array) {
            (Element::Struct(_), false) if is_nullable => {
                let is_plain = field.tag.is_none() && null_option.is_none();
                line.require(is_plain, "a struct that may be null can have neither `tag=` nor `null=`")?;
            }
            (Element::Primitive(primitive), false) if matches!(primitive.layout, Layout::Bool | Layout::Fixed(_)) => {
                line.require(!is_nullable, "this type cannot be null")?;
            }
            (Element::Primitive(primitive), true) if matches!(primitive.layout, Layout::Bool | Layout::Bytes) => {
                return Err(line.fault("there are no arrays of this type"));
            }
            _ => {}
        }
        Ok(field)
    }

    /// Finds a type by its name, or defines it if fields follow below `line`.
    fn element(&mut self, name: &str, line: &mut Line<'_>) -> Result<Element> {
        let fields = self.fields(std::mem::take(&mut line.below))?;
        let primitive = PRIMITIVES.iter().find(|primitive| primitive.name == name).map(Element::Primitive);
        let known =
            primitive.or_else(|| self.parts.iter().find(|part| part.name == name).cloned().map(Element::Struct));
        if fields.is_empty() {
            return known.ok_or_else(|| line.fault(&format!("`{name}` is no known type, and no fields follow")));
        }
        line.require(known.is_none(), &format!("`{name}` is defined already"))?;
        let part = Rc::new(Struct { name: name.to_owned(), fields });
        self.parts.push(part.clone());
        Ok(Element::Struct(part))
    }
}

impl<'a> Line<'a> {
    /// Removes the first word that `parse` accepts.
    fn take<T>(&mut self, parse: impl Fn(&'a str) -> Option<T>) -> Option<T> {
        let (at, value) = self.words.iter().enumerate().find_map(|(at, word)| Some((at, parse(word)?)))?;
        self.words.remove(at);
        Some(value)
    }

    fn flag(&mut self, flag: &str) -> bool {
        self.take(|word| (word == flag).then_some(())).is_some()
    }

    fn option<T>(&mut self, prefix: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Option<T>> {
        let Some(value) = self.take(|word| word.strip_prefix(prefix)) else { return Ok(None) };
        parse(value).map(Some).ok_or_else(|| self.not_understood(&format!("{prefix}{value}")))
    }

    /// Fails if a word has not been taken.
    fn finish(&self) -> Result<()> {
        self.words.first().map_or(Ok(()), |word| Err(self.not_understood(word)))
    }

    fn require(&self, holds: bool, reason: &str) -> Result<()> {
        if holds { Ok(()) } else { Err(self.fault(reason)) }
    }

    fn not_understood(&self, word: &str) -> String {
        self.fault(&format!("`{word}` is not understood"))
    }

    fn fault(&self, reason: &str) -> String {
        format!("{}: {}: {reason}", self.number, self.name)
    }
}

fn number<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}

/// `3..`, `..=9` or `8..=10`.
fn range(text: &str) -> Option<Versions> {
    let (first, last) = text.split_once("..")?;
    let first = if first.is_empty() { 0 } else { number(first)? };
    let last = if last.is_empty() { i16::MAX } else { number(last.strip_prefix('=')?)? };
    (first <= last).then_some(first..=last)
}

/// The 3 of `3..`.
fn open_range(text: &str) -> Option<i16> {
    number(text.strip_suffix("..")?)
}
