//! Runs a look-up in a partition's log on another thread, so that the caller's does not wait for the disk.

use std::pin::pin;
use std::time::Duration;

use weir_storage::log::ReadError;

use crate::net::read_elsewhere;
use crate::partition::{Partition, PartitionError};

/// Interval at which a request that waits for a disk checks whether its directory is still available.
const RECHECK: Duration = Duration::from_millis(100);

/// The result of `look_up`. Fails once the log's directory is offline or stalled, so that a request goes on to its
/// partitions on other disks.
pub(super) async fn run<T: Send + 'static>(
    partition: &Partition,
    look_up: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PartitionError> {
    let device = partition.log()?.context().device();
    let mut read = pin!(read_elsewhere(device, look_up));
    loop {
        match tokio::time::timeout(RECHECK, &mut read).await {
            Ok(found) => return Ok(found.map_err(ReadError::Io)?),
            Err(_) => drop(partition.log()?),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use weir_protocol::error_code::ErrorCode;

    use super::*;
    use crate::partition::tests::world::World;

    #[tokio::test]
    async fn a_look_up_that_hangs_fails_once_its_directory_is_offline() {
        let world = World::new();
        let partition = world.partition(1);
        assert_eq!(run(&partition, || 7).await.unwrap(), 7);
        let (log, (_until_the_end, never)) = (Arc::clone(&partition.log().unwrap()), mpsc::channel::<()>());
        let hang = move || {
            log.context().take_offline("a test", &std::io::Error::other("it is one"));
            never.recv()
        };
        let failed = tokio::time::timeout(weir_wait::PATIENCE, run(&partition, hang)).await.unwrap();
        assert_eq!(failed.unwrap_err().code, ErrorCode::KafkaStorageError);
    }
}
