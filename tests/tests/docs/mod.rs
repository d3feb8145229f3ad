//! The manual against the repository: its links, and its page of HTTP routes.

mod links;
mod routes;

use std::path::Path;

fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}
