//! Work that must overtake producers, for which a fixed share of a disk may be too little.

/// The records that a copy has yet to take over.
#[derive(Debug, Default)]
pub struct Backlog {
    least: Option<i64>,
}

impl Backlog {
    /// Runs a step after which `left` records remain. It gives way only if those are fewer than ever before.
    pub fn step<T>(&mut self, left: i64, step: impl FnOnce() -> T) -> T {
        if self.least.is_some_and(|least| least <= left) {
            return super::without_giving_way(step);
        }
        self.least = Some(left);
        step()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Kind, is_background, join};
    use super::*;

    #[test]
    fn a_copy_that_has_fallen_behind_gives_way_again_once_it_has_made_up_for_that() {
        let copy = std::thread::spawn(|| {
            join(Kind::Move);
            let mut backlog = Backlog::default();
            [10, 9, 12, 11, 9, 8].map(|left| backlog.step(left, is_background))
        });
        assert_eq!(copy.join().unwrap(), [true, true, false, false, false, true]);
    }
}
