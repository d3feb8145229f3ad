//! The paths of masked fields as a tree, and how names match.

use std::borrow::Cow;

use weir_schema::Schema;

use crate::types;

/// The treatment of one value. Arrays and unions pass their rule on to their content, and null stays null.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Rule {
    /// It is delivered as it is.
    #[default]
    Keep,
    /// It is left out.
    Omit,
    /// A scalar becomes its hash. An object makes the record bad.
    Hash,
    /// Fields of an object have rules. A scalar makes the record bad, because it may hold them in another encoding.
    Within(Vec<Field>),
}

/// The rule for one name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Field {
    pub(super) name: String,
    pub(crate) rule: Rule,
    /// The indexes of the paths that end here.
    pub(crate) paths: Vec<usize>,
    /// Whether only guesses lead here.
    pub(super) is_guess: bool,
}

impl Field {
    /// Sets the rule at the end of `names`. Returns false if another rule covers that field, or a part of it.
    pub(super) fn add(&mut self, index: usize, names: &[&str], rule: &Rule) -> bool {
        if self.rule.is_keep() {
            self.rule = if names.is_empty() { rule.clone() } else { Rule::Within(Vec::new()) };
        }
        let Some((name, rest)) = names.split_first() else {
            self.paths.push(index);
            return self.rule == *rule;
        };
        let Rule::Within(fields) = &mut self.rule else { return false };
        let place = fields.iter().position(|known| is_same(&known.name, name)).unwrap_or_else(|| {
            fields.push(Self::default().named(name));
            fields.len() - 1
        });
        fields[place].add(index, rest, rule)
    }

    pub(super) fn named(&self, name: &str) -> Self {
        Self { name: name.to_owned(), ..self.clone() }
    }

    /// The same field as a guess, with all fields inside it.
    pub(super) fn guessed(&self) -> Self {
        let rule = match &self.rule {
            Rule::Within(fields) => Rule::Within(fields.iter().map(Self::guessed).collect()),
            rule => rule.clone(),
        };
        Self { rule, is_guess: true, ..self.clone() }
    }
}

impl Rule {
    /// Whether it changes nothing.
    pub fn is_keep(&self) -> bool {
        matches!(self, Self::Keep)
    }

    pub(crate) fn is_within(&self) -> bool {
        matches!(self, Self::Within(_))
    }

    pub(super) fn fields(&self) -> &[Field] {
        if let Self::Within(fields) = self { fields } else { &[] }
    }

    /// The rule for a field, or for the value of a map's key. A name with dots counts as a path too.
    pub fn field(&self, name: &str) -> &Self {
        self.find(name, &mut Vec::new())
    }

    /// Like [`Self::field`], and adds the paths that end at this field to `matched`.
    pub(crate) fn find(&self, name: &str, matched: &mut Vec<usize>) -> &Self {
        let Self::Within(fields) = self else { return self };
        let mut find = |name| {
            let field = fields.iter().find(|known| is_same(&known.name, name));
            field.inspect(|field| unite(matched, &field.paths)).map_or(&Self::Keep, |field| &field.rule)
        };
        let whole = find(name);
        let split = name.split_once('.').map(|(first, rest)| (find(first), rest));
        match (whole, split.map_or(&Self::Keep, |(first, rest)| first.find(rest, matched))) {
            (rule, Self::Keep) | (Self::Keep, rule) => rule,
            (Self::Hash, Self::Hash) => &Self::Hash,
            _ => &Self::Omit,
        }
    }

    /// Whether a path has the name of a union's branch, unless it ends at one of the branch's `fields` with that name.
    pub(crate) fn may_mean_branch<'a>(&self, name: &str, mut fields: impl Iterator<Item = &'a str>) -> bool {
        match self.field(name) {
            Self::Keep => false,
            Self::Omit | Self::Hash => !fields.any(|field| is_same(field, name)),
            Self::Within(_) => true,
        }
    }

    /// Whether a path, which continues `before`, has a record of a union in it with its namespace.
    pub(crate) fn names_branch(&self, schema: &Schema, before: &[&str]) -> bool {
        let Self::Within(fields) = self else { return false };
        fields.iter().any(|Field { name, rule, .. }| {
            let path = [before, &[name.as_str()]].concat();
            (0..before.len()).any(|start| schema.has_branch(&path[start..].join(".")))
                || rule.names_branch(schema, &path)
        })
    }

    /// Adds the paths of `other`. If both mask the same field as a whole, this rule decides how.
    pub(super) fn merge(&mut self, other: &Self) {
        match other {
            Self::Within(fields) => fields.iter().for_each(|field| self.merge_field(field)),
            Self::Omit | Self::Hash if self.is_keep() || self.is_within() => self.clone_from(other),
            _ => {}
        }
    }

    pub(super) fn merge_field(&mut self, new: &Field) {
        if new.rule.is_keep() {
            return;
        }
        if self.is_keep() {
            *self = Self::Within(Vec::new());
        }
        let Self::Within(fields) = self else { return };
        let Some(known) = fields.iter_mut().find(|known| is_same(&known.name, &new.name)) else {
            return fields.push(new.clone());
        };
        // A guess does not remove an object of which the user has named single fields.
        if new.is_guess && !known.is_guess && known.rule.is_within() && !new.rule.is_within() {
            return;
        }
        known.rule.merge(&new.rule);
        known.is_guess &= new.is_guess;
        unite(&mut known.paths, &new.paths);
    }

    /// The rule for an object with these fields. If `e` and `E` are both there, the name `E_2` of a column masks them.
    pub(super) fn among<N: AsRef<str>>(&self, names: impl Iterator<Item = N>) -> Cow<'_, Self> {
        let mut rule = Cow::Borrowed(self);
        if self.fields().iter().all(|field| without_number(&field.name).is_none()) {
            return rule;
        }
        let names: Vec<_> = names.collect();
        for field in self.fields() {
            let Some(stem) = without_number(&field.name) else { continue };
            let mut spellings = names.iter().map(N::as_ref).filter(|name| is_same(name, stem));
            if spellings.next().is_some_and(|first| spellings.any(|other| other != first)) {
                rule.to_mut().merge_field(&field.named(stem));
            }
        }
        rule
    }

    /// Adds the source of each of these columns that a path names.
    pub(super) fn with_columns(&self, columns: &[types::Field]) -> Self {
        let mut rule = self.clone();
        for field in self.fields() {
            let is_named =
                |column: &&types::Field| [&*column.name, column.source()].iter().any(|it| is_same(it, &field.name));
            for column in columns.iter().filter(is_named) {
                let mut kind = &column.kind;
                while let types::Type::List(element) = kind {
                    kind = &element.kind;
                }
                let inner = field.rule.with_columns(kind.children());
                rule.merge_field(&Field { rule: inner, ..field.named(column.source()) });
            }
        }
        rule
    }
}

pub(super) fn unite(indexes: &mut Vec<usize>, more: &[usize]) {
    for index in more {
        if !indexes.contains(index) {
            indexes.push(*index);
        }
    }
}

/// The name of a column without the number that sets it apart from a namesake.
fn without_number(name: &str) -> Option<&str> {
    let (stem, number) = name.rsplit_once('_')?;
    number.parse::<u16>().is_ok_and(|number| number >= 2).then_some(stem)
}

/// Ignores case and inner signs: the column of `user-id` is `user_id`, which Protobuf's JSON spells `userId`.
pub(super) fn is_same(a: &str, b: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase)
    }
    a.starts_with(char::is_alphanumeric) == b.starts_with(char::is_alphanumeric) && letters(a).eq(letters(b))
}
