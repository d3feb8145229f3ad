//! Every file in a crate's `tests/` folder is compiled. Cargo does not look for them, so a forgotten one would never run.

use std::fs;
use std::path::{Path, PathBuf};

use weir_tests::paths;

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path())
}

#[test]
fn every_test_file_is_a_module_of_main_or_a_target_of_the_manifest() {
    let mut forgotten = Vec::new();
    let folders = || entries(paths::repository()).filter(|path| path.join("Cargo.toml").exists());
    for package in folders().chain(folders().flat_map(|folder| entries(&folder))) {
        let Ok(main) = fs::read_to_string(package.join("tests/main.rs")) else { continue };
        let manifest = fs::read_to_string(package.join("Cargo.toml")).expect("a manifest");
        let is_rust = |path: &PathBuf| {
            path.extension().is_some_and(|it| it == "rs")
                || ["mod.rs", "main.rs"].iter().any(|it| path.join(it).exists())
        };
        for path in entries(&package.join("tests")).filter(is_rust) {
            let name = path.file_stem().expect("a name").to_string_lossy();
            let is_target = name == "main" || manifest.contains(&format!("[[test]]\nname = \"{name}\""));
            if !is_target && !main.contains(&format!("mod {name};")) {
                forgotten.push(path);
            }
        }
    }
    assert!(forgotten.is_empty(), "name these in the `main.rs` beside them: {forgotten:?}");
}
