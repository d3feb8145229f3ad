//! Parses YAML into [`Node`]s, with aliases and merge keys resolved. No error quotes a value, which may be a secret.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, StrInput};

use super::mistake::{Mistake, Place};
use super::node::{Content, Node};
use crate::input::text::{self, NotUtf8};

const MAX_DEPTH: usize = 32;
/// The most nodes that the anchors and aliases of one file copy.
const MAX_COPIED_NODES: usize = 1_000_000;
const MERGE_KEY: &str = "<<";
const SYNTAX_REMEDY: &str =
    "indent with spaces, and quote a value that begins with a sign such as * or contains \": \"";

/// The documents of a file in UTF-8.
pub(super) fn documents(file: &Path, bytes: &[u8]) -> Result<Vec<Node>, Mistake> {
    let start = Place { file: file.into(), line: 1, key: "".into() };
    let text = text::utf8(bytes).map_err(|NotUtf8 { line }| {
        Place { line, ..start.clone() }.mistake("the text is not in UTF-8", "save the file as UTF-8")
    })?;
    let parser = Parser::new_from_str(text);
    let mut reader = Reader { parser, anchors: HashMap::new(), copied_nodes: 0 };
    reader.list(&start, 0)
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: HashMap<usize, Node>,
    copied_nodes: usize,
}

impl Reader<'_> {
    /// The next node, or `None` at the end of the enclosing list, map or file.
    fn node(&mut self, within: &Place, depth: usize) -> Result<Option<Node>, Mistake> {
        let at = |line| Place { line, ..within.clone() };
        while let Some(parsed) = self.parser.next() {
            let (event, span) = parsed.map_err(|error| {
                at(error.marker().line()).mistake(&format!("invalid YAML: {}", error.info()), SYNTAX_REMEDY)
            })?;
            let place = at(span.start.line());
            check_limits(&place, depth, self.copied_nodes)?;
            let (content, anchor_id) = match event {
                Event::Scalar { tag: Some(tag), .. } if !tag.is_yaml_core_schema() => {
                    return Err(place.mistake("tags are not supported", "quote a value that begins with !"));
                }
                Event::Scalar { value, style, anchor_id, .. } => {
                    let is_null = matches!(style, ScalarStyle::Plain { .. }) && matches!(&*value, "" | "~" | "null");
                    (if is_null { Content::Null } else { Content::Text(Arc::from(&*value)) }, anchor_id)
                }
                Event::SequenceStart { anchor_id, .. } => (Content::List(self.list(&place, depth + 1)?), anchor_id),
                Event::MappingStart { anchor_id, .. } => (Content::Map(self.map(&place, depth + 1)?), anchor_id),
                Event::Alias { anchor_id, .. } => {
                    let circular = || place.mistake("the alias is inside its own anchor", "write the value out");
                    let anchor = self.anchors.get(&anchor_id).ok_or_else(circular)?;
                    count_copy(anchor, depth, &mut self.copied_nodes)?;
                    (anchor.content.clone(), 0)
                }
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => break,
                _ => continue,
            };
            let node = Node { place, content };
            if anchor_id != 0 {
                count_copy(&node, depth, &mut self.copied_nodes)?;
                self.anchors.insert(anchor_id, node.clone());
            }
            return Ok(Some(node));
        }
        Ok(None)
    }

    fn list(&mut self, place: &Place, depth: usize) -> Result<Vec<Node>, Mistake> {
        std::iter::from_fn(|| self.node(place, depth).transpose()).collect()
    }

    fn map(&mut self, within: &Place, depth: usize) -> Result<Vec<Node>, Mistake> {
        let mut entries = Vec::new();
        let mut merged = Vec::new();
        let mut keys = HashSet::new();
        while let Some(key) = self.node(within, depth)? {
            let place = Place { key: key.text()?.into(), ..key.place };
            if !keys.insert(place.key.clone()) {
                return Err(place.mistake("the key appears twice", "remove one, or begin a new entry with a dash"));
            }
            let content = self.node(&place, depth)?.map_or(Content::Null, |value| value.content);
            let entry = Node { place, content };
            if entry.key() == MERGE_KEY {
                for source in entry.one_or_many() {
                    merged.extend_from_slice(source.entries()?);
                }
            } else {
                entries.push(entry);
            }
        }
        entries.extend(merged.into_iter().filter(|entry| keys.insert(entry.place.key.clone())));
        Ok(entries)
    }
}

fn count_copy(node: &Node, depth: usize, copied_nodes: &mut usize) -> Result<(), Mistake> {
    *copied_nodes += 1;
    check_limits(&node.place, depth, *copied_nodes)?;
    let (Content::List(children) | Content::Map(children)) = &node.content else { return Ok(()) };
    children.iter().try_for_each(|child| count_copy(child, depth + 1, copied_nodes))
}

fn check_limits(place: &Place, depth: usize, copied_nodes: usize) -> Result<(), Mistake> {
    if depth > MAX_DEPTH {
        return Err(place.mistake(&format!("more than {MAX_DEPTH} levels are nested"), "check the brackets"));
    }
    if copied_nodes > MAX_COPIED_NODES {
        return Err(place.mistake(&format!("aliases copy more than {MAX_COPIED_NODES} values"), "split the file"));
    }
    Ok(())
}
