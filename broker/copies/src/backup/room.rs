//! Whether the replicas of a restore fit the brokers' disks. Pure.

/// A restore leaves a tenth of the free space, as the balancer does.
fn usable(free_bytes: u64) -> u64 {
    free_bytes / 10 * 9
}

/// The bytes that a broker may have to download, and those that it has room for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("may need {} MiB, and has room for {} MiB", needed_bytes.div_ceil(1 << 20), usable_bytes >> 20)]
pub(super) struct NoRoom {
    needed_bytes: u64,
    usable_bytes: u64,
}

/// The partitions of one topic that a broker may get. The controller spreads them by their number, so these are the largest.
pub(super) fn share(mut sizes: Vec<u64>, replicas: usize, brokers: usize) -> Vec<u64> {
    sizes.sort_unstable_by(|one, other| other.cmp(one));
    sizes.truncate((sizes.len() * replicas).div_ceil(brokers.max(1)));
    sizes
}

/// Checks that partitions of these sizes fit directories with this free space. One that tells none has room.
pub(super) fn check(sizes: &[u64], free_bytes: &[u64]) -> Result<(), NoRoom> {
    let Some(&most_free) = free_bytes.iter().max() else { return Ok(()) };
    let largest = sizes.iter().copied().max().unwrap_or(0);
    for (needed_bytes, free_bytes) in [(sizes.iter().sum(), free_bytes.iter().sum()), (largest, most_free)] {
        if needed_bytes > usable(free_bytes) {
            return Err(NoRoom { needed_bytes, usable_bytes: usable(free_bytes) });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_needs_room_for_the_largest_partitions_of_its_share() {
        assert_eq!(share(vec![1, 5, 2, 4], 1, 3), [5, 4]);
        assert_eq!(share(vec![1, 5], 3, 1), [5, 1]);
    }

    #[test]
    fn all_partitions_must_fit_the_disks_and_each_must_fit_one() {
        assert_eq!(check(&[50, 40], &[100]), Ok(()));
        assert_eq!(check(&[50, 41], &[100]), Err(NoRoom { needed_bytes: 91, usable_bytes: 90 }));
        assert_eq!(check(&[50], &[50, 50]), Err(NoRoom { needed_bytes: 50, usable_bytes: 45 }));
    }
}
