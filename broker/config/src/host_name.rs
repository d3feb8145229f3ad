//! This host's name. A listener on all addresses advertises it, if no address is configured.

/// The host's name; `None` if it has none.
pub fn host_name() -> Option<String> {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    (!name.is_empty()).then_some(name)
}
