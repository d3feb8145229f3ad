//! The directories at which Kafka's container images keep their data.
//!
//! A compose file mounts its volume there. The data must land in that volume to outlive the container.

use std::path::Path;

/// The data directories of the images.
pub const DATA_DIRS: [&str; 4] =
    ["/var/lib/kafka/data", "/bitnami/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"];

/// The outermost folders at which people mount a volume for them.
const OUTERMOST: [&str; 4] = ["/var/lib/kafka", "/bitnami", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"];

/// The data directory of an image whose volume is mounted, by `/proc/self/mountinfo`.
pub(super) fn data_dir(mounts: &str) -> Option<&'static str> {
    // 36 35 98:0 /source /mount/point rw,noatime - ext4 /dev/sda1 rw
    let mounted: Vec<&Path> = mounts.lines().filter_map(|line| line.split(' ').nth(4)).map(Path::new).collect();
    let is_mounted = |(data, outermost): &(&str, &str)| {
        mounted.iter().any(|point| point.starts_with(outermost) && Path::new(data).starts_with(point))
    };
    DATA_DIRS.into_iter().zip(OUTERMOST).find(is_mounted).map(|(data, _)| data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_follows_the_volume_wherever_a_compose_file_mounts_it() {
        let data = |point: &str| {
            data_dir(&format!("22 1 0:21 / / rw - overlay overlay rw\n36 22 8:1 /x {point} rw - ext4 /dev/sda1 rw\n"))
        };
        assert_eq!(data("/var/lib/kafka/data"), Some("/var/lib/kafka/data"));
        assert_eq!(data("/var/lib/kafka"), Some("/var/lib/kafka/data"));
        assert_eq!(data("/bitnami"), Some("/bitnami/kafka/data"));
        assert_eq!(data("/bitnami/kafka"), Some("/bitnami/kafka/data"));
        assert_eq!(data("/tmp/kraft-combined-logs"), Some("/tmp/kraft-combined-logs"));
        for other in ["/tmp", "/var/lib", "/bitnami/kafka/config", "/var/lib/weir", "/var/lib/kafka/data/x"] {
            assert_eq!(data(other), None, "{other}");
        }
    }
}
