//! A range of addresses as the host of an ACL (KIP-1276; Kafka's `CidrUtils`).
//!
//! Takes the spellings that Kafka takes. A range of one family has no address of the other, and a client whose IPv4
//! address is mapped into IPv6 counts as an IPv4 client.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// The addresses that share their first bits, written as `10.0.0.0/8` or `2001:db8::/32`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    /// The lowest address.
    first: IpAddr,
    prefix_bits: u32,
}

/// Why a text is no range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRange {
    /// The text has no IP address before a slash.
    #[error("a range is an IP address, a slash and a number of bits, as in 10.0.0.0/8")]
    Address,
    /// The length of the prefix is no number up to this one.
    #[error("the number after the slash must be from 0 to {0}")]
    Prefix(u32),
    /// The address is an IPv4 address that is mapped into IPv6.
    #[error("a range of IPv4 addresses is written without ::ffff:, and also covers their mapped form")]
    Mapped,
}

impl AddressRange {
    /// Whether the host of an ACL is meant as a range, valid or not.
    pub fn is_meant_by(host: &str) -> bool {
        host.contains('/')
    }

    /// Whether a client at `address` is in the range.
    pub fn contains(&self, address: IpAddr) -> bool {
        masked(address.to_canonical(), self.prefix_bits) == self.first
    }

    /// The lowest address.
    pub fn first(&self) -> IpAddr {
        self.first
    }
}

impl FromStr for AddressRange {
    type Err = InvalidRange;

    fn from_str(text: &str) -> Result<Self, InvalidRange> {
        let (address, prefix) = text.split_once('/').ok_or(InvalidRange::Address)?;
        let (address, prefix_bits, max_bits) = if text.contains(':') {
            let address = ipv6(address).ok_or(InvalidRange::Address)?;
            if address.to_ipv4_mapped().is_some() {
                return Err(InvalidRange::Mapped);
            }
            (IpAddr::V6(address), prefix.parse::<i32>().ok().and_then(|it| it.try_into().ok()), Ipv6Addr::BITS)
        } else {
            (IpAddr::V4(ipv4(address).ok_or(InvalidRange::Address)?), decimal(prefix, 2), Ipv4Addr::BITS)
        };
        let prefix_bits = prefix_bits.filter(|bits| *bits <= max_bits).ok_or(InvalidRange::Prefix(max_bits))?;
        Ok(Self { first: masked(address, prefix_bits), prefix_bits })
    }
}

/// `address` with zeros after its first bits.
fn masked(address: IpAddr, prefix_bits: u32) -> IpAddr {
    match address {
        IpAddr::V4(it) => Ipv4Addr::from_bits(it.to_bits() & !u32::MAX.unbounded_shr(prefix_bits)).into(),
        IpAddr::V6(it) => Ipv6Addr::from_bits(it.to_bits() & !u128::MAX.unbounded_shr(prefix_bits)).into(),
    }
}

/// Unlike the standard library, Kafka takes leading zeros. The numbers stay decimal.
fn ipv4(text: &str) -> Option<Ipv4Addr> {
    let mut parts = text.split('.');
    let mut octet = || u8::try_from(decimal(parts.next()?, 3)?).ok();
    let address = Ipv4Addr::new(octet()?, octet()?, octet()?, octet()?);
    parts.next().is_none().then_some(address)
}

/// Java also takes brackets and a zone. The zone has no effect.
fn ipv6(text: &str) -> Option<Ipv6Addr> {
    let text = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    text.split_once('%').filter(|(_, zone)| !zone.is_empty()).map_or(text, |(address, _)| address).parse().ok()
}

fn decimal(text: &str, max_digits: usize) -> Option<u32> {
    text.parse().ok().filter(|_| text.len() <= max_digits && text.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_its_first_and_last_address_and_none_of_the_other_family() {
        for (range, inside, outside) in [
            ("10.1.0.0/16", "10.1.0.0 10.1.255.255 ::ffff:10.1.2.3", "10.0.255.255 10.2.0.0 ::10.1.2.3"),
            ("10.1.2.3/23", "10.1.2.0 10.1.3.255", "10.1.1.255 10.1.4.0"),
            ("010.001.002.003/08", "10.9.9.9", "8.1.2.3"),
            ("192.0.2.7/32", "192.0.2.7", "192.0.2.6 192.0.2.8"),
            ("0.0.0.0/0", "0.0.0.1 255.255.255.255", "::1"),
            ("::/0", "::1 ffff::1", "10.0.0.1 ::ffff:10.0.0.1"),
            ("::1/128", "::1", "::2 127.0.0.1 0.0.0.1"),
            ("2001:DB8::5/33", "2001:db8:: 2001:db8:7fff::1", "2001:db8:8000:: 2001:db7::"),
            ("[fe80::%1]/+010", "fe80::1 febf::1", "fec0::1"),
            ("::192.168.1.0/24", "::1 ::c0a8:105", "192.168.1.5 2001:db8::1"),
        ] {
            let parsed: AddressRange = range.parse().unwrap();
            let contains = |address: &str| parsed.contains(address.parse().unwrap());
            assert!(inside.split(' ').all(contains) && !outside.split(' ').any(contains), "{range}");
        }
    }

    #[test]
    fn a_text_that_kafka_refuses_is_no_range() {
        for (texts, error) in [
            ("/8,10.0.0/8,10.0.0.0.0/8,10.0.0.256/8,0010.0.0.0/8,+1.0.0.0/8, 10.0.0.0/8", InvalidRange::Address),
            ("example.com/8,*/8,10.0.0.0,:::/8,fe80::%/64,10.0.0.0/8:", InvalidRange::Address),
            ("1.0.0.0/33,1.0.0.0/,1.0.0.0/-1,1.0.0.0/+8,1.0.0.0/008,1.0.0.0/8/8", InvalidRange::Prefix(32)),
            ("1.0.0.0/255.0.0.0,1.0.0.0/8 ", InvalidRange::Prefix(32)),
            ("::/129,::/,::/-1,::/a", InvalidRange::Prefix(128)),
            ("::ffff:192.168.1.0/24,::ffff:0:0/96", InvalidRange::Mapped),
        ] {
            texts.split(',').for_each(|text| assert_eq!(text.parse::<AddressRange>(), Err(error), "{text}"));
        }
    }
}
