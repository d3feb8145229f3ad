//! The bytes that processes send to each other, by the kernel's counters of their TCP connections.

use std::collections::HashMap;
use std::io;
use std::process::Command;

/// One direction of a connection.
pub(crate) struct Flow {
    pub(crate) from_pid: u32,
    pub(crate) to_pid: u32,
    pub(crate) bytes: u64,
}

/// The open sockets on loopback by their own and their peer's address, each with its process and its received bytes.
pub(crate) struct Sockets(HashMap<[String; 2], (u32, u64)>);

impl Sockets {
    pub(crate) fn now() -> io::Result<Sockets> {
        let listed = Command::new("ss").args(["-tinpHO", "state", "established", "src", "127.0.0.1"]).output();
        let listed = listed.map_err(|error| io::Error::other(format!("ss, of the package iproute2: {error}")))?;
        Ok(Sockets(String::from_utf8_lossy(&listed.stdout).lines().filter_map(parse).collect()))
    }

    /// The traffic since `earlier`, without that of connections that were closed meanwhile.
    pub(crate) fn since(&self, earlier: &Sockets) -> Vec<Flow> {
        let flows = self.0.iter().filter_map(|(ends, (to_pid, received))| {
            let (from_pid, _) = self.0.get(&[ends[1].clone(), ends[0].clone()])?;
            let bytes = received.saturating_sub(earlier.0.get(ends).map_or(0, |(_, before)| *before));
            Some(Flow { from_pid: *from_pid, to_pid: *to_pid, bytes })
        });
        flows.collect()
    }
}

fn parse(line: &str) -> Option<([String; 2], (u32, u64))> {
    let number = |label: &str| line.split_once(label)?.1.split([' ', ',']).next()?.parse::<u64>().ok();
    let mut addresses = line.split_whitespace().skip(2).map(str::to_owned);
    Some(([addresses.next()?, addresses.next()?], (number("pid=")? as u32, number("bytes_received:").unwrap_or(0))))
}
