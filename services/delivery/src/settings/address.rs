//! The URL of a service. Whether a node may call it is judged by `outbound`.

use std::fmt;

const MAX_URL_BYTES: usize = 4096;
/// Longest segment of a path that is shown. Many web hooks have their secret there.
const MAX_SHOWN_SEGMENT_BYTES: usize = 19;

/// An HTTP or HTTPS URL without a login. It is displayed without its query and without long segments of its path.
#[derive(Clone, PartialEq, Eq)]
pub struct Address(String);

impl Address {
    /// Reads a URL. The error does not repeat it.
    pub fn parse(text: &str) -> Result<Self, String> {
        let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
        let authority = rest.and_then(|rest| rest.split(['/', '?']).next()).unwrap_or_default();
        if authority.contains('@') {
            return Err("a URL takes no user or password: see --help for the options that read a secret".to_owned());
        }
        let (host, port) = authority.rsplit_once(':').filter(|_| !authority.ends_with(']')).unwrap_or((authority, "1"));
        if host.is_empty() || port.parse::<std::num::NonZeroU16>().is_err() {
            return Err("write a URL such as https://example.com:8443/path".to_owned());
        }
        if text.len() > MAX_URL_BYTES || text.bytes().any(|byte| !byte.is_ascii_graphic() || b"#\\".contains(&byte)) {
            return Err(format!("a URL has up to {MAX_URL_BYTES} bytes of ASCII: percent-encode spaces, # and \\"));
        }
        Ok(Self(text.to_owned()))
    }

    /// Reads a URL to which paths are appended, and drops its last slash.
    pub(super) fn parse_base(text: &str) -> Result<Self, String> {
        if text.contains('?') {
            return Err("this URL takes no query: leave out the part from ?".to_owned());
        }
        Self::parse(text.trim_end_matches('/'))
    }

    /// Returns the whole URL: for a request, never for a message.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, query) = self.0.split_once('?').map_or((&*self.0, ""), |(path, _)| (path, "?***"));
        let mut segments: Vec<_> = path.split('/').collect();
        // The first three are the scheme, the gap between its slashes, and the host.
        for segment in segments.iter_mut().skip(3).filter(|segment| segment.len() > MAX_SHOWN_SEGMENT_BYTES) {
            *segment = "***";
        }
        write!(formatter, "{}{query}", segments.join("/"))
    }
}
