//! The fallbacks, on POSIX calls. The module `linux` has the contracts; the comments here tell the differences.

use std::ffi::c_int;
use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, IoSliceMut, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs};
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use memmap2::{Mmap, MmapMut};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, recv};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, setrlimit};
use rustix::time::ClockId;
use socket2::{Domain, Socket, Type};
use tempfile::TempPath;

use crate::KernelTable;

/// The most bytes that one [`send_file`] copies.
const MAX_COPIED_BYTES: usize = 64 * 1024;
/// `OPEN_MAX` of macOS. Its hard limit is usually infinite, but it does not grant that many files.
const MAX_OPEN_FILES: u64 = 10_240;
/// The time in which a listener of this machine accepts a connection.
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

// Files.

/// POSIX `sync` need not wait for the disk, and reports no error.
pub const CAN_SYNC_FILE_SYSTEM: bool = false;

/// Unsupported: the caller syncs each file.
pub fn sync_file_system(_handle: &File) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

/// Unsupported: the caller goes through the page cache.
pub fn open_direct(_options: &mut OpenOptions, _path: &Path) -> io::Result<File> {
    Err(ErrorKind::Unsupported.into())
}

/// Unsupported: the caller makes a read that may wait.
pub fn read_cached_at(_file: &File, _buffers: &mut [IoSliceMut<'_>], _position: u64) -> Result<usize, Errno> {
    Err(Errno::OPNOTSUPP)
}

/// Unsupported, like [`read_cached_at`].
pub fn is_cached(_file: &File, _range: Range<u64>) -> io::Result<bool> {
    Err(ErrorKind::Unsupported.into())
}

/// Copies through a buffer. The next call reads the bytes again that `out` has not accepted.
pub fn send_file(out: impl AsFd, file: &File, position: u64, most: usize) -> Result<usize, Errno> {
    let mut buffer = [0; MAX_COPIED_BYTES];
    match rustix::io::pread(file, &mut buffer[..most.min(MAX_COPIED_BYTES)], position)? {
        0 => Ok(0),
        read => rustix::io::write(out, &buffer[..read]),
    }
}

/// Unsupported: the caller writes zeros.
pub fn allocate(_file: &File, _bytes: u64) -> Result<(), Errno> {
    Err(Errno::OPNOTSUPP)
}

/// Unsupported: the file gets its space as it grows.
pub fn preallocate(_file: &File, _bytes: u64) -> Result<(), Errno> {
    Err(Errno::OPNOTSUPP)
}

/// Does nothing: the next sync writes the range.
pub fn begin_write_back(_file: &File, _range: Range<u64>) {}

/// Does nothing: the next sync writes the bytes.
pub fn continue_write_back(_file: &File, _end: u64, _awaited_end: u64) -> io::Result<()> {
    Ok(())
}

/// Unknown.
pub fn disk_sequence(_device: &str) -> Option<String> {
    None
}

/// Does nothing.
pub fn prefer_huge_pages(_map: &MmapMut) {}

/// Unsupported: the caller reads the file instead of the map.
pub fn populate(_map: &Mmap, _position: usize, _length: usize) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

// Sockets.

/// A Rust program ignores SIGPIPE from its start, so no flag is needed.
pub const SEND_FLAGS: SendFlags = SendFlags::empty();
/// Each send leaves at once.
pub const SEND_MORE: SendFlags = SendFlags::empty();

/// On macOS, `SO_REUSEADDR` allows a listener on one address beside another program's listener on all addresses, and
/// the reverse. Clients would then reach the wrong program.
pub fn check_port(address: impl ToSocketAddrs) -> io::Result<()> {
    for address in address.to_socket_addrs()? {
        // A bind without the option also fails for the closed connections of an earlier process. Those accept nothing.
        if is_bound(address) && accepts(address) {
            return Err(Errno::ADDRINUSE.into());
        }
    }
    Ok(())
}

fn is_bound(address: SocketAddr) -> bool {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None);
    socket.and_then(|socket| socket.bind(&address.into())).is_err_and(|error| error.kind() == ErrorKind::AddrInUse)
}

fn accepts(address: SocketAddr) -> bool {
    let at = |host: IpAddr| TcpStream::connect_timeout(&SocketAddr::new(host, address.port()), PROBE_TIMEOUT).is_ok();
    if address.ip().is_unspecified() {
        at(Ipv4Addr::LOCALHOST.into()) || (address.is_ipv6() && at(Ipv6Addr::LOCALHOST.into()))
    } else {
        at(address.ip())
    }
}

/// Unknown.
pub fn port_holder(_port: u16) -> Option<String> {
    None
}

/// Unread bytes may hide an orderly end.
pub fn is_hung_up(socket: impl AsFd) -> bool {
    let mut asked = [PollFd::new(&socket, PollFlags::IN)];
    poll(&mut asked, Some(&Timespec::default())) == Ok(1)
        && (asked[0].revents().intersects(PollFlags::HUP | PollFlags::ERR)
            || matches!(recv(&socket, &mut [0; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT), Ok((0, _))))
}

/// Does nothing.
pub fn acknowledge_at_once(_socket: impl AsFd) {}

/// POSIX does not promise that a lower mark reports bytes that have arrived already.
pub fn has_low_water() -> bool {
    false
}

/// Unsupported.
pub fn set_low_water(_socket: impl AsFd, _bytes: c_int) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

/// Containers run Linux.
pub fn is_on_hosts_network() -> bool {
    true
}

// This process.

/// On macOS, unlike on Linux, this clock goes on while the machine sleeps.
pub const CLOCK_WITH_SLEEP: ClockId = ClockId::Monotonic;

/// POSIX has no boot id, so this is the sysctl `kern.bootsessionuuid`. Unlike `kern.boottime`, it stays when the clock is set.
#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "no library in the build reads a sysctl")]
pub fn boot_id() -> Option<String> {
    let name = c"kern.bootsessionuuid";
    // A UUID has 36 characters, and a zero follows.
    let mut text = [0u8; 64];
    let mut length = text.len();
    // SAFETY: `name` ends with a zero. The kernel writes at most `length` bytes to `text`, and is given no new value.
    let status = unsafe {
        libc::sysctlbyname(name.as_ptr(), text.as_mut_ptr().cast(), &raw mut length, std::ptr::null_mut(), 0)
    };
    let id = std::ffi::CStr::from_bytes_until_nul(&text).ok()?.to_str().ok()?;
    (status == 0 && !id.is_empty()).then(|| id.to_owned())
}

#[cfg(target_os = "linux")]
pub use crate::linux::boot_id;

/// Always empty.
pub fn kernel_table(_table: KernelTable) -> String {
    String::new()
}

/// Raises the limit to 10,240 at most. A higher limit stays.
pub fn raise_open_file_limit() -> io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(MAX_OPEN_FILES, |hard| hard.min(MAX_OPEN_FILES));
    if limit.current.is_some_and(|current| current < wanted) {
        setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit })?;
    }
    Ok(())
}

/// Does nothing: in POSIX, all threads of a process have one niceness.
pub fn lower_thread_priority(_niceness: i32) -> io::Result<()> {
    Ok(())
}

/// Does nothing: outside a container, the first process reaps orphans.
pub fn adopt_orphans() -> io::Result<()> {
    Ok(())
}

/// Root always may.
pub fn may_change_user() -> io::Result<bool> {
    Ok(rustix::process::geteuid().is_root())
}

/// Queries the signal's action.
#[expect(unsafe_code, reason = "no library in the build reads a signal's action")]
pub fn ignores_signal(signal: i32) -> Option<bool> {
    // SAFETY: zeros are a valid `sigaction`. Without a new action, the call changes nothing and only writes to `action`.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        let status = libc::sigaction(signal, std::ptr::null(), &raw mut action);
        (status == 0).then_some(action.sa_sigaction == libc::SIG_IGN)
    }
}

// Child processes.

/// POSIX can neither limit the memory of another process, nor end a child with its parent.
pub const CAN_CONFINE: bool = false;

/// A temporary file that only its owner may read. The drop removes it, but a killed process leaves it behind.
#[derive(Debug)]
pub struct SharedFile(TempPath);

impl SharedFile {
    /// The file's name begins with `name`.
    pub fn new(name: &str, content: &[u8]) -> io::Result<Self> {
        let mut file = tempfile::Builder::new().prefix(name).permissions(Permissions::from_mode(0o400)).tempfile()?;
        file.write_all(content)?;
        Ok(Self(file.into_temp_path()))
    }

    /// The path in the folder for temporary files.
    pub fn path(&self) -> String {
        self.0.display().to_string()
    }

    /// The same path.
    pub fn inherited_path(&self) -> String {
        self.path()
    }
}

/// Unsupported: starts nothing.
pub fn spawn_confined(_command: Command, _files: Vec<SharedFile>, _memory_bytes: u64) -> io::Result<Child> {
    Err(ErrorKind::Unsupported.into())
}

/// Unsupported.
pub fn limit_memory(_process: Pid, _bytes: u64) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
