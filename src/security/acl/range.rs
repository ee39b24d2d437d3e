//! Ranges of addresses in rules (KIP-1276), read as Kafka reads them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The addresses that begin with the same bits, such as `10.0.0.0/8`. A single address is the range
/// of all its bits.
///
/// Sorted ranges stand behind every range that contains them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AddressRange {
    first: IpAddr,
    prefix_bits: u32,
}

impl AddressRange {
    /// True if rules take the host for a range, valid or not.
    pub(super) fn is_meant(host: &str) -> bool {
        host.contains('/')
    }

    /// Reads a range. Bits of the address beyond the prefix do not count.
    ///
    /// # Errors
    /// A sentence that says what is wrong. It begins as Kafka's does.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        read(text).map_err(|mistake| format!("Invalid CIDR notation '{text}': {mistake}"))
    }

    /// Reads an address or a range; none for anything else.
    pub(super) fn of_host(host: &str) -> Option<Self> {
        match host.parse() {
            Ok(address) => Some(Self::new(address, u32::MAX)),
            Err(_) => read(host).ok(),
        }
    }

    fn new(address: IpAddr, prefix_bits: u32) -> Self {
        match address {
            IpAddr::V4(address) => {
                let prefix_bits = prefix_bits.min(u32::BITS);
                let mask = u32::MAX.checked_shl(u32::BITS - prefix_bits).unwrap_or(0);
                let first = Ipv4Addr::from_bits(address.to_bits() & mask).into();
                Self { first, prefix_bits }
            }
            IpAddr::V6(address) => {
                let prefix_bits = prefix_bits.min(u128::BITS);
                let mask = u128::MAX.checked_shl(u128::BITS - prefix_bits).unwrap_or(0);
                let first = Ipv6Addr::from_bits(address.to_bits() & mask).into();
                Self { first, prefix_bits }
            }
        }
    }

    /// True if all addresses of the other are in this one. IPv4 is in no range of IPv6.
    pub(super) fn contains(&self, other: &Self) -> bool {
        self.prefix_bits <= other.prefix_bits
            && self.first.is_ipv4() == other.first.is_ipv4()
            && Self::new(other.first, self.prefix_bits).first == self.first
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.prefix_bits)
    }
}

fn read(text: &str) -> Result<AddressRange, &'static str> {
    let (address, prefix_bits) = text.split_once('/').ok_or("it has no length, as in /8")?;
    match address.contains(':') {
        true => read_ipv6(address, prefix_bits),
        false => read_ipv4(address, prefix_bits),
    }
}

fn read_ipv4(address: &str, prefix_bits: &str) -> Result<AddressRange, &'static str> {
    // Zeros may lead: they do not make a number octal.
    let number = |text: &str, digits: usize| {
        let is_number = text.len() <= digits && text.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| text.parse::<u8>().ok()).flatten()
    };
    let parts: Option<Vec<u8>> = address.split('.').map(|part| number(part, 3)).collect();
    let octets: Option<[u8; 4]> = parts.and_then(|parts| parts.try_into().ok());
    let octets = octets.ok_or("write four numbers from 0 to 255 and a length, as in 10.0.0.0/8")?;
    match number(prefix_bits, 2).map(u32::from) {
        Some(bits) if bits <= u32::BITS => Ok(AddressRange::new(octets.into(), bits)),
        _ => Err("the length of a range of IPv4 is a number from 0 to 32, as in 10.0.0.0/8"),
    }
}

fn read_ipv6(address: &str, prefix_bits: &str) -> Result<AddressRange, &'static str> {
    let bare = address.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let address: Ipv6Addr = bare
        .unwrap_or(address)
        .parse()
        .map_err(|_| "its address is none of IPv6; write it as in 2001:db8::/32")?;
    if address.to_ipv4_mapped().is_some() {
        return Err("clients with such an address count as IPv4; write it as in 10.0.0.0/8");
    }
    match prefix_bits.parse() {
        Ok(bits) if bits <= u128::BITS => Ok(AddressRange::new(address.into(), bits)),
        _ => Err("the length of a range of IPv6 is a number from 0 to 128, as in 2001:db8::/32"),
    }
}
