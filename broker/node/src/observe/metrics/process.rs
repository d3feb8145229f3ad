//! The process' own metrics, with the names that Prometheus' client libraries give them.

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use weir_os::{KernelTable, kernel_table};

use super::table;

/// Collects them; none where the kernel does not tell.
#[derive(Debug)]
pub(super) struct Process;

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        let Some(usage) = Usage::parse(&kernel_table(KernelTable::ProcessUsage)) else {
            return Ok(());
        };
        table::PROCESS_CPU.write(&mut encoder, usage.cpu_seconds)?;
        table::PROCESS_RESIDENT_MEMORY.write(&mut encoder, usage.resident_bytes)
    }
}

#[derive(Debug, PartialEq)]
struct Usage {
    cpu_seconds: f64,
    resident_bytes: u64,
}

impl Usage {
    /// Reads the content of `/proc/PID/stat` (proc_pid_stat(5)).
    fn parse(stat: &str) -> Option<Self> {
        /// Positions of the fields behind the program's name, which may hold blanks and parentheses.
        const USER_TICKS: usize = 11;
        const SYSTEM_TICKS: usize = 12;
        const RESIDENT_PAGES: usize = 21;
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let field = |at: usize| fields.get(at)?.parse::<u64>().ok();
        let ticks = field(USER_TICKS)? + field(SYSTEM_TICKS)?;
        Some(Self {
            cpu_seconds: ticks as f64 / rustix::param::clock_ticks_per_second() as f64,
            resident_bytes: field(RESIDENT_PAGES)? * rustix::param::page_size() as u64,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_counted_from_the_end_of_the_name() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 0 10 0 0 0 300 100 0 0 20 0 5 0 900 4096000 250 18446744073709551615";
        let (ticks, page) = (rustix::param::clock_ticks_per_second(), rustix::param::page_size());
        let expected = Usage { cpu_seconds: 400.0 / ticks as f64, resident_bytes: 250 * page as u64 };
        assert_eq!(Usage::parse(stat), Some(expected));
        assert_eq!(Usage::parse("7 (weir) S 1"), None);
    }
}
