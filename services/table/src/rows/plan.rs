//! Gives each shape of a schema its column, under a mask.
//!
//! A field whose type does not fit its column makes only those records bad that have a value for it.

use weir_schema::shape::{Form, ROOT, Shape, Wanted};

use super::row::converts;
use super::tree::{Kind, ROW, Tree, source_of};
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
    /// A string for its JSON under a rule.
    Masked(usize, Rule),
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
            Self::Masked(..) | Self::MaskedEntry(_) => Wanted::Json,
            Self::Refuse(_) | Self::Column(_) | Self::Empty(..) | Self::MaskedMap(..) => Wanted::Typed,
        }
    }

    #[inline]
    pub(super) fn node(&self) -> Option<usize> {
        match self {
            Self::Skip | Self::Refuse(_) => None,
            Self::Column(node) | Self::Empty(node, _) | Self::MaskedEntry(node) => Some(*node),
            Self::Masked(node, _) | Self::MaskedMap(node, _) => Some(*node),
        }
    }
}

/// Adds and widens columns, and returns the target of each shape. After an error, the caller takes the changes back.
pub(super) fn bind(tree: &mut Tree, shapes: &[Shape], rule: &Rule, is_json: bool) -> Result<Vec<Target>, BadRecord> {
    let mut binding = Binding { tree, shapes, targets: vec![Target::Skip; shapes.len()], is_json };
    match shapes[ROOT].form {
        Form::Json if is_json => {}
        Form::Record | Form::Union => binding.targets[ROOT] = binding.fields(ROOT, ROW, rule)?,
        _ => binding.shape(ROOT, ROW, WHOLE_VALUE, rule)?,
    }
    Ok(binding.targets)
}

struct Binding<'a> {
    tree: &'a mut Tree,
    shapes: &'a [Shape],
    targets: Vec<Target>,
    is_json: bool,
}

impl Binding<'_> {
    fn shape(&mut self, index: usize, parent: usize, source: &str, rule: &Rule) -> Result<(), BadRecord> {
        let mark = self.tree.mark();
        self.targets[index] = self.target(index, parent, source, rule)?;
        if self.targets[index].node() == Some(mark.nodes) && !self.tree.has_leaf_since(mark) {
            self.tree.go_back(mark);
            let mut inner = self.shapes[index].children.iter().map(|child| &self.targets[*child]);
            self.targets[index] = inner.find(|it| matches!(it, Target::Refuse(_))).cloned().unwrap_or(Target::Skip);
        }
        Ok(())
    }

    fn target(&mut self, index: usize, parent: usize, source: &str, rule: &Rule) -> Result<Target, BadRecord> {
        let Shape { form, children, .. } = &self.shapes[index];
        let Some(kind) = kind_of(*form) else { return Ok(Target::Skip) };
        let (kind, is_masked) = match (rule, form) {
            (Rule::Omit, _) => return Ok(Target::Skip),
            (Rule::Keep, _) | (_, Form::List | Form::Union) | (Rule::Within(_), Form::Record | Form::Map) => {
                (kind, false)
            }
            (Rule::Hash, Form::Record | Form::Map) => return Ok(unmaskable("a field to hash is an object")),
            (Rule::Hash, _) | (_, Form::Json | Form::Envelope) => (Kind::Text, true),
            _ => return Ok(unmaskable("the path of a masked field leads through a value that is no object")),
        };
        let node = match self.column(parent, source, kind)? {
            Target::Column(node) => node,
            refusal => return Ok(refusal),
        };
        match kind {
            _ if is_masked => Ok(Target::Masked(node, rule.clone())),
            Kind::Struct => self.fields(index, node, rule),
            Kind::List => self.shape(children[0], node, names::ELEMENT, rule).map(|()| Target::Column(node)),
            Kind::Map => self.entries(children[0], children[1], node, rule),
            Kind::Primitive(_) | Kind::Text => Ok(Target::Column(node)),
        }
    }

    fn fields(&mut self, index: usize, node: usize, rule: &Rule) -> Result<Target, BadRecord> {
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
            self.shape(child, node, &source_of(node, name), rule)?;
        }
        if children.is_empty()
            && node != ROW
            && let Target::Column(present) = self.column(node, PRESENT, Kind::Primitive(Primitive::Boolean))?
        {
            return Ok(Target::Empty(node, present));
        }
        Ok(Target::Column(node))
    }

    fn entries(&mut self, key: usize, value: usize, map: usize, rule: &Rule) -> Result<Target, BadRecord> {
        self.shape(key, map, names::MAP_KEY, &Rule::Keep)?;
        if matches!(rule, Rule::Within(keys) if keys.iter().any(|key| key.rule != Rule::Omit)) {
            let target = self.column(map, names::MAP_VALUE, Kind::Text)?;
            self.targets[value] = target.node().map_or(target, Target::MaskedEntry);
        } else {
            self.shape(value, map, names::MAP_VALUE, &Rule::Keep)?;
        }
        // A map of nulls serves as a set, and its keys must be kept.
        if self.tree.child(map, names::MAP_VALUE).is_none() {
            self.tree.add(map, names::MAP_VALUE, Kind::Primitive(Primitive::String))?;
        }
        Ok(if rule.is_keep() { Target::Column(map) } else { Target::MaskedMap(map, rule.clone()) })
    }

    /// Finds, widens or adds a column. The result is `Column` or `Refuse`.
    fn column(&mut self, parent: usize, source: &str, needs: Kind) -> Result<Target, BadRecord> {
        let Some(node) = self.tree.child(parent, source) else {
            return self.tree.add(parent, source, needs).map(Target::Column);
        };
        let has = self.tree[node].kind;
        // A later version of a JSON schema may describe a value that the table keeps as text.
        if self.is_json && has == Kind::Primitive(Primitive::String) && needs != has {
            self.tree.widen(node, Kind::Text);
        }
        match (has.primitive(), needs.primitive()) {
            (None, None) if has == needs => {}
            (Some(has), Some(needs)) if has == needs || converts(has, needs) => {}
            (Some(has), Some(needs)) if let Some(widest) = has.widest(needs) => {
                self.tree.widen(node, Kind::Primitive(widest))
            }
            _ => return Ok(Target::Refuse(self.tree.mismatch(node, &needs.name()))),
        }
        Ok(Target::Column(node))
    }
}

fn kind_of(form: Form) -> Option<Kind> {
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
