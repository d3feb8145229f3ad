//! Finds the known names that are close to a mistyped one. Pure.

/// Most names that are shown.
const SHOWN: usize = 3;

/// The known names nearest to `name`, nearest first; none that differs in more than a third of its letters.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let allowed = (name.chars().count() / 3).max(1);
    let near =
        known.into_iter().map(|known| (distance(name, known), known)).filter(|(distance, _)| *distance <= allowed);
    let mut near: Vec<_> = near.collect();
    near.sort_unstable();
    near.into_iter().take(SHOWN).map(|(_, known)| known.to_owned()).collect()
}

/// The end of a sentence about an unknown name.
pub fn did_you_mean(nearest: &[String]) -> String {
    match nearest {
        [] => String::new(),
        _ => format!("; did you mean {}?", nearest.join(" or ")),
    }
}

/// Number of letters to insert, delete or replace (Levenshtein), case ignored.
fn distance(left: &str, right: &str) -> usize {
    strsim::levenshtein(&left.to_lowercase(), &right.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distance_counts_edits() {
        let cases = [("", "", 0), ("abc", "", 3), ("", "ab", 2), ("kitten", "sitting", 3), ("A", "a", 0)];
        for (left, right, edits) in cases {
            assert_eq!(distance(left, right), edits, "{left} {right}");
        }
    }

    #[test]
    fn only_near_names_are_shown_nearest_first() {
        let known = ["greetings", "greeting", "orders"];
        assert_eq!(nearest("greting", known), ["greeting", "greetings"]);
        assert!(nearest("payments", known).is_empty());
    }
}
