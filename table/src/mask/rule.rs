//! The paths of masked fields as a tree, and how names match.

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

    /// The rule for a field, or for the value of a map's key. A name with dots counts as a path.
    pub fn field(&self, name: &str) -> &Self {
        let Self::Within(fields) = self else { return self };
        let (first, rest) = name.split_once('.').map_or((name, None), |(first, rest)| (first, Some(rest)));
        let Some((_, rule)) = fields.iter().find(|(known, _)| is_same(known, first)) else { return &Self::Keep };
        rest.map_or(rule, |rest| rule.field(rest))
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

/// Ignores case and inner underscores: SQL folds case, and Protobuf's JSON spells `user_id` as `userId`.
fn is_same(a: &str, b: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        name.chars().filter(|letter| *letter != '_').flat_map(char::to_lowercase)
    }
    a.starts_with('_') == b.starts_with('_') && letters(a).eq(letters(b))
}
