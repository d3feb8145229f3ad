//! The paths of masked fields as a tree, and how names match.

use weir_schema::Schema;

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
    Within(Vec<(String, Rule)>),
}

impl Rule {
    /// Whether it changes nothing.
    pub fn is_keep(&self) -> bool {
        matches!(self, Self::Keep)
    }

    /// The rule for a field, or for the value of a map's key. A name with dots counts as a path too.
    pub fn field(&self, name: &str) -> &Self {
        let Self::Within(fields) = self else { return self };
        let find = |name| fields.iter().find(|(known, _)| is_same(known, name)).map_or(&Self::Keep, |(_, rule)| rule);
        match (find(name), name.split_once('.').map_or(&Self::Keep, |(first, rest)| find(first).field(rest))) {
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
        fields.iter().any(|(name, rule)| {
            let path = [before, &[name.as_str()]].concat();
            (0..before.len()).any(|start| schema.has_branch(&path[start..].join(".")))
                || rule.names_branch(schema, &path)
        })
    }

    /// Sets the rule at the end of `path`. Returns false if another rule covers that field, or a part of it.
    pub(super) fn add(&mut self, path: &[&str], rule: Self) -> bool {
        if self.is_keep() {
            *self = if path.is_empty() { rule.clone() } else { Self::Within(Vec::new()) };
        }
        let Some((name, rest)) = path.split_first() else { return *self == rule };
        let Self::Within(fields) = self else { return false };
        let place = fields.iter().position(|(known, _)| is_same(known, name)).unwrap_or_else(|| {
            fields.push(((*name).to_owned(), Self::Keep));
            fields.len() - 1
        });
        fields[place].1.add(rest, rule)
    }
}

/// Ignores case and inner signs: the column of `user-id` is `user_id`, which Protobuf's JSON spells `userId`.
fn is_same(a: &str, b: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase)
    }
    a.starts_with(char::is_alphanumeric) == b.starts_with(char::is_alphanumeric) && letters(a).eq(letters(b))
}
