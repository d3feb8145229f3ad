//! The columns of a table and those that records have added, by source. Changes can be taken back to a [`Mark`].

use std::borrow::Cow;
use std::collections::HashMap;

use weir_schema::shape::{self, MAX_NAME_BYTES};

use crate::types::names::{self, Content};
use crate::types::{Declared, DeclaredType, Field, Primitive, Type};

/// The node of the whole row.
pub(super) const ROW: usize = 0;
/// The most columns that records may make, with the nested ones.
pub const MAX_COLUMNS: usize = 2000;
/// The deepest column. A schema may need one level for a value that is no record.
pub const MAX_DEPTH: usize = shape::MAX_DEPTH + 1;
/// The field with which Debezium's `ExtractNewRecordState` marks deletes.
const DELETED: &str = "__deleted";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Primitive(Primitive),
    /// A string that also takes any other JSON, as its text.
    Text,
    /// A string with the JSON of any value.
    Json,
    Struct,
    List,
    Map,
}

/// The reason for the type of a column.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    /// The table or a schema has it.
    Given,
    /// The user has declared it.
    Declared,
    /// It was inferred from a value of these rows, and no file has it yet.
    Inferred,
}

pub(super) struct Node {
    pub(super) source: String,
    pub(super) kind: Kind,
    pub(super) origin: Origin,
    pub(super) parent: usize,
    pub(super) children: Vec<usize>,
    by_source: HashMap<String, usize>,
    /// Guesses from the last record: its first field, and the field after this one. They may name any node, or none.
    guesses: [usize; 2],
}

/// The nodes, each after its parent.
pub(super) struct Tree {
    /// Whether a limit has denied a field its column.
    pub(super) has_met_limit: bool,
    nodes: Vec<Node>,
    /// The earlier kinds of the nodes that have been widened.
    widened: Vec<(usize, Kind)>,
    declared: Declared,
    /// The types that most values have had, by the lineage of their columns. They override the first value's.
    pub(super) preferred: HashMap<Vec<String>, Kind>,
    /// Whether the rows are those of a mirror.
    pub(super) is_mirror: bool,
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
            Self::Text | Self::Json => Some(Primitive::String),
            Self::Struct | Self::List | Self::Map => None,
        }
    }

    pub(super) fn name(self) -> Cow<'static, str> {
        match self {
            Self::Primitive(primitive) => primitive.to_string().into(),
            Self::Text => "string".into(),
            Self::Json => "json".into(),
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
            origin: Origin::Given,
            parent,
            children: Vec::new(),
            by_source: HashMap::new(),
            guesses: [ROW; 2],
        }
    }
}

impl Tree {
    pub(super) fn new() -> Self {
        Self {
            has_met_limit: false,
            nodes: vec![Node::new(usize::MAX, "", Kind::Struct)],
            widened: Vec::new(),
            declared: Declared::default(),
            preferred: HashMap::new(),
            is_mirror: false,
        }
    }

    /// Adds a column of the table. If two have the same source, both get the same values.
    pub(super) fn adopt(&mut self, parent: usize, field: &Field, outer_content: Option<Content>) {
        if field.is_retired() || self.child(parent, field.source()).is_some() {
            return;
        }
        let content = field.content().or(outer_content);
        let kind = match (&field.kind, content) {
            (Type::Primitive(Primitive::String), Some(Content::Text)) => Kind::Text,
            (Type::Primitive(Primitive::String), Some(Content::Json)) => Kind::Json,
            (Type::Primitive(primitive), _) => Kind::Primitive(*primitive),
            (Type::Struct(_), _) => Kind::Struct,
            (Type::List(_), _) => Kind::List,
            (Type::Map(_), _) => Kind::Map,
        };
        let node = self.insert(parent, field.source(), kind);
        for child in field.kind.children() {
            // Elements and the values of maps have no comment of their own.
            self.adopt(node, child, content.filter(|_| kind != Kind::Struct && child.name != names::MAP_KEY));
        }
    }

    /// Gives new columns the declared types. The outermost are added at once, and the others with their first value.
    pub(super) fn declare(&mut self, declared: &Declared) {
        self.declared = declared.clone();
        for node in ROW + 1..self.nodes.len() {
            if self.declared_kind(self.nodes[node].parent, &self.nodes[node].source).is_some() {
                self.nodes[node].origin = Origin::Declared;
            }
        }
        for source in declared.paths().filter(|path| !path.contains('.')).map(names::outer_source) {
            if self.child(ROW, &source).is_none() {
                self.add(ROW, &source, Kind::Json);
            }
        }
    }

    /// Adds a column for a record's field, unless a limit is reached. A declared type overrides `kind`.
    pub(super) fn add(&mut self, parent: usize, source: &str, kind: Kind) -> Option<usize> {
        let is_too_much = source.len() > MAX_NAME_BYTES
            || self.nodes.len() > MAX_COLUMNS
            || self.ancestors(parent).count() >= MAX_DEPTH;
        // A map cannot do without its key or its value.
        if is_too_much && self.nodes[parent].kind != Kind::Map {
            self.has_met_limit = true;
            return None;
        }
        let declared = self.declared_kind(parent, source);
        let node = self.insert(parent, source, declared.unwrap_or(kind));
        if declared.is_some() {
            self.nodes[node].origin = Origin::Declared;
        }
        Some(node)
    }

    /// Like [`Self::add`], for a `kind` that is only that of the field's first value.
    pub(super) fn infer(&mut self, parent: usize, source: &str, kind: Kind) -> Option<usize> {
        let node = self.add(parent, source, kind)?;
        if self.nodes[node].origin == Origin::Given {
            let preferred = (!self.preferred.is_empty()).then(|| self.preferred.get(&self.lineage(node))).flatten();
            self.nodes[node].kind = preferred.copied().unwrap_or(kind);
            self.nodes[node].origin = Origin::Inferred;
        }
        Some(node)
    }

    /// Gives an inferred column its final type. [`Self::go_back`] does not undo that.
    pub(super) fn settle(&mut self, node: usize, kind: Kind) {
        self.nodes[node].kind = kind;
        self.nodes[node].origin = Origin::Given;
    }

    fn declared_kind(&self, parent: usize, source: &str) -> Option<Kind> {
        if self.declared.is_empty() || self.nodes[parent].kind != Kind::Struct {
            return None;
        }
        Some(match self.declared.get(&self.path_of(parent, source))? {
            DeclaredType::Primitive(primitive) => Kind::Primitive(primitive),
            DeclaredType::Json => Kind::Json,
        })
    }

    /// Whether a field is dropped, and not even kept in `_rest`.
    pub(super) fn is_dropped(&self, parent: usize, source: &str) -> bool {
        self.is_mirror && parent == ROW && source == DELETED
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
    pub(super) fn fields(&self, node: usize, is_needed: &[bool], has_misfits: &[bool], is_ours: bool) -> Vec<Field> {
        let Node { kind, children, .. } = &self.nodes[node];
        let takes_all = *kind != Kind::Struct || !children.iter().any(|child| is_needed[*child]);
        let field = |child: &usize| {
            let source = self.nodes[*child].source.as_str();
            let is_ours = is_ours || node == ROW && names::is_ours(source);
            let mut inner = self.fields(*child, is_needed, has_misfits, is_ours);
            let mut field = Field::optional(
                0,
                source,
                match self.nodes[*child].kind {
                    Kind::Primitive(primitive) => Type::Primitive(primitive),
                    Kind::Text | Kind::Json => Type::Primitive(Primitive::String),
                    Kind::Struct => Type::Struct(inner),
                    Kind::List => Type::List(inner.remove(0).into()),
                    Kind::Map => Type::Map([Field { required: true, ..inner.remove(0) }, inner.remove(0)].into()),
                },
            );
            if node == ROW && source == names::REST_SOURCE {
                field = Field { name: names::REST.to_owned(), doc: Some(names::REST_DOC.to_owned()), ..field };
            } else if node == ROW && source == names::OFFSET {
                field.doc = Some(names::MAPPING_DOC.to_owned());
            } else if *kind == Kind::Struct && !is_ours {
                field = field.named_for_sql();
                field.set_content(self.content(*child));
                if has_misfits[*child] {
                    field.note_misfits();
                }
            }
            field
        };
        children.iter().filter(|child| takes_all || is_needed[**child]).map(field).collect()
    }

    fn content(&self, node: usize) -> Option<Content> {
        match self.nodes[node].kind {
            Kind::Text => Some(Content::Text),
            Kind::Json => Some(Content::Json),
            Kind::List | Kind::Map => self.content(*self.nodes[node].children.last()?),
            Kind::Primitive(_) | Kind::Struct => None,
        }
    }

    /// The path of a node's field, as `--column` takes it. Items and entries have the path of their list or map.
    pub(super) fn path(&self, node: usize) -> String {
        let Node { parent, source, .. } = &self.nodes[node];
        if self.nodes[*parent].kind == Kind::Struct { self.path_of(*parent, source) } else { self.path(*parent) }
    }

    /// The path of a field of the struct `parent`.
    pub(super) fn path_of(&self, parent: usize, source: &str) -> String {
        if parent == ROW { names::outer_field(source).to_owned() } else { format!("{}.{source}", self.path(parent)) }
    }

    /// The sources of `node` and the columns around it. They name it also after it was taken back.
    pub(super) fn lineage(&self, node: usize) -> Vec<String> {
        self.ancestors(node).map(|node| node.source.clone()).collect()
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
