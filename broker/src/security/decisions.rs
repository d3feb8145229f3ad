//! The authoriser's decisions for one connection, kept until the ACLs change.
//!
//! A connection has one principal, one address and one thread, so a decision is found by its resource alone and without a
//! lock. A connection that has asked nothing holds no memory.

use std::cell::RefCell;
use std::sync::{Arc, Weak};

use ahash::AHashMap;
use weir_controller::image::Acls;

use super::{Operation, ResourceType};

/// The most bytes of one connection's decisions. Further resources are decided each time.
const MAX_BYTES: usize = 64 * 1024;
/// Bytes that an entry takes besides its name.
const ENTRY_BYTES: usize = 48;

/// The decisions.
#[derive(Debug, Default)]
pub(crate) struct Decisions(RefCell<Option<Box<Kept>>>);

#[derive(Debug)]
struct Kept {
    /// The ACLs that decided. The weak reference keeps their address from being used by later ones.
    acls: Weak<Acls>,
    by_name: AHashMap<Box<str>, Outcomes>,
    /// The outcomes of asking whether any resource of a type is allowed.
    of_any: Outcomes,
    bytes: usize,
}

/// One bit for each operation on each type of resource.
#[derive(Clone, Copy, Debug, Default)]
struct Outcomes {
    decided: [u16; ResourceType::VALUES.len()],
    allowed: [u16; ResourceType::VALUES.len()],
}

impl Decisions {
    /// Forgets every decision, because the connection has another principal now.
    pub(super) fn clear(&self) {
        self.0.take();
    }

    /// The kept decision, or else that of `decide`.
    pub(super) fn get_or_decide(
        &self,
        acls: &Arc<Acls>,
        (operation, resource_type, name): (Operation, ResourceType, Option<&str>),
        decide: impl FnOnce() -> bool,
    ) -> bool {
        let mut kept = self.0.borrow_mut();
        kept.take_if(|kept| kept.acls.as_ptr() != Arc::as_ptr(acls));
        let kept = kept.get_or_insert_with(|| {
            Box::new(Kept {
                acls: Arc::downgrade(acls),
                by_name: AHashMap::new(),
                of_any: Outcomes::default(),
                bytes: 0,
            })
        });
        let (index, bit) = ((resource_type.code() - ResourceType::Topic.code()) as usize, 1 << operation.code());
        let outcomes = match (name, name.and_then(|name| kept.by_name.get_mut(name))) {
            (None, _) => &mut kept.of_any,
            (_, Some(outcomes)) => outcomes,
            (Some(name), None) if kept.bytes + name.len() + ENTRY_BYTES > MAX_BYTES => return decide(),
            (Some(name), None) => {
                kept.bytes += name.len() + ENTRY_BYTES;
                kept.by_name.entry(name.into()).or_default()
            }
        };
        if outcomes.decided[index] & bit == 0 {
            outcomes.decided[index] |= bit;
            outcomes.allowed[index] |= if decide() { bit } else { 0 };
        }
        outcomes.allowed[index] & bit != 0
    }
}
