//! `weir schema register`.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::tree::{self, Input, TreeOptions};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};
use crate::registry::warnings;
use crate::registry::{FileOptions, Registry, Version, subject_candidates};

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema register orders-value order.avsc",
    "weir schema register bills-value bill.proto --reference money.proto=money",
    "weir schema register proto",
    "weir schema register carts-value proto/shop/cart.proto -I proto",
])]
pub(super) struct Arguments {
    /// The subject: TOPIC-value for the values of a topic, TOPIC-key for its keys. Without a file, a folder: each .proto file
    /// in it goes to the subject with its path.
    #[arg(add = subject_candidates())]
    subject: String,
    /// The file with the schema; - is standard input.
    file: Option<PathBuf>,
    #[command(flatten)]
    options: FileOptions,
    #[command(flatten)]
    imports: TreeOptions,
    /// Store it in the registry's normal form, so that another spelling is no new version.
    #[arg(long)]
    normalize: bool,
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { subject, file, options, imports, normalize } = arguments;
    let file = match imports.input(registry, subject, file.as_deref(), options).await? {
        Input::File(file) => file,
        Input::Tree(files) => return tree::register(registry, &files, *normalize, format).await,
    };
    let schema = options.read(registry, subject, file).await?;
    warnings::warn(registry, subject, &schema, Version::Latest).await;
    let done = registry.register(subject, &schema, *normalize).await;
    let done = done.map_err(|error| error.at(format!("register {} in {subject}", file.display())))?;
    let (id, version) = (done.id, done.version.map_or_else(|| "a version".to_owned(), |it| format!("version {it}")));
    match format {
        Format::Json => output::print_json(
            &json!({ "subject": subject, "version": done.version, "id": id, "created": done.is_new }),
        ),
        Format::Table if done.is_new => output::print(&format!("registered {version} of {subject} with id {id}")),
        Format::Table => output::print(&format!("{subject} has this schema already, as {version} with id {id}")),
    }
}
