//! Finds the names that a query reads, without parsing it. Pure.
//!
//! No right depends on it: a missed name has no view, so the query fails, and a needless one costs only time.

use std::collections::BTreeSet;

use weir_table::types::names::{OFFSET, PARTITION, REST, TIMESTAMP};

/// The suffix of the view with the newest row of each key.
pub(crate) const LATEST: &str = "_latest";
/// The columns that need no content of a record.
pub(crate) const POSITION_COLUMNS: [&str; 3] = [PARTITION, OFFSET, TIMESTAMP];

/// The words that a table's name can follow.
const BEFORE_TABLE: [&str; 11] = [
    "from",
    "join",
    "describe",
    "summarize",
    "pivot",
    "pivot_wider",
    "unpivot",
    "pivot_longer",
    "table",
    "show",
    "copy",
];
/// The words after which a comma no longer separates tables.
const AFTER_TABLES: [&str; 10] =
    ["select", "where", "group", "order", "having", "qualify", "window", "limit", "values", "set"];
const PIVOTS: [&str; 4] = ["pivot", "pivot_wider", "unpivot", "pivot_longer"];
/// Reserved words, which cannot name a field.
const RESERVED: [&str; 14] =
    ["select", "from", "where", "group", "order", "having", "limit", "as", "and", "or", "not", "all", "asc", "desc"];
/// The characters that DuckDB takes for spaces, although Unicode does not.
const INVISIBLE: [char; 5] = ['\u{feff}', '\u{200b}', '\u{200c}', '\u{200d}', '\u{2060}'];

#[derive(Debug, PartialEq)]
enum Token {
    /// Words with dots between them, and whether any is quoted.
    Name(Vec<String>, bool),
    /// The content of a string.
    Text(String),
    Number,
    Symbol(char),
}

impl Token {
    fn is_any(&self, words: &[&str]) -> bool {
        matches!(self, Self::Name(parts, false) if parts.len() == 1 && words.iter().any(|it| parts[0].eq_ignore_ascii_case(it)))
    }
}

/// The tokens of one or more statements.
pub(crate) struct Words(Vec<Token>);

impl Words {
    pub(crate) fn of(mut query: &str) -> Self {
        let mut tokens = Vec::new();
        while let Some(first) = query.chars().next() {
            if let Some(comment) = query.strip_prefix("--") {
                query = comment.split_once(['\n', '\r']).map_or("", |(_, rest)| rest);
            } else if let Some(comment) = query.strip_prefix("/*") {
                query = after_comment(comment);
            } else if let Some((text, rest)) = string(query) {
                query = rest;
                tokens.push(Token::Text(text));
            } else if first.is_ascii_digit() {
                query = query.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '.');
                tokens.push(Token::Number);
            } else if begins_name(first) {
                let (name, rest) = name(query);
                query = rest;
                tokens.push(name);
            } else {
                query = &query[first.len_utf8()..];
                tokens.extend((!first.is_whitespace() && !INVISIBLE.contains(&first)).then_some(Token::Symbol(first)));
            }
        }
        Self(tokens)
    }

    /// The names in the places of tables, each with its parts. Those that a statement creates, or that mean a query of WITH, are left out.
    pub(crate) fn tables(&self) -> Vec<&[String]> {
        let mut found = Vec::new();
        let mut created = Vec::new();
        // For each open parenthesis, whether a comma separates tables there.
        let mut lists_tables = vec![false];
        let mut expects_table = false;
        // The queries of WITH in scope, each with its depth and whether it has ended. Inside itself, its name means a table.
        let mut named: Vec<(&str, usize, bool)> = Vec::new();
        for (place, token) in self.0.iter().enumerate() {
            let is_expected = std::mem::take(&mut expects_table);
            let depth = lists_tables.len() - 1;
            match token {
                Token::Symbol('(') => {
                    named.extend(self.name_of_query(place).map(|name| (name, depth, false)));
                    lists_tables.push(is_expected);
                    expects_table = is_expected;
                }
                Token::Symbol(')') => {
                    lists_tables.truncate(depth.max(1));
                    named.truncate(named.partition_point(|it| it.1 < depth));
                    if let Some(last) = named.last_mut().filter(|it| it.1 + 1 == depth) {
                        last.2 = true;
                    }
                }
                Token::Symbol(';') => {
                    lists_tables = vec![false];
                    named.clear();
                }
                Token::Symbol(',') => expects_table = lists_tables[depth],
                // The alias in `FROM alias: name`.
                Token::Name(..) if self.0.get(place + 1) == Some(&Token::Symbol(':')) => expects_table = is_expected,
                Token::Symbol(':') => expects_table = is_expected,
                _ if token.is_any(&["desc"]) => expects_table = place == 0 || self.0[place - 1] == Token::Symbol(';'),
                _ if token.is_any(&AFTER_TABLES) => lists_tables[depth] = false,
                _ if token.is_any(&BEFORE_TABLE) && !self.follows(place, &["distinct"]) => {
                    lists_tables[depth] |= token.is_any(&["from"]);
                    expects_table = true;
                }
                Token::Name(parts, _) if self.is_created(place) => created.push(without_defaults(parts)),
                Token::Name(parts, _) if is_expected && !self.is_call(place) => {
                    let is_query =
                        parts.len() == 1 && named.iter().any(|it| it.2 && it.0.eq_ignore_ascii_case(&parts[0]));
                    found.extend((!is_query).then_some(without_defaults(parts)));
                }
                _ => {}
            }
        }
        found.retain(|name| !created.iter().any(|it| it.join(".").eq_ignore_ascii_case(&name.join("."))));
        found
    }

    /// Whether it is one plain SELECT that uses no column of its table but [`POSITION_COLUMNS`], as a count does. In doubt it is not.
    pub(crate) fn needs_only_positions(&self) -> bool {
        let tokens = self.0.strip_suffix(&[Token::Symbol(';')]).unwrap_or(&self.0);
        let is_harmless = |(place, token): (usize, &Token)| match token {
            Token::Text(_) | Token::Number => true,
            Token::Symbol('*') => self.is_counted(place),
            Token::Symbol(symbol) => "(),=<>!+-/%".contains(*symbol),
            Token::Name(parts, _) if self.is_call(place) => {
                parts.len() == 1 && !parts[0].eq_ignore_ascii_case("columns")
            }
            Token::Name(..) => {
                token.is_any(&RESERVED)
                    || token.is_any(&POSITION_COLUMNS)
                    || self.follows(place, &["from", "as", "group", "order"])
            }
        };
        self.is_plain_select() && tokens.iter().enumerate().all(is_harmless)
    }

    /// All its names in lower case, if it is one plain SELECT that can use no other column. In doubt it is not.
    pub(crate) fn only_names(&self) -> Option<BTreeSet<String>> {
        let tokens = self.0.strip_suffix(&[Token::Symbol(';')]).unwrap_or(&self.0);
        let from = tokens.iter().position(|token| token.is_any(&["from"]))?;
        let [Token::Name(table, _), after @ ..] = &tokens[from + 1..] else { return None };
        let mut names = BTreeSet::<String>::new();
        for (place, token) in tokens.iter().enumerate() {
            match token {
                Token::Name(parts, _) if place != from + 1 => {
                    names.extend(parts.iter().map(|it| it.to_ascii_lowercase()))
                }
                Token::Symbol('*') if self.is_counted(place) => {}
                Token::Symbol('*' | '#' | ';') => return None,
                _ => {}
            }
        }
        // The name or the alias of a table can stand for its whole row.
        let is_plain = self.is_plain_select()
            && self.count(&BEFORE_TABLE) == 1
            && after.first().is_none_or(|next| next.is_any(&AFTER_TABLES))
            && !names.contains(&table.last()?.to_ascii_lowercase())
            && !names.contains("columns");
        is_plain.then_some(names)
    }

    fn is_plain_select(&self) -> bool {
        self.0.first().is_some_and(|first| first.is_any(&["select"]))
            && self.count(&["select"]) == 1
            && self.count(&["from"]) == 1
    }

    fn is_counted(&self, place: usize) -> bool {
        place > 1 && self.0[place - 2].is_any(&["count"]) && self.is_call(place - 2)
    }

    fn count(&self, words: &[&str]) -> usize {
        self.0.iter().filter(|token| token.is_any(words)).count()
    }

    /// Whether it begins with SHOW, which lists views without reading them.
    pub(crate) fn is_listing(&self) -> bool {
        self.0.first().is_some_and(|first| first.is_any(&["show"]))
    }

    /// Whether it is `DESCRIBE NAME`, which shows columns and no row.
    pub(crate) fn is_description(&self) -> bool {
        matches!(&self.0[..], [first, Token::Name(..)] | [first, Token::Name(..), Token::Symbol(';')] if first.is_any(&["describe", "desc"]))
    }

    /// Whether a part of a name is `name`, in any case.
    pub(crate) fn names(&self, name: &str) -> bool {
        self.0
            .iter()
            .any(|it| matches!(it, Token::Name(parts, _) if parts.iter().any(|part| part.eq_ignore_ascii_case(name))))
    }

    /// Whether a part of a name, or a subscript as in `a['b']`, is exactly `name`.
    pub(crate) fn spells(&self, name: &str) -> bool {
        self.0.windows(2).any(|pair| match pair {
            [_, Token::Name(parts, _)] => parts.iter().any(|part| part == name),
            [Token::Symbol('['), Token::Text(text)] => text == name,
            _ => false,
        })
    }

    /// Whether it may compute with a column. A plain `*` only shows the column, and the other values beside it.
    pub(crate) fn may_use(&self, column: &str) -> bool {
        self.names(column)
            || self.0.iter().any(|token| match token {
                Token::Text(text) => text.eq_ignore_ascii_case(column),
                token => *token == Token::Symbol('#') || token.is_any(&["summarize", "columns", "natural"]),
            })
    }

    /// Whether it may use a list or struct without naming a part of it, as in `unnest(box)` or `box.*`.
    pub(crate) fn takes_whole(&self, column: &str) -> bool {
        let is_column = |parts: &[String]| parts.last().is_some_and(|last| last.eq_ignore_ascii_case(column));
        self.0.iter().any(|token| matches!(token, Token::Name(parts, _) if is_column(parts)))
    }

    /// Whether it names a struct or a map only to read its fields, as in `box.w`, `box['w']` or `box.*`.
    pub(crate) fn takes_only_fields(&self, column: &str) -> bool {
        let is_column = |parts: &[String]| parts.last().is_some_and(|last| last.eq_ignore_ascii_case(column));
        let is_whole = |place: usize| {
            matches!(&self.0[place], Token::Name(parts, _) if is_column(parts))
                && !matches!(self.0.get(place + 1), Some(Token::Symbol('[' | '.')))
        };
        self.names(column) && !(0..self.0.len()).any(is_whole)
    }

    /// Whether it has `SELECT *`, a pivot, or a `FROM` without `SELECT`. It may then sort or group by a column without naming it.
    pub(crate) fn takes_all_columns(&self) -> bool {
        let is_star = |pair: &[Token]| {
            pair[1] == Token::Symbol('*')
                && (pair[0].is_any(&["select", "distinct"]) || matches!(pair[0], Token::Symbol(',' | '.')))
        };
        self.0.windows(2).any(is_star) || self.count(&["from"]) > self.count(&["select"]) || self.count(&PIVOTS) > 0
    }

    /// Whether it reads `_rest` as a whole, or at a path that has `field` in it.
    pub(crate) fn reads_rest_of(&self, field: &str) -> bool {
        let is_rest = |parts: &[String]| parts.last().is_some_and(|last| last.eq_ignore_ascii_case(REST));
        let has_field = |path: &str| {
            path.match_indices(field).any(|(start, _)| {
                !path[..start].ends_with(is_of_word) && !path[start + field.len()..].starts_with(is_of_word)
            })
        };
        (0..self.0.len()).filter(|place| matches!(&self.0[*place], Token::Name(parts, _) if is_rest(parts))).any(
            |place| {
                let following = self.0[place + 1..].iter().take_while(|token| !matches!(token, Token::Name(..)));
                let mut paths = following
                    .filter_map(|it| if let Token::Text(path) = it { Some(path.as_str()) } else { None })
                    .peekable();
                paths.peek().is_none() || paths.any(has_field)
            },
        )
    }

    /// Whether it computes with `column` outside of every `coalesce` that also has the column `other`.
    pub(crate) fn uses_without(&self, column: &str, other: &str) -> bool {
        let mut outer = Vec::new();
        let (mut has_column, mut has_other) = (false, false);
        for (place, token) in self.0.iter().enumerate() {
            match token {
                Token::Symbol('(') => {
                    outer.push((has_column, has_other, self.follows(place, &["coalesce", "ifnull"])));
                    (has_column, has_other) = (false, false);
                }
                Token::Symbol(')') => {
                    let (had_column, had_other, is_coalesce) = outer.pop().unwrap_or_default();
                    has_column &= !(is_coalesce && has_other);
                    has_column |= had_column;
                    has_other |= had_other;
                }
                Token::Name(parts, _) => {
                    let is = |name: &str| parts.last().is_some_and(|last| last.eq_ignore_ascii_case(name));
                    has_column |= is(column) && self.is_operand(place, outer.is_empty());
                    has_other |= is(other);
                }
                _ => {}
            }
        }
        has_column
    }

    /// Whether the name is a value that is neither just shown nor tested for null.
    fn is_operand(&self, place: usize, is_outermost: bool) -> bool {
        let (before, after) = (&self.0[..place], &self.0[place + 1..]);
        let borders = |token: &Token| *token == Token::Symbol(',') || token.is_any(&["select", "from", "as"]);
        let is_shown = is_outermost
            && before.last().is_some_and(borders)
            && after.first().is_some_and(borders)
            && !self.names("group");
        let is_tested = matches!(after, [is, null, ..] if is.is_any(&["is"]) && null.is_any(&["null"]));
        !(is_shown || is_tested || self.is_call(place) || self.follows(place, &["as", "from", "join"]))
    }

    fn follows(&self, place: usize, words: &[&str]) -> bool {
        place > 0 && self.0[place - 1].is_any(words)
    }

    fn is_call(&self, place: usize) -> bool {
        self.0.get(place + 1) == Some(&Token::Symbol('('))
    }

    /// The name in `WITH NAME AS (` or `), NAME AS (`, if that ends at `place`.
    fn name_of_query(&self, place: usize) -> Option<&str> {
        let [before @ .., Token::Name(parts, _), word] = &self.0[..place] else { return None };
        let is_listed = before.ends_with(&[Token::Symbol(')'), Token::Symbol(',')])
            || before.last().is_some_and(|token| token.is_any(&["with", "recursive"]));
        (is_listed && parts.len() == 1 && word.is_any(&["as"])).then(|| parts[0].as_str())
    }

    /// Whether the name ends `CREATE [OR REPLACE] [TEMP] TABLE|VIEW [IF NOT EXISTS]`.
    fn is_created(&self, place: usize) -> bool {
        let between = ["or", "replace", "temp", "temporary", "table", "view", "if", "not", "exists"];
        self.follows(place, &["table", "view", "exists"])
            && self.0[..place].iter().rfind(|token| !token.is_any(&between)).is_some_and(|it| it.is_any(&["create"]))
    }
}

/// Whether a view of the table stands anywhere in the query as a whole word. A needless yes costs only time.
pub(crate) fn is_named_in(query: &str, table: &str) -> bool {
    let query = query.to_ascii_lowercase();
    !table.is_empty()
        && query.match_indices(table).any(|(start, _)| {
            let after = &query[start + table.len()..];
            !query[..start].ends_with(is_of_word)
                && !after.strip_prefix(LATEST).unwrap_or(after).starts_with(is_of_word)
        })
}

/// Whether all its output is rows in the format that DuckDB was started with. In doubt it is not.
pub fn prints_only_rows(query: &str) -> bool {
    let words = Words::of(query);
    let mut starts = words.0.split(|token| *token == Token::Symbol(';')).filter_map(<[Token]>::first);
    !starts.any(|first| *first == Token::Symbol('.') || first.is_any(&["copy", "explain"]))
}

/// Whether a dash follows a name in the place of a table, as in `FROM page-views`.
pub fn has_dash_after_table(query: &str) -> bool {
    let words = Words::of(query);
    let tables = words.tables();
    words.0.windows(2).any(|pair| match pair {
        [Token::Name(parts, false), Token::Symbol('-')] => tables.contains(&without_defaults(parts)),
        _ => false,
    })
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn begins_name(letter: char) -> bool {
    letter == '"' || is_of_word(letter)
}

/// A name without DuckDB's default database and schema.
fn without_defaults(mut parts: &[String]) -> &[String] {
    for default in ["memory", "main"] {
        if parts.len() > 1 && parts[0].eq_ignore_ascii_case(default) {
            parts = &parts[1..];
        }
    }
    parts
}

/// The text after a comment that has begun. Comments nest.
fn after_comment(mut query: &str) -> &str {
    let mut depth = 1_usize;
    while depth > 0 {
        let Some(place) = query.as_bytes().windows(2).position(|pair| matches!(pair, b"/*" | b"*/")) else { return "" };
        depth = if query[place..].starts_with('/') { depth + 1 } else { depth - 1 };
        query = &query[place + 2..];
    }
    query
}

/// Splits a string off the start of `query`: `'a'`, `E'a\'b'`, `$$a$$` or `$tag$a$tag$`. Backslashes stay.
fn string(query: &str) -> Option<(String, &str)> {
    if query.starts_with('\'') {
        return Some(quoted(query, '\''));
    }
    if let Some(inside) = query.strip_prefix(['e', 'E']).and_then(|rest| rest.strip_prefix('\'')) {
        let mut end = 0;
        loop {
            end += match &inside.as_bytes()[end..] {
                [b'\\', _, ..] | [b'\'', b'\'', ..] => 2,
                [b'\'', ..] | [] => return Some((inside[..end].to_owned(), inside.get(end + 1..).unwrap_or_default())),
                _ => 1,
            };
        }
    }
    let inside = query.strip_prefix('$')?.trim_start_matches(is_of_word).strip_prefix('$')?;
    let (text, rest) = inside.split_once(&query[..query.len() - inside.len()]).unwrap_or((inside, ""));
    Some((text.to_owned(), rest))
}

/// Splits a name off the start of `query`.
fn name(mut query: &str) -> (Token, &str) {
    let mut parts = Vec::new();
    let mut is_quoted = false;
    loop {
        let (part, rest) = if query.starts_with('"') {
            is_quoted = true;
            quoted(query, '"')
        } else {
            let (word, rest) =
                query.split_at(query.find(|letter| !is_of_word(letter) && letter != '$').unwrap_or(query.len()));
            (word.to_owned(), rest)
        };
        parts.push(part);
        match rest
            .trim_start_matches(' ')
            .strip_prefix('.')
            .map(str::trim_start)
            .filter(|next| next.starts_with(begins_name))
        {
            Some(next) => query = next,
            None => return (Token::Name(parts, is_quoted), rest),
        }
    }
}

/// Splits the content of quotes off the start of `query`. A doubled quote stands for one.
fn quoted(mut query: &str, quote: char) -> (String, &str) {
    let mut pieces = Vec::new();
    while let Some(inside) = query.strip_prefix(quote) {
        let (piece, rest) = inside.split_once(quote).unwrap_or((inside, ""));
        pieces.push(piece);
        query = rest;
    }
    (pieces.join(quote.to_string().as_str()), query)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_in_the_places_of_tables_count() {
        let cases = [
            ("select a, b from c, d e join f on x(g, h) where i in (j, k) order by l, m", "c d f"),
            (r#"from (from "a.""b" select c, d), (e join topics.f using (g)) -- from h"#, r#"a."b e topics/f"#),
            ("select 'from a', b is distinct from c /* from d */ from range(1), e", "e"),
            ("describe a; summarize table b; copy c to 'x'", "a b c"),
            ("create or replace temp table A as from b; create view if not exists c as from a; from c", "b"),
            ("with a as (from a), B as (from a, (c)) from b, topics.a; from b", "a c topics/a b"),
            ("select (with a as (from b) from a) from a", "b a"),
            ("desc a; select $$it's$$, b::int from c: d order by e desc nulls last", "a d"),
            ("))) from \"open", "open"),
        ];
        for (query, expected) in cases {
            let names: Vec<_> = Words::of(query).tables().iter().map(|parts| parts.join("/")).collect();
            assert_eq!(names.join(" "), expected, "{query}");
        }
    }

    #[test]
    fn content_is_skipped_only_if_no_field_can_be_meant() {
        let skips = |query| Words::of(query).needs_only_positions();
        assert!(skips("SELECT count(*) AS n FROM t;"));
        assert!(skips("select _kafka_partition, max(_offset) from t where _timestamp > '2026-01-01' group by all"));
        for query in [
            "from t",
            "select * from t",
            "select t from t",
            "select t.* from t",
            "select #1 from t",
            "select count from t",
            "select count(a) from t",
            "select count(_key) from t",
            "select min(columns('a')) from t",
            "select count(*) from t; from t",
            "select count(*) from t natural join t",
        ] {
            assert!(!skips(query), "{query}");
        }
    }
}
