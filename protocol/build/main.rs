//! Makes the tables and structs of Kafka's APIs from their description in `apis/`, whose README explains the notation.
//!
//! The output is data and macro calls. All logic is in the modules that include it.

mod description;
mod emit;
mod parse;

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

use description::Description;

const APIS: &str = "apis";

fn main() {
    println!("cargo::rerun-if-changed={APIS}");
    if let Err(error) = generate() {
        println!("cargo::error={error}");
    }
}

fn generate() -> Result<(), Box<dyn Error>> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(APIS)?.map(|entry| entry.map(|it| it.path())).collect::<Result<_, _>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "txt"));
    paths.sort();
    let mut description = Description::default();
    for path in paths {
        parse::file(&fs::read_to_string(&path)?, &mut description)
            .map_err(|fault| format!("{}:{fault}; see {APIS}/README.md", path.display()))?;
    }
    description.apis.sort_by_key(|api| api.key);
    let out = PathBuf::from(env::var("OUT_DIR")?);
    for (name, code) in emit::files(&description) {
        fs::write(out.join(name), code)?;
    }
    Ok(())
}
