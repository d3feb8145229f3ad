//! Free ports on the loopback address.
//!
//! A port is free between its choice and the start of its broker, and while that restarts. So the ports lie below those
//! that the kernel hands out to other sockets, and a process takes them in turn, from a random one on.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The ports that are handed out one by one, and the first ports of runs. The suite `released`, which runs beside
/// others, has fixed ports above them.
const SINGLE: Range<u16> = 20_000..27_000;
const FIRST_OF_RUNS: Range<u16> = 10_000..19_000;
const ATTEMPTS: usize = 100;

/// As many different free ports as asked for.
pub fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    hold_ports().map(|(ports, _)| ports)
}

/// The same as [`free_ports`], with the listeners that hold the ports. A port is free once its listener is dropped;
/// until then further calls return other ports.
pub fn hold_ports<const N: usize>() -> io::Result<([u16; N], Vec<TcpListener>)> {
    let mut listeners = Vec::with_capacity(N);
    for _ in 0..N {
        let free = (0..ATTEMPTS).find_map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, next_single())).ok());
        listeners.push(free.ok_or_else(|| io::Error::other("there is no free port"))?);
    }
    let mut ports = [0; N];
    for (port, listener) in ports.iter_mut().zip(&listeners) {
        *port = listener.local_addr()?.port();
    }
    Ok((ports, listeners))
}

fn next_single() -> u16 {
    static TAKEN: LazyLock<AtomicUsize> = LazyLock::new(|| AtomicUsize::new(rand::random_range(0..SINGLE.len())));
    SINGLE.start + (TAKEN.fetch_add(1, Ordering::Relaxed) % SINGLE.len()) as u16
}

/// The first of `count` free ports in a row.
pub fn free_run(count: u16) -> io::Result<u16> {
    for _ in 0..ATTEMPTS {
        let first = rand::random_range(FIRST_OF_RUNS);
        if (first..first + count).all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()) {
            return Ok(first);
        }
    }
    Err(io::Error::other(format!("there are no {count} free ports in a row")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_asked_for_together_differ() {
        let [first, second, third] = free_ports().expect("loopback has free ports");
        assert!(first != second && second != third && first != third);
    }
}
