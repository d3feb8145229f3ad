//! The columns of a table and those that records have added, by source. Changes can be taken back to a [`Mark`].

use std::borrow::Cow;
use std::collections::HashMap;

use weir_schema::shape::{self, MAX_NAME_BYTES};

use crate::entry::BadRecord;
use crate::types::{Field, Primitive, Type, names};

/// The node of the whole row.
pub(super) const ROW: usize = 0;
/// The most columns that records may make, with the nested ones.
const MAX_COLUMNS: usize = 2000;
/// The deepest column. A schema may need one level for a value that is no record.
const MAX_DEPTH: usize = shape::MAX_DEPTH + 1;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Primitive(Primitive),
    /// A string that also takes any other JSON, as its text.
    Text,
    Struct,
    List,
    Map,
}

pub(super) struct Node {
    pub(super) source: String,
    pub(super) kind: Kind,
    pub(super) parent: usize,
    pub(super) children: Vec<usize>,
    by_source: HashMap<String, usize>,
    /// Guesses from the last record: its first field, and the field after this one. They may name any node, or none.
    guesses: [usize; 2],
}

/// The nodes, each after its parent.
pub(super) struct Tree {
    nodes: Vec<Node>,
    /// The earlier kinds of the nodes that have been widened.
    widened: Vec<(usize, Kind)>,
}

/// A state of a [`Tree`].
#[derive(Clone, Copy)]
pub(super) struct Mark {
    pub(super) nodes: usize,
    widened: usize,
}

impl Kind {
    pub(super) fn primitive(self) -> Option<Primitive> {
        match self {
            Self::Primitive(primitive) => Some(primitive),
            Self::Text => Some(Primitive::String),
            Self::Struct | Self::List | Self::Map => None,
        }
    }

    pub(super) fn name(self) -> Cow<'static, str> {
        match self {
            Self::Primitive(primitive) => primitive.to_string().into(),
            Self::Text => "string".into(),
            Self::Struct => "struct".into(),
            Self::List => "list".into(),
            Self::Map => "map".into(),
        }
    }
}

impl Node {
    fn new(parent: usize, source: &str, kind: Kind) -> Self {
        Self {
            source: source.to_owned(),
            kind,
            parent,
            children: Vec::new(),
            by_source: HashMap::new(),
            guesses: [ROW; 2],
        }
    }
}

impl Tree {
    pub(super) fn new() -> Self {
        Self { nodes: vec![Node::new(usize::MAX, "", Kind::Struct)], widened: Vec::new() }
    }

    /// Adds a column of the table. If two have the same source, both get the same values.
    pub(super) fn adopt(&mut self, parent: usize, field: &Field) {
        if self.child(parent, field.source()).is_some() {
            return;
        }
        let kind = match field.kind {
            Type::Primitive(primitive) => Kind::Primitive(primitive),
            Type::Struct(_) => Kind::Struct,
            Type::List(_) => Kind::List,
            Type::Map(_) => Kind::Map,
        };
        let node = self.insert(parent, field.source(), kind);
        field.kind.children().iter().for_each(|child| self.adopt(node, child));
    }

    /// Adds a column for a record's field, within the limits.
    pub(super) fn add(&mut self, parent: usize, source: &str, kind: Kind) -> Result<usize, BadRecord> {
        let cause = if source.len() > MAX_NAME_BYTES {
            format!("has a field whose name has more than {MAX_NAME_BYTES} bytes")
        } else if self.nodes.len() > MAX_COLUMNS {
            format!("would give the table more than {MAX_COLUMNS} columns: leave fields out with --omit")
        } else if self.ancestors(parent).count() >= MAX_DEPTH {
            format!("is nested more than {MAX_DEPTH} deep")
        } else {
            return Ok(self.insert(parent, source, kind));
        };
        Err(self.refusal(parent, &cause))
    }

    pub(super) fn insert(&mut self, parent: usize, source: &str, kind: Kind) -> usize {
        let node = self.nodes.len();
        self.nodes.push(Node::new(parent, source, kind));
        self.nodes[parent].children.push(node);
        self.nodes[parent].by_source.insert(source.to_owned(), node);
        node
    }

    pub(super) fn widen(&mut self, node: usize, kind: Kind) {
        let earlier = std::mem::replace(&mut self.nodes[node].kind, kind);
        self.widened.extend((earlier != kind).then_some((node, earlier)));
    }

    pub(super) fn child(&self, parent: usize, source: &str) -> Option<usize> {
        self.nodes[parent].by_source.get(source).copied()
    }

    /// Like [`Self::child`], but first tries the field that followed `previous` the last time.
    #[inline]
    pub(super) fn child_after(&mut self, parent: usize, previous: Option<usize>, source: &str) -> Option<usize> {
        let (holder, which) = previous.map_or((parent, 0), |previous| (previous, 1));
        let guess = self.nodes[holder].guesses[which];
        if self.nodes.get(guess).is_some_and(|node| node.parent == parent && node.source == source) {
            return Some(guess);
        }
        self.child(parent, source).inspect(|child| self.nodes[holder].guesses[which] = *child)
    }

    #[inline]
    pub(super) fn mark(&self) -> Mark {
        Mark { nodes: self.nodes.len(), widened: self.widened.len() }
    }

    /// Whether any node after `mark` is primitive. Parquet has no group without a leaf.
    pub(super) fn has_leaf_since(&self, mark: Mark) -> bool {
        self.nodes[mark.nodes..].iter().any(|node| node.kind.primitive().is_some())
    }

    pub(super) fn go_back(&mut self, mark: Mark) {
        for (node, kind) in self.widened.drain(mark.widened..).rev() {
            self.nodes[node].kind = kind;
        }
        for removed in self.nodes.split_off(mark.nodes) {
            if let Some(parent) = self.nodes.get_mut(removed.parent) {
                parent.children.pop();
                parent.by_source.remove(&removed.source);
            }
        }
    }

    /// The fields inside `node`, without ids. A struct has only those that `is_needed`, unless that would leave it empty.
    pub(super) fn fields(&self, node: usize, is_needed: &[bool], is_ours: bool) -> Vec<Field> {
        let Node { kind, children, .. } = &self.nodes[node];
        let takes_all = *kind != Kind::Struct || !children.iter().any(|child| is_needed[*child]);
        let field = |child: &usize| {
            let source = self.nodes[*child].source.as_str();
            let is_ours = is_ours || node == ROW && names::OURS.contains(&source);
            let mut inner = self.fields(*child, is_needed, is_ours);
            let field = Field::optional(
                0,
                source,
                match self.nodes[*child].kind {
                    Kind::Primitive(primitive) => Type::Primitive(primitive),
                    Kind::Text => Type::Primitive(Primitive::String),
                    Kind::Struct => Type::Struct(inner),
                    Kind::List => Type::List(inner.remove(0).into()),
                    Kind::Map => Type::Map([Field { required: true, ..inner.remove(0) }, inner.remove(0)].into()),
                },
            );
            if *kind == Kind::Struct && !is_ours { field.named_for_sql() } else { field }
        };
        children.iter().filter(|child| takes_all || is_needed[**child]).map(field).collect()
    }

    /// A sentence about `node`, of which `cause` is the predicate.
    #[cold]
    pub(super) fn refusal(&self, node: usize, cause: &str) -> BadRecord {
        let mut path: Vec<_> =
            self.ancestors(node).map(|it| format!("{:.60}", it.source).escape_debug().to_string()).collect();
        path.reverse();
        BadRecord(if node == ROW {
            format!("the value {cause}")
        } else {
            format!("the field {} {cause}", path.join("."))
        })
    }

    /// The refusal of a value of the type `found`.
    #[cold]
    pub(super) fn mismatch(&self, node: usize, found: &str) -> BadRecord {
        let column = self.nodes[node].kind.name();
        self.refusal(node, &format!("has the type {found}, but its column has the type {column}: give the field a new name, or leave it out with --omit"))
    }

    /// `node` and the columns around it.
    fn ancestors(&self, node: usize) -> impl Iterator<Item = &Node> {
        let path = std::iter::successors(Some(node), |node| Some(self.nodes[*node].parent));
        path.take_while(|node| *node != ROW).map(|node| &self.nodes[node])
    }
}

impl std::ops::Index<usize> for Tree {
    type Output = Node;

    #[inline]
    fn index(&self, node: usize) -> &Node {
        &self.nodes[node]
    }
}

/// The source of the column for a field of the struct `parent`.
#[inline]
pub(super) fn source_of(parent: usize, field: &str) -> Cow<'_, str> {
    if parent == ROW && field.starts_with('_') { names::outer_source(field) } else { field.into() }
}
