//! The addresses that a node does not call for a user: link-local ones, where clouds hand out a machine's credentials,
//! and the metadata services outside that range.
//!
//! A URL is judged after it is parsed, so decimal, octal and hexadecimal spellings are plain addresses by then. A name is
//! judged by the very answer of DNS that the connection uses, so it cannot change in between. A proxy resolves names by
//! itself, and applies its own rules.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use super::HttpError;

/// Alibaba's metadata, Oracle's older address, and Azure's host agent.
const METADATA_V4: [Ipv4Addr; 3] =
    [Ipv4Addr::new(100, 100, 100, 200), Ipv4Addr::new(192, 0, 0, 192), Ipv4Addr::new(168, 63, 129, 16)];
/// Names that a proxy would resolve to its own metadata service.
const METADATA_NAMES: [&str; 3] = ["metadata.google.internal", "metadata.goog", "instance-data.ec2.internal"];

/// Whether the host of `url` is link-local or a metadata service, as far as that shows without DNS.
pub fn names_link_local(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']', '.']);
    host.parse().is_ok_and(is_link_local) || METADATA_NAMES.contains(&host)
}

/// Looks `host` up, and fails with [`HttpError::LinkLocal`] if any of its addresses is refused.
pub async fn resolve_unless_link_local(host: &str) -> Result<Vec<SocketAddr>, HttpError> {
    judged(tokio::net::lookup_host((host, 0)).await.map(Iterator::collect))
}

fn judged(answer: io::Result<Vec<SocketAddr>>) -> Result<Vec<SocketAddr>, HttpError> {
    let addresses = answer.map_err(HttpError::Connect)?;
    if addresses.iter().any(|address| is_link_local(address.ip())) { Err(HttpError::LinkLocal) } else { Ok(addresses) }
}

fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local() || METADATA_V4.contains(&address),
        IpAddr::V6(address) => {
            address.is_unicast_link_local()
                || is_metadata_v6(address)
                || embedded_v4(address).is_some_and(|inner| is_link_local(inner.into()))
        }
    }
}

/// The services of AWS (instances and pods), Google, Oracle, Akamai and Scaleway.
fn is_metadata_v6(address: Ipv6Addr) -> bool {
    matches!(
        address.segments(),
        [0xfd00, 0xec2, ..]
            | [0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254]
            | [0xfd00, 0xc1, 0, 0, 0, 0, 0xa9fe, 0xa9fe]
            | [0xfd00, 0xa9fe, 0xa9fe, 0, 0, 0, 0, 1]
            | [0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42]
    )
}

/// The IPv4 address to which the system or a gateway would pass the packets.
fn embedded_v4(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let (high, low) = match address.segments() {
        // Compatible, mapped and translated addresses.
        [0, 0, 0, 0, 0, 0 | 0xffff, high, low] | [0, 0, 0, 0, 0xffff, 0, high, low] => (high, low),
        // NAT64 and 6to4.
        [0x64, 0xff9b, .., high, low] | [0x2002, high, low, ..] => (high, low),
        // Teredo.
        [0x2001, 0, .., high, low] => (!high, !low),
        _ => return None,
    };
    Some(Ipv4Addr::from(u32::from(high) << 16 | u32::from(low)))
}

/// The system's resolver, with every answer judged.
pub(super) struct JudgingResolver;

impl Resolve for JudgingResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move { Ok(Box::new(resolve_unless_link_local(name.as_str()).await?.into_iter()) as Addrs) })
    }
}

#[cfg(test)]
mod tests {
    //! These tests open no socket and look up no name.

    use super::*;

    fn check(hosts: &str, expected: bool) {
        for host in hosts.split_whitespace() {
            assert_eq!(names_link_local(&format!("http://{host}/").parse().unwrap()), expected, "{host}");
        }
    }

    #[test]
    fn every_spelling_of_a_link_local_address_is_refused() {
        check("169.254.169.254 169.254.0.1:81 169.254.170.2. 2852039166 0xA9FEA9FE 0251.0376.0251.0376", true);
        check("169.254.43518 169.16689662 0xa9.254.0251.254 %31%369.254.1.1 shop.test@169.254.1.1", true);
        check("[fe80::1] [FEBF:0::a9fe:a9fe]", true);
    }

    #[test]
    fn ipv4_in_ipv6_is_judged_as_ipv4() {
        check(
            "[::ffff:169.254.169.254] [::ffff:a9fe:1] [::169.254.1.1] [::ffff:0:a9fe:1] [::ffff:100.100.100.200]",
            true,
        );
        check("[64:ff9b::a9fe:a9fe] [64:ff9b:1::a9fe:a9fe] [2002:a9fe:a9fe::1] [2001:0:1:2:3:4:5601:5601]", true);
        check("[::ffff:10.0.0.1] [64:ff9b::a00:1] [2001:db8::a9fe:a9fe]", false);
    }

    #[test]
    fn metadata_services_are_refused_and_other_private_addresses_are_not() {
        check("[fd00:ec2::254] [fd00:ec2::23] [fd20:ce::254] [fd00:c1::a9fe:a9fe] [fd00:a9fe:a9fe::1]", true);
        check("100.100.100.200 168.63.129.16 Metadata.Google.Internal.", true);
        check("127.0.0.1 [::1] 10.0.0.1 169.253.255.255 169.255.0.0 [fd00::1] shop.test 169.254.1.1@shop.test", false);
    }

    #[test]
    fn one_refused_address_spoils_an_answer_of_dns() {
        let judge = |addresses: [&str; 2]| judged(Ok(addresses.map(|address| address.parse().unwrap()).into()));
        assert!(judge(["10.0.0.1:0", "[::1]:0"]).is_ok());
        assert!(matches!(judge(["10.0.0.1:0", "[fe80::1%2]:0"]), Err(HttpError::LinkLocal)));
    }
}
