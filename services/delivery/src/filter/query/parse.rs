//! Reads a query.
//!
//! ```text
//! query      = all {"or" all}
//! all        = single {"and" single}
//! single     = "not" single | "(" query ")" | FIELD comparison | "text in quotes"
//! comparison = SIGN value | ["not"] ("in" "(" value {"," value} ")" | "contains" value | "like" value | "exists")
//!            | "is" ["not"] "null"
//! ```
//!
//! Input that is no query and has no operator is one text to look for. Input with an operator is a query or an error.

use weir_admin::records::payload::Part;

use super::condition::{Condition, Demand, Field, on_field};
use super::path::FieldPath;
use super::text::Text;
use super::tokens::{self, Token};
use crate::filter::comparison::{Comparison, Scalar, sides_of};
use crate::filter::like::{self, Like};
use crate::filter::order::{Bound, lacks_zone};
use crate::filter::pattern::Rule;

/// The most comparisons and texts in a query.
const MAX_CONDITIONS: usize = 16;
/// The deepest nesting of parentheses and of `not`.
const MAX_DEPTH: usize = 16;
/// The tokens that make input a query. `not`, `in` and `is` are too common in texts.
const OPERATORS: [&str; 13] =
    ["=", "!=", "<", "<=", ">", ">=", "~", "and", "or", "contains", "like", "between", "matches"];
const COMPARISON: &str = "=, !=, <, <=, >, >=, in, contains, like or exists";
const ESCAPES: &str =
    r"In quotes, a backslash begins an escape: \t is a tab, and \n a line break. Write \\ for each backslash.";
const TEXT_ORDER: &str = "The value after < or > was taken for a text: it is compared character by character, \
    and never with a number. Write a number like 1000.5, and a date like 2026-01-02. For fields in other formats, use SQL.";
const BAR: &str = "| was taken for a part of the text. For one of several values, write a in (1, 2).";
const BACKTICKS: &str = "Backticks were taken for a part of the text. Put a text in double quotes.";
const NO_VALUE: &str = "None, nil and undefined are taken for texts. For a field without a value, write a = null.";
const WHOLE_VALUE: &str = "a query cannot compare a whole array or object: write a = 1 for an item, a.b = 1 for a field, \
    or a not exists for an array that is empty or absent";

/// The reason why a query is not understood, and the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct QueryError(pub(super) String);

/// The things that a query looks for, so that a page can show and mark them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outline {
    /// The fields and headers that it compares, as they are written.
    pub fields: Vec<String>,
    /// The texts that it looks for anywhere in a record.
    pub texts: Vec<String>,
    /// Whether the whole input was taken for one text.
    pub is_text: bool,
    /// Whether a record may match although it fails one of the conditions.
    pub has_alternatives: bool,
    /// Whether it has a date or a time without a zone, which is taken as UTC.
    pub assumes_utc: bool,
    /// A remark if it may have been read otherwise than it was meant.
    pub doubt: Option<&'static str>,
    /// The first value without quotes that looks like the name of a field.
    bare_word: Option<String>,
}

impl Outline {
    /// A remark if the user may have meant to compare two fields.
    pub fn word_remark(&self) -> Option<String> {
        let word = self.bare_word.as_ref()?;
        Some(format!("“{word:.40}” was taken for a text, as if it had quotes. To compare two fields, use SQL."))
    }
}

/// Checks a query.
pub fn outline(query: &str) -> Result<Outline, QueryError> {
    parse(query, &mut Vec::new()).map(|(_, outline)| outline)
}

/// Reads a query, and adds its demands on keys and values to `fields`.
pub(super) fn parse(query: &str, fields: &mut Vec<Field>) -> Result<(Condition, Outline), QueryError> {
    let query = query.trim();
    if query.is_empty() {
        return Err(QueryError(r#"the query is empty: write a text, or a condition such as status = "PAID""#.into()));
    }
    let tokens = tokens::split(query);
    let known_fields = fields.len();
    let mut parser = Parser { rest: &tokens, fields, outline: Outline::default(), conditions: 0 };
    let parsed = parser
        .query(0)
        .and_then(|it| if parser.rest.is_empty() { Ok(it) } else { parser.expected("“and” or “or”") });
    let Parser { outline, fields, .. } = parser;
    let has_operator = tokens.iter().any(|token| OPERATORS.iter().any(|it| token.is(it)))
        || tokens.windows(2).any(|pair| {
            pair[0].is("in") && (pair[1].is("(") || matches!(pair[1], Token::Word(it) if it.starts_with('[')))
        });
    match parsed {
        Ok(condition) => Ok((condition, outline)),
        Err(cause) if has_operator && tokens.len() > 1 => {
            Err(QueryError(format!("{cause}. To look for a text with blanks or operators, put it in double quotes")))
        }
        Err(_) => {
            fields.truncate(known_fields);
            let outline = Outline {
                texts: vec![query.to_owned()],
                is_text: true,
                assumes_utc: lacks_zone(query),
                ..Outline::default()
            };
            Ok((Condition::Text(Text::in_any_case(query).into()), outline))
        }
    }
}

struct Parser<'a> {
    rest: &'a [Token<'a>],
    fields: &'a mut Vec<Field>,
    outline: Outline,
    conditions: usize,
}

impl Parser<'_> {
    fn query(&mut self, depth: usize) -> Result<Condition, QueryError> {
        let mut any = Vec::new();
        loop {
            let mut all = vec![self.single(depth)?];
            while self.take("and") {
                all.push(self.single(depth)?);
            }
            any.push(Condition::joined(all, Condition::All));
            if !self.take("or") {
                return Ok(Condition::joined(any, Condition::Any));
            }
            self.outline.has_alternatives = true;
        }
    }

    fn single(&mut self, depth: usize) -> Result<Condition, QueryError> {
        if depth > MAX_DEPTH || self.conditions == MAX_CONDITIONS {
            return Err(QueryError(format!("a query has at most {MAX_CONDITIONS} conditions, {MAX_DEPTH} deep")));
        }
        if self.take("not") {
            self.outline.has_alternatives = true;
            return Ok(Condition::Not(self.single(depth + 1)?.into()));
        }
        if self.take("(") {
            let inside = self.query(depth + 1)?;
            return if self.take(")") { Ok(inside) } else { self.expected("a closing parenthesis") };
        }
        self.conditions += 1;
        let stands_alone = self.rest.get(1).is_none_or(|next| ["and", "or", ")"].iter().any(|it| next.is(it)));
        let is_text = stands_alone && matches!(self.rest.first(), Some(Token::Quoted(_)));
        let name = self.value("a field, or a text in quotes")?;
        if is_text {
            let text = Text::in_any_case(&name);
            self.outline.texts.push(name);
            return Ok(Condition::Text(text.into()));
        }
        // A header with a null value exists, and is null.
        let is_about_existence = self.rest.iter().find(|it| !it.is("not")).is_some_and(|it| it.is("exists"));
        let before = self.rest;
        let (demand, is_negated) = self.comparison(&name)?;
        let taken = &before[..before.len() - self.rest.len()];
        if let Some(word) = taken.iter().find_map(|token| possible_field(token, &name)) {
            self.outline.bare_word.get_or_insert_with(|| word.to_owned());
        }
        let condition = self.on(&name, demand, is_about_existence)?;
        Ok(if is_negated { Condition::Not(condition.into()) } else { condition })
    }

    /// The demand after a field's name, and whether the record must fail it.
    fn comparison(&mut self, name: &str) -> Result<(Demand, bool), QueryError> {
        if self.take("~") {
            return Err(QueryError(r#"a query has no regular expressions: write name like "a*z""#.into()));
        }
        if let Some(sign) = ["<", "<=", ">", ">="].into_iter().find(|sign| self.take(sign)) {
            let sides = sides_of(sign).expect("these are its signs");
            let bound = self.bound()?;
            return Ok((Demand::ordered(sides, &bound), false));
        }
        if let Some(sign) = ["=", "!=", "is"].into_iter().find(|sign| self.take(sign)) {
            let is_negated = sign == "!=" || sign == "is" && self.take("not");
            return match self.rest.first() {
                Some(null) if null.is("null") => {
                    self.take("null");
                    Ok((Demand::of(Rule::Present), !is_negated))
                }
                _ if sign == "is" => self.expected("null"),
                Some(Token::Word(word)) if word.contains('*') => {
                    Err(QueryError(format!("= takes no wildcard: write {name:.40} like {word:.40}")))
                }
                _ => Ok((Demand::one_of(&self.spellings()?), is_negated)),
            };
        }
        let is_negated = self.take("not");
        let like = |pattern| Demand::of(Rule::OneOf(vec![Comparison::Resembles(pattern)]));
        let demand = if self.take("in") {
            Demand::one_of(&self.list()?)
        } else if self.take("contains") {
            like(Like::containing(&self.value("a text")?))
        } else if self.take("like") {
            let too_long = || QueryError(format!("a pattern with _ has at most {} characters", like::MAX_CHARS));
            like(Like::parse(&self.value("a pattern")?).ok_or_else(too_long)?)
        } else if self.take("exists") {
            Demand::of(Rule::Present)
        } else if self.take("between") {
            let example = if is_negated { "(a < 1 or a > 9)" } else { "a >= 1 and a <= 9" };
            return Err(QueryError(format!("a query has no “between”: write {example}")));
        } else {
            return self.expected(&format!("{COMPARISON} after “{name:.40}”"));
        };
        Ok((demand, is_negated))
    }

    /// Takes the value after `<` or `>`. A text needs quotes: `$800` is a mistyped number, and `profit` may mean a field.
    fn bound(&mut self) -> Result<Bound, QueryError> {
        if let Some(Token::Word(word)) = self.rest.first()
            && matches!(Bound::of(word), Bound::Text(_))
        {
            let hint = if word.starts_with(char::is_alphabetic) { ". To compare two fields, use SQL" } else { "" };
            return self
                .expected("a number, a time such as 2026-01-02T03:04, or a text in quotes")
                .map_err(|cause| QueryError(format!("{cause}{hint}")));
        }
        let bound = Bound::of(&self.value("a number, a time or a text")?);
        self.outline.doubt = self.outline.doubt.or(matches!(bound, Bound::Text(_)).then_some(TEXT_ORDER));
        Ok(bound)
    }

    /// Takes a value for an equality. `TRUE` and `+1` without quotes also get their spelling in JSON.
    fn spellings(&mut self) -> Result<Vec<String>, QueryError> {
        self.outline.doubt = self.outline.doubt.or(self.rest.first().and_then(foreign_syntax));
        let in_json = match self.rest.first() {
            Some(token) if token.is("null") => {
                return Err(QueryError("a list takes no null: write a in (1, 2) or a = null".into()));
            }
            Some(Token::Word(word)) if word.starts_with(['[', '{']) => return Err(QueryError(WHOLE_VALUE.into())),
            Some(Token::Word(word)) if word.ends_with(';') => return self.expected("a value without a semicolon"),
            Some(token @ Token::Word(word)) if token.is("true") || token.is("false") => Some(word.to_lowercase()),
            Some(Token::Word(word)) => word.strip_prefix('+').filter(|it| it.parse::<f64>().is_ok()).map(str::to_owned),
            _ => None,
        };
        let mut spellings = vec![self.value("a value")?];
        spellings.extend(in_json);
        spellings.dedup();
        Ok(spellings)
    }

    fn list(&mut self) -> Result<Vec<String>, QueryError> {
        if !self.take("(") {
            return self.expected(r#"a list such as ("a", "b")"#);
        }
        let mut values = self.spellings()?;
        while self.take(",") {
            values.extend(self.spellings()?);
        }
        if self.take(")") { Ok(values) } else { self.expected("a comma or a closing parenthesis") }
    }

    fn on(&mut self, name: &str, demand: Demand, is_about_existence: bool) -> Result<Condition, QueryError> {
        let path: FieldPath = name.parse().map_err(QueryError)?;
        let has_own_column = matches!(&path, FieldPath::Field(_, names) if names.is_empty()) || path == FieldPath::Time;
        if !has_own_column && !self.outline.fields.iter().any(|known| known == name) {
            self.outline.fields.push(name.to_owned());
        }
        let label = (!has_own_column).then_some(name);
        Ok(match path {
            FieldPath::Time if !fits_timestamp(&demand.rule) => {
                return Err(QueryError(
                    "@time takes a time such as 2026-01-02T03:04, or milliseconds since 1970".into(),
                ));
            }
            FieldPath::Header(name) if is_about_existence => Condition::Header(name, None),
            FieldPath::Time => Condition::Time(demand.rule),
            FieldPath::Header(name) => Condition::Header(name, Some(demand.into())),
            FieldPath::Field(Part::Value, names)
                if let Some(inside) = FieldPath::in_field_called_value(name, &names) =>
            {
                let on = |names| on_field(self.fields, Part::Value, names, demand.clone(), label);
                Condition::Any([names, inside].map(on).into())
            }
            FieldPath::Field(part, names) => on_field(self.fields, part, names, demand, label),
        })
    }

    /// Takes a word or a text in quotes. `wanted` describes it in the error.
    fn value(&mut self, wanted: &str) -> Result<String, QueryError> {
        let text = match self.rest.first() {
            Some(token @ Token::Word(word)) if !token.is("and") && !token.is("or") => (*word).to_owned(),
            Some(Token::Quoted(text)) => {
                // "C:\temp" and "\\host" are valid escapes, but are probably meant as paths.
                if text.contains(char::is_control) || text.starts_with('\\') {
                    self.outline.doubt = Some(ESCAPES);
                }
                text.clone()
            }
            _ => return self.expected(wanted),
        };
        self.rest = &self.rest[1..];
        self.outline.assumes_utc |= lacks_zone(&text);
        Ok(text)
    }

    /// Takes the next token if it is this sign or word.
    fn take(&mut self, wanted: &str) -> bool {
        let is_next = self.rest.first().is_some_and(|token| token.is(wanted));
        if is_next {
            self.rest = &self.rest[1..];
        }
        is_next
    }

    fn expected<T>(&self, wanted: &str) -> Result<T, QueryError> {
        let found = self.rest.first().map_or_else(|| "the end of the query".to_owned(), Token::to_string);
        Err(QueryError(format!("expected {wanted}, but found {found}")))
    }
}

/// A remark on a value without quotes that has a meaning in another language.
fn foreign_syntax(token: &Token<'_>) -> Option<&'static str> {
    match token {
        Token::Word(word) if word.contains('|') => Some(BAR),
        Token::Word(word) if word.starts_with('`') => Some(BACKTICKS),
        Token::Word("None" | "nil" | "undefined") => Some(NO_VALUE),
        _ => None,
    }
}

/// The word of a token in a comparison, if it could name a field as `name` does. `PAID` beside `status` is a constant.
fn possible_field<'a>(token: &Token<'a>, name: &str) -> Option<&'a str> {
    const KEYWORDS: [&str; 9] = ["not", "in", "is", "contains", "like", "exists", "null", "true", "false"];
    let Token::Word(word) = *token else { return None };
    let is_name = word.trim_start_matches(['$', '.', '_', '@']).starts_with(char::is_alphabetic)
        && word.parse::<FieldPath>().is_ok();
    let is_constant = !word.contains(char::is_lowercase) && name.contains(char::is_lowercase);
    (is_name && !is_constant && !KEYWORDS.iter().any(|it| token.is(it))).then_some(word)
}

/// Whether a rule compares only with times and numbers.
fn fits_timestamp(rule: &Rule) -> bool {
    let Rule::OneOf(comparisons) = rule else { return true };
    let fits = |bound: &Bound| matches!(bound, Bound::Number { .. } | Bound::Time { .. });
    comparisons.iter().all(|comparison| match comparison {
        Comparison::Ordered(_, bound) => fits(bound),
        Comparison::Equals(Scalar::Text(text) | Scalar::Word(text)) => fits(&Bound::of(text)),
        _ => false,
    })
}
