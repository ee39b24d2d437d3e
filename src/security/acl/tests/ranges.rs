//! Ranges of addresses. What is expected is what Kafka 4.4 does (`CidrUtils`).

use super::*;

/// True if a rule for the range denies a client with that address.
fn is_denied(range: &str, host: &str) -> bool {
    let rules = [acl(&format!("deny User:* {range} Read Topic Literal t"))];
    let (operation, resource_type) = (Operation::Read, ResourceType::Topic);
    let request =
        AccessRequest { principal: "User:ada", host, operation, resource_type, name: "t" };
    matches!(AclIndex::new(&rules).rule(&request), Ruling::Denied(_))
}

#[test]
fn cidr_deny_acl_applies_to_the_addresses_in_its_range() {
    const V6: &str = "2001:db8:0:0:0:0:0:1";
    for (range, inside, outside) in [
        ("127.0.0.0/8", &["127.0.0.1", "127.0.0.0", "127.255.255.255"][..], &["128.0.0.0", V6][..]),
        ("10.0.0.0/31", &["10.0.0.0", "10.0.0.1"], &["10.0.0.2", "9.255.255.255"]),
        ("10.0.0.7/32", &["10.0.0.7"], &["10.0.0.6", "10.0.0.8"]),
        // Bits beyond the prefix do not count, and leading zeros do not make numbers octal.
        ("10.1.2.3/8", &["10.0.0.0", "10.255.0.1"], &["11.1.2.3"]),
        ("010.0.0.0/08", &["10.0.0.1"], &["8.0.0.1"]),
        // Everywhere, by one of the two protocols.
        ("1.2.3.4/0", &["10.0.0.1", "255.255.255.255"], &[V6]),
        ("::/0", &[V6, "0:0:0:0:0:0:0:1"], &["10.0.0.1"]),
        ("2001:DB8::5/32", &[V6, "2001:db8:8000:0:0:0:0:0"], &["2001:db9:0:0:0:0:0:0"]),
        ("[2001:db8::]/33", &[V6], &["2001:db8:8000:0:0:0:0:0"]),
        ("::1/128", &["0:0:0:0:0:0:0:1"], &["0:0:0:0:0:0:0:0", "127.0.0.1"]),
        ("::10.0.0.0/104", &["0:0:0:0:0:0:a00:1"], &["10.0.0.1"]),
    ] {
        assert_eq!(acl(&format!("deny User:* {range} Read Topic Literal t")).check(), Ok(()));
        for (hosts, expected) in [(inside, true), (outside, false)] {
            for host in hosts {
                assert_eq!(is_denied(range, host), expected, "{host} in {range}");
            }
        }
    }
}

#[test]
fn invalid_cidr_range_is_refused_and_matches_no_host() {
    for (range, mistake) in [
        ("10.0.0.0/99", "from 0 to 32"),
        ("10.0.0.0/33", "from 0 to 32"),
        ("10.0.0.0/008", "from 0 to 32"),
        ("10.0.0.0/+8", "from 0 to 32"),
        ("10.0.0.0/", "from 0 to 32"),
        ("10.0.0.0/8/8", "from 0 to 32"),
        ("10.0.0.0/255.0.0.0", "from 0 to 32"),
        ("10/8", "four numbers"),
        ("256.0.0.0/8", "four numbers"),
        ("0010.0.0.0/8", "four numbers"),
        ("*/8", "four numbers"),
        ("/", "four numbers"),
        ("::1/129", "from 0 to 128"),
        ("::1/-1", "from 0 to 128"),
        ("localhost:/8", "none of IPv6"),
        ("::ffff:10.0.0.0/104", "count as IPv4"),
        ("::ffff:0:0/96", "count as IPv4"),
    ] {
        let refused = acl(&format!("deny User:* {range} Read Topic Literal t")).check();
        let refused = refused.expect_err(range);
        assert!(refused.starts_with(&format!("Invalid CIDR notation '{range}': ")), "{refused}");
        assert!(refused.contains(mistake), "{refused}");
        for host in ["10.0.0.1", "0:0:0:0:0:0:0:1", range] {
            assert!(!is_denied(range, host), "{host} in {range}");
        }
    }
}
