//! Kafka's names for the levels of `metadata.version`, such as `4.1-IV1` (Kafka: `MetadataVersion`).

/// The lowest level that has a name.
const FIRST_LEVEL: i16 = 7;

/// The names from [`FIRST_LEVEL`] on.
const NAMES: [&str; 27] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1",
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0",
    "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
];

fn levels() -> impl Iterator<Item = (i16, &'static str)> {
    (FIRST_LEVEL..).zip(NAMES)
}

/// The name of a level.
pub(super) fn name(level: i16) -> String {
    levels().find(|(known, _)| *known == level).map_or_else(|| format!("UNKNOWN {level}"), |(_, name)| name.to_owned())
}

/// The level with this name, or the last level of a release such as `3.9` or `3.9.1`.
pub(super) fn level(text: &str) -> Result<i16, &'static str> {
    let release = text.split('.').take(2).collect::<Vec<_>>().join(".");
    let is_meant = |name: &str| name == text || name.split('-').next() == Some(&release);
    let level = levels().filter(|(_, name)| is_meant(name)).map(|(level, _)| level).max();
    level.ok_or("write a release of Kafka from 3.3 on, such as 4.1 or 4.1-IV1")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_stands_for_its_last_level() {
        assert_eq!(["3.7", "3.7.1", "3.7-IV1", "4.1"].map(level), [Ok(19), Ok(19), Ok(16), Ok(27)]);
        assert!(["3", "2.8", "4.1-IV9", ""].into_iter().all(|text| level(text).is_err()));
        assert_eq!([7, 27, 6].map(name), ["3.3-IV3", "4.1-IV1", "UNKNOWN 6"]);
    }
}
