//! Where a broker listens: `host:port`, with brackets around an IPv6 address.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

/// A host and a port.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Address {
    /// A name, or an IP address without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// A text that is no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is no broker address: write host:port, such as localhost:9092 or [::1]:9092")]
pub struct InvalidAddress {
    /// The text, without a login that stood before the host.
    pub text: String,
}

impl InvalidAddress {
    fn new(text: &str) -> Self {
        Self { text: text.rsplit_once('@').map_or_else(|| text.to_owned(), |(_, host)| format!("[hidden]@{host}")) }
    }
}

impl Address {
    /// `host:port`.
    pub fn new(host: impl Into<String>, port: u16) -> Self {
        Self { host: host.into(), port }
    }

    /// Reads a bootstrap list: addresses with commas between them, in the forms of Java's client (`Utils.getHost`).
    pub fn parse_list(text: &str) -> Result<Vec<Address>, InvalidAddress> {
        // No host has this sign, and a password before it may have commas.
        if text.contains('@') {
            return Err(InvalidAddress::new(text));
        }
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        parts.map(|part| Self::of_bootstrap(part).ok_or_else(|| InvalidAddress::new(part))).collect()
    }

    /// `NAME://` before the host has no effect, an IPv6 address needs no brackets, and an empty host is this machine.
    fn of_bootstrap(text: &str) -> Option<Self> {
        let is_name = |name: &str| name.chars().all(|it| it.is_ascii_alphanumeric() || "-%._".contains(it));
        let address = text.split_once("://").filter(|(name, _)| is_name(name)).map_or(text, |(_, address)| address);
        let (host, port) = address.rsplit_once(':')?;
        let port = port.parse().ok().filter(|port| *port != 0)?;
        let host = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
        let without_zone = host.split_once('%').map_or(host, |(address, _)| address);
        let is_foreign = |letter: char| letter.is_whitespace() || ":/[]\"';=".contains(letter);
        let is_host = !host.contains(is_foreign) || without_zone.parse::<Ipv6Addr>().is_ok();
        is_host.then(|| Self::new(if host.is_empty() { "localhost" } else { host }, port))
    }
}

impl FromStr for Address {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        let invalid = || InvalidAddress::new(text);
        let (host, port) = text.rsplit_once(':').ok_or_else(invalid)?;
        let port = port.parse().map_err(|_| invalid())?;
        let host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']').ok_or_else(invalid)?,
            None if host.contains(':') => return Err(invalid()),
            None => host,
        };
        if host.is_empty() || port == 0 {
            return Err(invalid());
        }
        Ok(Self::new(host, port))
    }
}

impl From<std::net::SocketAddr> for Address {
    fn from(address: std::net::SocketAddr) -> Self {
        Self::new(address.ip().to_string(), address.port())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_both_kinds_of_ip_parse_and_print() {
        for text in ["localhost:9092", "10.0.0.1:1", "[::1]:9092"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        assert_eq!(Address::parse_list("a:1, b:2,").unwrap(), [Address::new("a", 1), Address::new("b", 2)]);
    }

    #[test]
    fn a_bootstrap_list_takes_the_forms_of_javas_client() {
        let cases = [
            ("PLAINTEXT://a:1", "a"),
            ("SASL_SSL://my_host.example:1", "my_host.example"),
            ("my-listener.2://10.0.0.1:1", "10.0.0.1"),
            ("://a:1", "a"),
            (":1", "localhost"),
            ("PLAINTEXT://:1", "localhost"),
            ("SSL://[::1]:1", "::1"),
            ("::1:1", "::1"),
            ("2001:db8::7:1", "2001:db8::7"),
            ("[fe80::1%eth0]:1", "fe80::1%eth0"),
            ("[a]:1", "a"),
            (" a:1\r", "a"),
        ];
        for (text, host) in cases {
            assert_eq!(Address::parse_list(text), Ok(vec![Address::new(host, 1)]), "{text}");
        }
        assert_eq!(Address::parse_list("A://a:1,B://b:2").unwrap(), [Address::new("a", 1), Address::new("b", 2)]);
        for text in ["a", "A://a", "a:1 b:2", "a:1;b:2", "a:1/", "A://B://a:1", "::1", "[::1:1", "\"a:1", "a:1,b"] {
            assert!(Address::parse_list(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_login_before_the_host_is_not_repeated() {
        for text in ["kafka://alice:hunter2@a:1", "alice:hunter2,x@a:1", "alice:p@hunter2@a:1"] {
            assert_eq!(Address::parse_list(text).unwrap_err().text, "[hidden]@a:1");
        }
    }

    #[test]
    fn what_is_no_address_is_refused() {
        for text in ["", "localhost", ":9092", "host:", "host:0", "host:99999", "::1:9092", "[::1:9092", "[]:1"] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
