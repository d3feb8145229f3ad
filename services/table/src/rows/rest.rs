//! The content of `_rest`: the values of one row that fit no column, as JSON in the shape of the record.
//!
//! ```text
//! record   {"total": "n/a", "items": [{"qty": 1}, {"qty": "two"}]}
//! columns  total: null, items: [{qty: 1}, {qty: null}]
//! _rest    {"items": {"1": {"qty": "two"}}, "total": "n/a"}
//! ```
//!
//! An object at the place of a struct, list or map that is not null names parts of it. Anything else is the value itself.

use std::borrow::Cow;
use std::collections::BTreeMap;

use weir_json::write_string;

#[derive(Default)]
pub(super) struct Rest {
    root: Part,
    values: usize,
}

/// A value, or the parts inside it.
#[derive(Default)]
struct Part {
    json: Option<Box<str>>,
    inner: BTreeMap<Box<str>, Part>,
}

impl Rest {
    /// The number of insertions.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.values
    }

    #[inline]
    pub(super) fn clear(&mut self) {
        if self.values > 0 {
            *self = Self::default();
        }
    }

    /// Sets the value at `place`, instead of all that was there.
    pub(super) fn insert(&mut self, place: &[Cow<'_, str>], json: &str) {
        let mut part = &mut self.root;
        for step in place {
            part.json = None;
            if !part.inner.contains_key(&**step) {
                part.inner.insert((**step).into(), Part::default());
            }
            part = part.inner.get_mut(&**step).expect("it was just inserted");
        }
        *part = Part { json: Some(json.into()), inner: BTreeMap::new() };
        self.values += 1;
    }

    pub(super) fn contains(&self, place: &[Cow<'_, str>]) -> bool {
        place.iter().try_fold(&self.root, |part, step| part.inner.get(&**step)).is_some()
    }

    /// `None` if it is empty.
    #[inline]
    pub(super) fn to_json(&self) -> Option<Vec<u8>> {
        (self.values > 0).then(|| {
            let mut json = Vec::new();
            self.root.write(&mut json);
            json
        })
    }
}

impl Part {
    fn write(&self, out: &mut Vec<u8>) {
        if let Some(json) = &self.json {
            return out.extend_from_slice(json.as_bytes());
        }
        for (index, (name, part)) in self.inner.iter().enumerate() {
            out.push(if index == 0 { b'{' } else { b',' });
            write_string(name, out);
            out.push(b':');
            part.write(out);
        }
        out.push(b'}');
    }
}
