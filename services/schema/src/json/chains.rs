//! Refuses a new schema that applies subschemas to one value without end, or in absurd numbers.
//!
//! This tells the author early. Validation and comparison have limits of their own, which also hold for stored schemas.

use super::graph::{Graph, Id};

/// The longest chain of `$ref`, `allOf` and the like that stays at one value.
const MAX_CHAIN: usize = 100;
/// The most subschemas that may be applied to one value, counted once for each way that leads to them.
const MAX_FAN_OUT: usize = 100_000;

#[derive(Clone, Copy)]
enum Visit {
    Pending,
    Open,
    Done(Extent),
}

#[derive(Clone, Copy)]
struct Extent {
    chain: usize,
    fan_out: usize,
}

/// The error is a subschema, and the rest of a sentence about it.
pub(super) fn check(graph: &Graph) -> Result<(), (Id, String)> {
    let mut visits = vec![Visit::Pending; graph.nodes.len()];
    (0..graph.nodes.len() as u32).try_for_each(|id| measure(graph, Id(id), 0, &mut visits).map(drop))
}

fn measure(graph: &Graph, id: Id, depth: usize, visits: &mut [Visit]) -> Result<Extent, (Id, String)> {
    match visits[id.index()] {
        Visit::Done(extent) => return Ok(extent),
        Visit::Open => {
            return Err((id, "refers to itself in a circle: recursion must pass a property or an item".into()));
        }
        Visit::Pending => visits[id.index()] = Visit::Open,
    }
    let too_long = || (id, format!("is in a chain of more than {MAX_CHAIN} references and combinations: shorten it"));
    if depth > MAX_CHAIN {
        return Err(too_long());
    }
    let mut extent = Extent { chain: 0, fan_out: 1 };
    for inner in graph[id].in_place() {
        let inner = measure(graph, inner, depth + 1, visits)?;
        extent = Extent { chain: extent.chain.max(inner.chain + 1), fan_out: extent.fan_out + inner.fan_out };
        if extent.chain > MAX_CHAIN {
            return Err(too_long());
        }
        if extent.fan_out > MAX_FAN_OUT {
            return Err((
                id,
                format!("applies more than {MAX_FAN_OUT} subschemas to one value: repeat fewer references"),
            ));
        }
    }
    visits[id.index()] = Visit::Done(extent);
    Ok(extent)
}
