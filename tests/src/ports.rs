//! Free ports on the loopback address.
//!
//! A port is free between its choice and the start of its broker, and while that restarts. So the ports lie below those
//! that the kernel hands out to other sockets, and a process takes them in turn, from a random one on.
//!
//! A process also claims each block of ports, by a UDP socket on the block's first port. Otherwise another process could take the
//! port of a node that starts late. The node would exit, while the other process answers its check of readiness.

use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::ops::Range;
use std::sync::{LazyLock, Mutex, PoisonError};

use tokio::net::TcpSocket;

/// The ports that are handed out one by one, and the first ports of runs. The suite `released`, which runs beside
/// others, has fixed ports above them.
const SINGLE: Range<u16> = 20_000..27_000;
const FIRST_OF_RUNS: Range<u16> = 10_000..19_000;
const ATTEMPTS: usize = 100;
const BLOCK_PORTS: u16 = 25;
const BLOCKS: u16 = (SINGLE.end - SINGLE.start) / BLOCK_PORTS;
/// The most blocks that a process claims. It gives up the oldest, so that a long suite leaves ports for others.
const MAX_CLAIMS: usize = 20;

/// As many different free ports as asked for.
pub fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    let mut ports = [0; N];
    for port in &mut ports {
        let free = (0..ATTEMPTS).find_map(|_| next_single().filter(|port| probe(*port).is_ok()));
        *port = free.ok_or_else(|| io::Error::other("there is no free port"))?;
    }
    Ok(ports)
}

/// Binds a port as a server would, but does not listen. A child that another thread is starting has a copy of the socket
/// until its `exec`, and the copy of a listener would keep the node off the port.
fn probe(port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}

fn next_single() -> Option<u16> {
    static PORTS: LazyLock<Mutex<Claimed>> =
        LazyLock::new(|| Mutex::new(Claimed::after(rand::random_range(0..BLOCKS))));
    PORTS.lock().unwrap_or_else(PoisonError::into_inner).take()
}

/// The single ports of one process.
struct Claimed {
    block: u16,
    unused: Range<u16>,
    claims: VecDeque<UdpSocket>,
}

impl Claimed {
    fn after(block: u16) -> Self {
        Self { block, unused: Range::default(), claims: VecDeque::new() }
    }

    /// The next port; `None` if its block is claimed already. The next call then tries another block.
    fn take(&mut self) -> Option<u16> {
        if self.unused.is_empty() {
            self.block = (self.block + 1) % BLOCKS;
            let first = SINGLE.start + self.block * BLOCK_PORTS;
            self.claims.push_front(UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?);
            self.claims.truncate(MAX_CLAIMS);
            self.unused = first..first + BLOCK_PORTS;
        }
        self.unused.next()
    }
}

/// The first of `count` free ports in a row.
pub fn free_run(count: u16) -> io::Result<u16> {
    for _ in 0..ATTEMPTS {
        let first = rand::random_range(FIRST_OF_RUNS);
        if (first..first + count).all(|port| probe(port).is_ok()) {
            return Ok(first);
        }
    }
    Err(io::Error::other(format!("there are no {count} free ports in a row")))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_probe_finds_a_listener_and_does_not_keep_one_off_the_port() {
        let [port] = free_ports().expect("loopback has a free port");
        let _inherited = probe(port).expect("the port is free");
        let _node = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("the probe leaves the port");
        assert!(probe(port).is_err());
    }

    #[test]
    fn processes_that_begin_at_the_same_block_get_different_ports() {
        let mut processes = [Claimed::after(0), Claimed::after(0)];
        let [first, second] = processes.each_mut().map(|it| (0..BLOCKS).find_map(|_| it.take()).expect("a block"));
        assert!(first.abs_diff(second) >= BLOCK_PORTS);
    }

    #[test]
    fn ports_asked_for_together_differ() {
        let [first, second, third] = free_ports().expect("loopback has free ports");
        assert!(first != second && second != third && first != third);
    }
}
