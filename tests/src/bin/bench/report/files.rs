//! The files of a run's results.

use std::path::Path;
use std::{fs, io};

use super::{Sheet, curves, json, plot, summary, table};

/// Writes each form of the sheet that has figures.
pub(crate) fn write(sheet: &Sheet, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let files = [
        ("bench.txt", Some(table(sheet))),
        ("bench.json", Some(serde_json::to_string_pretty(&json::json(sheet))?)),
        ("bench.svg", Some(plot::svg(sheet))),
        ("summary.md", summary::table(sheet)),
        ("summary.svg", summary::svg(sheet)),
        ("growth.svg", curves::svg(sheet)),
    ];
    for (name, text) in files {
        if let Some(text) = text {
            fs::write(folder.join(name), text)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_the_unfinished_scenarios_until_the_last_one_ends() {
        let folder = tempfile::tempdir().unwrap();
        let mut sheet = Sheet::default();
        sheet.plan(["idle", "loads", "paced"].map(String::from));
        let unfinished = ["idle", "loads", "paced"].map(|scenario| {
            sheet.finish(scenario);
            write(&sheet, folder.path()).unwrap();
            let table = fs::read_to_string(folder.path().join("bench.txt")).unwrap();
            table.split_once("Not run yet: ").map(|(_, names)| names.to_owned())
        });
        assert_eq!(unfinished, [Some("loads paced".to_owned()), Some("paced".to_owned()), None]);
    }
}
