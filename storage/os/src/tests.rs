//! The contracts, which both implementations must keep.

use std::fs::{self, File};
use std::io::{ErrorKind, IoSliceMut, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};

use rustix::fs::FlockOperation;
use rustix::io::Errno;
use rustix::process::{Resource, getpriority_process, getrlimit};

fn file_with(content: &[u8]) -> File {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(content).unwrap();
    file
}

macro_rules! contracts {
    ($implementation:ident) => {
        mod $implementation {
            use super::*;
            use crate::$implementation as os;

            #[test]
            fn a_range_of_a_file_arrives_whole_through_a_socket_that_fills_up() {
                let content: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_be_bytes).collect();
                let file = file_with(&content);
                let (sender, mut receiver) = UnixStream::pair().unwrap();
                sender.set_nonblocking(true).unwrap();
                let range = 7..content.len() - 9;
                let mut position = range.start;
                let mut received = Vec::new();
                while position < range.end {
                    match os::send_file(&sender, &file, position as u64, range.end - position) {
                        Err(Errno::AGAIN) => _ = (&receiver).take(1000).read_to_end(&mut received).unwrap(),
                        sent => position += sent.unwrap(),
                    }
                }
                assert_eq!(os::send_file(&sender, &file, content.len() as u64, 1), Ok(0));
                drop(sender);
                receiver.read_to_end(&mut received).unwrap();
                assert!(received == content[range]);
            }

            #[test]
            fn a_cached_read_is_right_or_unsupported() {
                let mut byte = [0];
                match os::read_cached_at(&file_with(b"abc"), &mut [IoSliceMut::new(&mut byte)], 1) {
                    Err(Errno::OPNOTSUPP) => {}
                    read => assert_eq!((read, &byte), (Ok(1), b"b")),
                }
            }

            #[test]
            fn a_range_is_cached_up_to_the_last_page_of_the_file_or_that_is_unsupported() {
                let (file, page) = (file_with(&vec![7; 1 << 18]), rustix::param::page_size() as u64);
                let end = 1 << 18;
                match os::is_cached(&file, page + 1..end) {
                    Err(error) => assert_eq!(error.kind(), ErrorKind::Unsupported),
                    Ok(is_cached) => assert!(is_cached && !os::is_cached(&file, page + 1..end + 1).unwrap()),
                }
            }

            #[test]
            fn preallocation_keeps_the_size_and_allocation_takes_space() {
                let file = file_with(b"abc");
                assert!(matches!(os::preallocate(&file, 1 << 16), Ok(()) | Err(Errno::OPNOTSUPP)));
                assert_eq!(file.metadata().unwrap().len(), 3);
                if os::allocate(&file, 1 << 20) != Err(Errno::OPNOTSUPP) {
                    assert!(file.metadata().unwrap().blocks() * 512 >= 1 << 20);
                }
            }

            #[test]
            fn a_sync_of_the_file_system_succeeds_only_where_it_is_promised() {
                // The file system of devices has nothing to write.
                let handle = File::open("/dev/null").unwrap();
                assert_eq!(os::sync_file_system(&handle).is_ok(), os::CAN_SYNC_FILE_SYSTEM);
            }

            #[test]
            fn a_hang_up_is_seen_without_taking_bytes() {
                let (mut ours, mut peer) = UnixStream::pair().unwrap();
                assert!(!os::is_hung_up(&ours));
                peer.write_all(b"a").unwrap();
                assert!(!os::is_hung_up(&ours));
                peer.shutdown(Shutdown::Write).unwrap();
                ours.read_exact(&mut [0]).unwrap();
                assert!(os::is_hung_up(&ours));
            }

            #[test]
            fn a_send_after_the_end_is_an_error() {
                let (ours, _peer) = UnixStream::pair().unwrap();
                ours.shutdown(Shutdown::Write).unwrap();
                assert_eq!(rustix::net::send(&ours, b"a", os::SEND_FLAGS | os::SEND_MORE), Err(Errno::PIPE));
            }

            #[test]
            fn another_process_reads_the_same_boot_id() {
                let query = "cat /proc/sys/kernel/random/boot_id || sysctl -n kern.bootsessionuuid";
                let output = Command::new("sh").args(["-c", query]).output().unwrap();
                assert_eq!(os::boot_id().unwrap(), String::from_utf8_lossy(&output.stdout).trim());
            }

            #[test]
            fn the_limit_on_open_files_is_raised() {
                os::raise_open_file_limit().unwrap();
                let limit = getrlimit(Resource::Nofile);
                assert!(limit.current == limit.maximum || limit.current >= Some(10_240), "{limit:?}");
            }

            #[test]
            fn a_thread_lowers_no_priority_but_its_own() {
                let before = getpriority_process(None);
                std::thread::spawn(|| os::lower_thread_priority(1).unwrap()).join().unwrap();
                assert_eq!(getpriority_process(None), before);
            }

            #[test]
            fn an_ignored_signal_is_recognised() {
                assert_eq!([libc::SIGPIPE, libc::SIGSEGV].map(os::ignores_signal), [Some(true), Some(false)]);
            }

            #[test]
            fn another_process_reads_a_shared_file() {
                let file = os::SharedFile::new("test", b"abc").unwrap();
                assert_eq!(Command::new("cat").arg(file.path()).output().unwrap().stdout, b"abc");
            }

            #[test]
            fn a_process_starts_with_its_limits_or_not_at_all() {
                let file = os::SharedFile::new("test", b"abc\n").unwrap();
                let mut command = Command::new("sh");
                command.args(["-c", "cat $0; ulimit -f; ulimit -d", &file.inherited_path()]).stdout(Stdio::piped());
                let output = os::spawn_confined(command, vec![file], 64 << 20).and_then(|it| it.wait_with_output());
                assert_eq!(output.ok().map(|it| it.stdout), os::CAN_CONFINE.then(|| b"abc\n0\n65536\n".to_vec()));
            }
        }
    };
}

#[cfg(target_os = "linux")]
contracts!(linux);
contracts!(portable);

#[test]
fn the_fallback_tells_a_listener_from_a_connection_that_holds_a_port() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    for host in ["127.0.0.1", "0.0.0.0"] {
        assert_eq!(crate::portable::check_port((host, address.port())).unwrap_err().kind(), ErrorKind::AddrInUse);
    }
    let client = TcpStream::connect(address).unwrap();
    crate::portable::check_port(client.local_addr().unwrap()).unwrap();
}

#[test]
fn a_shared_file_of_the_fallback_is_private_and_ends_with_its_drop() {
    let file = crate::portable::SharedFile::new("test", b"abc").unwrap();
    let path = file.path();
    assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o400);
    drop(file);
    assert!(!fs::exists(path).unwrap());
}

#[test]
fn a_lock_excludes_a_second_open_in_the_same_process() {
    let file = tempfile::NamedTempFile::new().unwrap();
    crate::lock_file(file.as_file(), FlockOperation::NonBlockingLockExclusive).unwrap();
    let second = crate::lock_file(&file.reopen().unwrap(), FlockOperation::NonBlockingLockShared);
    assert_eq!(second, Err(Errno::WOULDBLOCK));
}
