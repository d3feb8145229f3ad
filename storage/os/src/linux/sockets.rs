//! Flags and options of stream sockets.

use std::ffi::c_int;
use std::net::ToSocketAddrs;
use std::os::fd::{AsFd, AsRawFd};
use std::{fs, io};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::SendFlags;

/// The flags of every send. A closed connection is an error, and does not end the process.
pub const SEND_FLAGS: SendFlags = SendFlags::NOSIGNAL;
/// Tells the kernel that more bytes follow at once.
pub const SEND_MORE: SendFlags = SendFlags::MORE;

/// Call this before a bind with `SO_REUSEADDR`. One of the two fails if a listener has an overlapping address.
pub fn check_port(_address: impl ToSocketAddrs) -> io::Result<()> {
    // The bind does.
    Ok(())
}

/// Whether the peer is known to have ended or cut the connection. Receives nothing.
pub fn is_hung_up(socket: impl AsFd) -> bool {
    // Errors and the end of both directions are always reported.
    let mut asked = [PollFd::new(&socket, PollFlags::RDHUP)];
    poll(&mut asked, Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
}

/// Advises the kernel to acknowledge received bytes without its usual delay.
#[inline]
pub fn acknowledge_at_once(socket: impl AsFd) {
    // The socket may not be TCP.
    let _ = rustix::net::sockopt::set_tcp_quickack(socket, true);
}

/// Whether [`set_low_water`] may be used. Before Linux 4.18, a lower mark did not report bytes that had arrived under
/// the higher one.
pub fn has_low_water() -> bool {
    let name = rustix::system::uname();
    let release = name.release().to_string_lossy();
    let mut numbers = release.split(|it: char| !it.is_ascii_digit()).map(|number| number.parse::<u32>().ok());
    (numbers.next().flatten(), numbers.next().flatten()) >= (Some(4), Some(18))
}

/// Sets the number of received bytes from which a socket is readable.
#[inline]
#[expect(unsafe_code, reason = "no library in the build has this option")]
pub fn set_low_water(socket: impl AsFd, bytes: c_int) -> io::Result<()> {
    let value = (&raw const bytes).cast();
    let length = size_of::<c_int>() as libc::socklen_t;
    // SAFETY: the descriptor is open while `socket` lives. The kernel only reads `length` bytes at `value`, which are
    // those of `bytes`.
    match unsafe { libc::setsockopt(socket.as_fd().as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, length) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Whether this process uses the network of its host. A container's own network has no device behind its interfaces.
pub fn is_on_hosts_network() -> bool {
    let mut interfaces = fs::read_dir("/sys/class/net").into_iter().flatten().flatten();
    interfaces.any(|interface| interface.path().join("device").exists())
}
