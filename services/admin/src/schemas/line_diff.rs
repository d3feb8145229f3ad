//! The lines that differ between two texts, by their longest common subsequence. Pure.

/// Unchanged lines that are shown on each side of a change.
const CONTEXT_LINES: usize = 3;
/// The largest table of lengths. Beyond it, all lines from the first change to the last count as replaced.
const MAX_CELLS: usize = 16 << 20;

/// The changed lines, marked with `-` and `+`, among their neighbours. `...` stands for the other lines.
pub(super) fn changes(old: &[&str], new: &[&str]) -> Vec<String> {
    if old == new {
        return Vec::new();
    }
    let head = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(old, new)| old == new).count();
    let mut lines: Vec<_> = marked(' ', &old[..head]).collect();
    lines.extend(compare(&old[head..old.len() - tail], &new[head..new.len() - tail]));
    lines.extend(marked(' ', &old[old.len() - tail..]));
    let shown = |(index, line): (usize, &String)| {
        let near = &lines[index.saturating_sub(CONTEXT_LINES)..lines.len().min(index + CONTEXT_LINES + 1)];
        if near.iter().all(|line| line.starts_with(' ')) { "...".to_owned() } else { line.clone() }
    };
    let mut shown: Vec<_> = lines.iter().enumerate().map(shown).collect();
    shown.dedup_by(|next, last| next == "..." && last == "...");
    shown
}

fn marked(mark: char, lines: &[&str]) -> impl Iterator<Item = String> {
    lines.iter().map(move |line| format!("{mark}{line}"))
}

fn compare(old: &[&str], new: &[&str]) -> Vec<String> {
    let (mut lines, mut i, mut j) = (Vec::new(), 0, 0);
    if old.len().saturating_mul(new.len()) <= MAX_CELLS {
        // `common[i][j]` is the length of the longest common subsequence of `old[i..]` and `new[j..]`.
        let mut common = vec![vec![0_u16; new.len() + 1]; old.len() + 1];
        for i in (0..old.len()).rev() {
            for j in (0..new.len()).rev() {
                common[i][j] =
                    if old[i] == new[j] { common[i + 1][j + 1] + 1 } else { common[i + 1][j].max(common[i][j + 1]) };
            }
        }
        while i < old.len() && j < new.len() {
            if old[i] == new[j] {
                lines.push(format!(" {}", old[i]));
                (i, j) = (i + 1, j + 1);
            } else if common[i + 1][j] >= common[i][j + 1] {
                lines.push(format!("-{}", old[i]));
                i += 1;
            } else {
                lines.push(format!("+{}", new[j]));
                j += 1;
            }
        }
    }
    lines.extend(marked('-', &old[i..]).chain(marked('+', &new[j..])));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_shown_among_their_neighbours() {
        let lines = |text: &'static str| text.split_whitespace().collect::<Vec<_>>();
        let shown = |old, new| changes(&lines(old), &lines(new)).concat();
        assert_eq!(shown("a b", "a b"), "");
        assert_eq!(shown("a", "a a"), " a+a");
        assert_eq!(shown("a b c d", "b x d e"), "-a b-c+x d+e");
        assert_eq!(shown("1 2 3 4 5 a", "1 2 3 4 5"), "... 3 4 5-a");
    }
}
