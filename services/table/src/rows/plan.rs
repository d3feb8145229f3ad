//! Gives each shape of a schema its column, under a mask.
//!
//! A field that cannot be masked makes only those records bad that have a value for it.

use weir_schema::Logical;
use weir_schema::shape::{Form, ROOT, Shape, Wanted};

use super::row::converts;
use super::tree::{Kind, Origin, ROW, Tree, source_of};
use crate::debezium;
use crate::entry::BadRecord;
use crate::mask::{NAMES_BRANCH, Rule};
use crate::types::{Primitive, names};

/// The field for a value that has a schema, but is no record.
pub(super) const WHOLE_VALUE: &str = "value";
/// The field of a record that declares none. Without it, the record could not be told from null.
const PRESENT: &str = "_present";

/// The treatment of one shape.
#[derive(Clone)]
pub(super) enum Target {
    Skip,
    Refuse(BadRecord),
    Column(usize),
    /// The columns of a record without fields, and of its [`PRESENT`].
    Empty(usize, usize),
    /// A scalar for a column of another type.
    Converted(usize),
    /// A column for the meaning of its values.
    Logical(usize, Logical),
    /// Its JSON under a rule, for a column that is masked or has another structure.
    Json(usize, Rule),
    /// Its JSON under a rule, for the field with this source in a struct that has no room for its column.
    NoColumn(usize, String, Rule),
    /// A map whose keys have rules.
    MaskedMap(usize, Rule),
    /// A string for the JSON of such a map's value, under the rule of its key.
    MaskedEntry(usize),
}

impl Target {
    #[inline]
    pub(super) fn wanted(&self) -> Wanted {
        match self {
            Self::Skip => Wanted::Nothing,
            Self::Logical(..) | Self::Json(..) | Self::NoColumn(..) | Self::MaskedEntry(_) => Wanted::Json,
            Self::Refuse(_) | Self::Column(_) | Self::Converted(_) | Self::Empty(..) | Self::MaskedMap(..) => {
                Wanted::Typed
            }
        }
    }

    #[inline]
    pub(super) fn node(&self) -> Option<usize> {
        match self {
            Self::Skip | Self::Refuse(_) | Self::NoColumn(..) => None,
            Self::Column(node) | Self::Converted(node) | Self::Empty(node, _) | Self::MaskedEntry(node) => Some(*node),
            Self::Logical(node, _) | Self::Json(node, _) | Self::MaskedMap(node, _) => Some(*node),
        }
    }
}

/// Adds and widens columns, and returns the target of each shape. The fields of the shape `content` are the outermost.
pub(super) fn bind(tree: &mut Tree, shapes: &[Shape], content: usize, rule: &Rule, is_json: bool) -> Vec<Target> {
    let mut binding = Binding { tree, shapes, targets: vec![Target::Skip; shapes.len()], is_json };
    let mut rule = rule;
    if content != ROOT {
        binding.targets[ROOT] = Target::Column(ROW);
        rule = rule.field(&shapes[content].name);
    }
    match (shapes[content].form, rule) {
        (Form::Json, _) if is_json => {}
        (Form::Record | Form::Union, Rule::Keep | Rule::Within(_)) => {
            binding.targets[content] = binding.fields(content, ROW, rule);
        }
        _ => binding.shape(content, ROW, WHOLE_VALUE, rule),
    }
    binding.targets
}

/// The shape whose fields become the outermost columns. A change event has none if a mask has removed its `after`.
pub(super) fn content(shapes: &[Shape], is_event: bool) -> Option<usize> {
    if is_event { debezium::field(shapes, ROOT, debezium::AFTER) } else { Some(ROOT) }
}

/// The targets for a reading that keeps all maps in `_rest`.
pub(super) fn without_maps(targets: &[Target], shapes: &[Shape]) -> Vec<Target> {
    let changed = |(target, shape): (&Target, &Shape)| match target {
        Target::Column(node) if shape.form == Form::Map => Target::Json(*node, Rule::Keep),
        Target::MaskedMap(node, rule) => Target::Json(*node, rule.clone()),
        other => other.clone(),
    };
    targets.iter().zip(shapes).map(changed).collect()
}

struct Binding<'a> {
    tree: &'a mut Tree,
    shapes: &'a [Shape],
    targets: Vec<Target>,
    is_json: bool,
}

impl Binding<'_> {
    fn shape(&mut self, index: usize, parent: usize, source: &str, rule: &Rule) {
        let mark = self.tree.mark();
        self.targets[index] = self.target(index, parent, source, rule);
        if self.targets[index].node() == Some(mark.nodes) && !self.tree.has_leaf_since(mark) {
            self.tree.go_back(mark);
            let mut inner = self.shapes[index].children.iter().map(|child| &self.targets[*child]);
            self.targets[index] = if inner.clone().any(|it| matches!(it, Target::NoColumn(..))) {
                Target::NoColumn(parent, source.to_owned(), rule.clone())
            } else {
                inner.find(|it| matches!(it, Target::Refuse(_))).cloned().unwrap_or(Target::Skip)
            };
        }
    }

    fn target(&mut self, index: usize, parent: usize, source: &str, rule: &Rule) -> Target {
        let Shape { form, logical, children, .. } = &self.shapes[index];
        let Some(plain) = kind_of(*form).filter(|_| !self.tree.is_dropped(parent, source)) else { return Target::Skip };
        let masked = match (rule, form) {
            (Rule::Omit, _) => return Target::Skip,
            (Rule::Keep, _) | (_, Form::List | Form::Union) | (Rule::Within(_), Form::Record | Form::Map) => None,
            (Rule::Hash, Form::Record | Form::Map) => return unmaskable("a field to hash is an object"),
            (_, Form::Json | Form::Envelope) => Some(Kind::Text),
            (Rule::Hash, _) => Some(Kind::Primitive(Primitive::String)),
            _ => return unmaskable("the path of a masked field leads through a value that is no object"),
        };
        let logical = logical.filter(|it| rule.is_keep() && !self.has_plain_column(parent, source, plain, it.form()));
        // Spark rejects a table with a column of the type `time`.
        let plain = if *form == Form::Time { Kind::Primitive(Primitive::String) } else { plain };
        let needs = masked.or(logical.and_then(|logical| kind_of(logical.form()))).unwrap_or(plain);
        let Some((node, fits)) = self.column(parent, source, needs) else {
            return Target::NoColumn(parent, source.to_owned(), rule.clone());
        };
        match (needs, logical) {
            (_, Some(logical)) => Target::Logical(node, logical),
            _ if masked.is_some() => Target::Json(node, rule.clone()),
            (Kind::Struct, _) if fits => self.fields(index, node, rule),
            (Kind::List, _) if fits => {
                self.shape(children[0], node, names::ELEMENT, rule);
                Target::Column(node)
            }
            (Kind::Map, _) if fits => self.entries(children[0], children[1], node, rule),
            _ if fits => Target::Column(node),
            (Kind::Primitive(_), _) => Target::Converted(node),
            _ => Target::Json(node, rule.clone()),
        }
    }

    /// Whether a field of a logical type has a column for its plain values, as stored tables may have.
    fn has_plain_column(&self, parent: usize, source: &str, plain: Kind, logical: Form) -> bool {
        let Some(node) = self.tree.child(parent, source) else { return false };
        let has = self.tree[node].kind;
        let takes_plain = match (has.primitive(), plain.primitive()) {
            (Some(has), Some(plain)) => has.widest(plain).is_some() || converts(has, plain),
            _ => has == plain,
        };
        takes_plain && Some(has) != kind_of(logical) && self.tree[node].origin != Origin::Declared
    }

    fn fields(&mut self, index: usize, node: usize, rule: &Rule) -> Target {
        let Shape { form, children, .. } = &self.shapes[index];
        for &child in children {
            let name = &self.shapes[child].name;
            let inner = || self.shapes[child].children.iter().map(|it| &*self.shapes[*it].name);
            let rule = match (form, rule) {
                (Form::Union, Rule::Within(_)) if rule.may_mean_branch(name, inner()) => {
                    self.targets[child] = unmaskable(NAMES_BRANCH);
                    continue;
                }
                (Form::Union, _) => rule,
                _ => rule.field(name),
            };
            self.shape(child, node, &source_of(node, name), rule);
        }
        if children.is_empty()
            && node != ROW
            && let Some((present, true)) = self.column(node, PRESENT, Kind::Primitive(Primitive::Boolean))
        {
            return Target::Empty(node, present);
        }
        Target::Column(node)
    }

    fn entries(&mut self, key: usize, value: usize, map: usize, rule: &Rule) -> Target {
        self.shape(key, map, names::MAP_KEY, &Rule::Keep);
        if matches!(rule, Rule::Within(keys) if keys.iter().any(|key| key.rule != Rule::Omit)) {
            let column = self.column(map, names::MAP_VALUE, Kind::Text);
            self.targets[value] = Target::MaskedEntry(column.expect("a map has room for its value").0);
        } else {
            self.shape(value, map, names::MAP_VALUE, &Rule::Keep);
        }
        // A map of nulls serves as a set, and its keys must be kept. Values without room for their columns become text.
        if self.tree.child(map, names::MAP_VALUE).is_none() {
            let node = self.tree.insert(map, names::MAP_VALUE, Kind::Text);
            self.targets[value] = Target::Json(node, Rule::Keep);
        }
        match self.targets[key] {
            Target::Column(_) if rule.is_keep() => Target::Column(map),
            Target::Column(_) => Target::MaskedMap(map, rule.clone()),
            _ => Target::Json(map, rule.clone()),
        }
    }

    /// Finds, widens or adds a column, and tells whether it takes values of the type `needs` as they are.
    fn column(&mut self, parent: usize, source: &str, needs: Kind) -> Option<(usize, bool)> {
        let node = self.tree.child(parent, source).or_else(|| self.tree.add(parent, source, needs))?;
        let has = self.tree[node].kind;
        let may_widen = self.tree[node].origin != Origin::Declared;
        // A stored table may not note which strings hold JSON. And a later version of a JSON schema may describe a
        // value that the table keeps as text.
        let needs_text = needs == Kind::Text || self.is_json && needs.primitive().is_none();
        if may_widen && needs_text && has == Kind::Primitive(Primitive::String) {
            self.tree.widen(node, Kind::Text);
        }
        let fits = match (has.primitive(), needs.primitive()) {
            _ if has == Kind::Json => false,
            (Some(has), Some(needs)) if converts(has, needs) || has.widest(needs) == Some(has) => true,
            (Some(has), Some(needs)) if may_widen && let Some(widest) = has.widest(needs) => {
                self.tree.widen(node, Kind::Primitive(widest));
                true
            }
            _ => has == needs,
        };
        Some((node, fits))
    }
}

pub(super) fn kind_of(form: Form) -> Option<Kind> {
    Some(match form {
        Form::Null => return None,
        Form::Boolean => Kind::Primitive(Primitive::Boolean),
        Form::Int => Kind::Primitive(Primitive::Int),
        Form::Long => Kind::Primitive(Primitive::Long),
        Form::Float => Kind::Primitive(Primitive::Float),
        Form::Double => Kind::Primitive(Primitive::Double),
        Form::Decimal { precision, scale } => Kind::Primitive(Primitive::Decimal { precision, scale }),
        Form::Date => Kind::Primitive(Primitive::Date),
        Form::Time => Kind::Primitive(Primitive::Time),
        Form::Timestamp => Kind::Primitive(Primitive::Timestamptz),
        Form::LocalTimestamp => Kind::Primitive(Primitive::Timestamp),
        Form::String => Kind::Primitive(Primitive::String),
        Form::Bytes => Kind::Primitive(Primitive::Binary),
        Form::Json => Kind::Text,
        Form::Record | Form::Envelope | Form::Union => Kind::Struct,
        Form::List => Kind::List,
        Form::Map => Kind::Map,
    })
}

fn unmaskable(cause: &str) -> Target {
    Target::Refuse(BadRecord(format!("the value cannot be masked: {cause}")))
}
