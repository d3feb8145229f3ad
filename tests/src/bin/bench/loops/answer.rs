//! The minimum for a heartbeat: wait for one of many connections, receive a small request, send a small answer.
//!
//! The driver serves brokers too, so both get the same requests at the same pace.

use std::io::{self, BufReader, Read, Write};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::Instant;

use rustix::event::epoll;
use weir_tests::usage;
use weir_tests::wire::read_frame;

use super::LoopRun;
use crate::latencies::Latencies;
use crate::pace::Pace;

/// Connections that the heartbeats are spread over.
const CONNECTIONS: usize = 100;
/// A frame of the size of the answer to a heartbeat.
const ANSWER: [u8; 20] = [0, 0, 0, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

pub(super) fn serve(listener: &TcpListener) -> io::Result<()> {
    let poller = epoll::create(epoll::CreateFlags::CLOEXEC)?;
    let mut streams = Vec::new();
    for index in 0..CONNECTIONS as u64 {
        let (stream, _) = listener.accept()?;
        stream.set_nodelay(true)?;
        epoll::add(&poller, &stream, epoll::EventData::new_u64(index), epoll::EventFlags::IN)?;
        streams.push(stream);
    }
    let (mut events, mut request) = ([MaybeUninit::uninit(); CONNECTIONS], [0; 1024]);
    loop {
        for event in epoll::wait(&poller, &mut events, None)?.0 {
            let stream = &mut streams[event.data.u64() as usize];
            // A connection has one request under way, which arrives in one piece.
            if stream.read(&mut request)? == 0 {
                return Ok(());
            }
            stream.write_all(&ANSWER)?;
        }
    }
}

/// Sends `requests` in turn at this rate, and measures the CPU time of the process that answers. `check` gets each answer.
pub(crate) fn drive(
    (address, pid): (&str, u32),
    requests: &[Vec<u8>],
    (per_second, seconds): (u64, u64),
    check: impl Fn(Vec<u8>) -> io::Result<()>,
) -> io::Result<LoopRun> {
    let connect = |_| TcpStream::connect(address).and_then(|it| it.set_nodelay(true).map(|()| BufReader::new(it)));
    let mut streams = (0..CONNECTIONS).map(connect).collect::<io::Result<Vec<_>>>()?;
    let (cpu_before, started, mut pace) = (usage::cpu_seconds(pid)?, Instant::now(), Pace::new(per_second));
    let count = (per_second * seconds) as usize;
    for (number, request) in requests.iter().cycle().take(count + CONNECTIONS).enumerate() {
        let stream = &mut streams[number % CONNECTIONS];
        if number >= CONNECTIONS {
            check(read_frame(stream)?)?;
        }
        if number < count {
            pace.wait();
            stream.get_mut().write_all(request)?;
        }
    }
    let (cpu_seconds, seconds) = (usage::cpu_seconds(pid)? - cpu_before, started.elapsed().as_secs_f64());
    Ok(LoopRun { cpu_seconds, seconds, bytes: 0, acknowledgement: None, end_to_end: None })
}

/// Makes two round trips for each transaction, and measures the latency of the second.
pub(super) fn drive_commits(port: u16, pid: u32, per_second: u64, seconds: u64) -> io::Result<LoopRun> {
    let connect = |_| TcpStream::connect((Ipv4Addr::LOCALHOST, port)).and_then(|it| it.set_nodelay(true).map(|()| it));
    let mut streams = (0..CONNECTIONS).map(connect).collect::<io::Result<Vec<_>>>()?;
    let (request, mut latencies) = (request(), Latencies::new()?);
    let (cpu_before, started, mut pace) = (usage::cpu_seconds(pid)?, Instant::now(), Pace::new(per_second));
    for number in 0..(per_second * seconds) as usize {
        let stream = &mut streams[number % CONNECTIONS];
        let mut round_trip = || stream.write_all(&request).and_then(|()| read_frame(stream));
        pace.wait();
        round_trip()?;
        let written = Instant::now();
        round_trip()?;
        latencies.record(written.elapsed());
    }
    let (cpu_seconds, seconds) = (usage::cpu_seconds(pid)? - cpu_before, started.elapsed().as_secs_f64());
    Ok(LoopRun { cpu_seconds, seconds, bytes: 0, acknowledgement: Some(latencies.percentiles()), end_to_end: None })
}

/// A frame of the size of a heartbeat.
pub(super) fn request() -> Vec<u8> {
    [&80u32.to_be_bytes()[..], &[0; 80]].concat()
}
