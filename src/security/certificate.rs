//! The facts of an X.509 certificate that name its owner and tell when it is valid, and the form that
//! one of version 1 has in version 3.
//!
//! Mapping rules and ACLs are written for subjects as Java prints them, so every oddity of
//! `X500Principal.getName()` is kept.

use std::char::REPLACEMENT_CHARACTER;
use std::fmt::Write;

use crate::der::{self, DerError, Reader, Value};

const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const UTF8_STRING: u8 = 0x0c;
const PRINTABLE_STRING: u8 = 0x13;
const T61_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const GENERAL_STRING: u8 = 0x1b;
/// The first field of a certificate of version 3. One of version 1 has no such field.
const VERSION_3: [u8; 5] = [der::CONTEXT_0, 3, der::INTEGER, 1, 2];

/// What a certificate says about itself. Its signature is not checked here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFacts {
    /// The subject as Java's `X500Principal.getName()` prints it (RFC 2253).
    pub subject: String,
    /// The first second in which it is valid, since 1970.
    pub not_before: i64,
    /// The last second in which it is valid, since 1970.
    pub not_after: i64,
}

/// The time in which all certificates of a chain are valid, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    pub begins_s: i64,
    pub ends_s: i64,
}

impl Validity {
    /// That of certificates in DER. None if none of them can be read.
    #[must_use]
    pub fn of_chain(chain: &[Vec<u8>]) -> Option<Self> {
        let all = chain.iter().filter_map(|certificate| facts(certificate));
        all.map(|facts| Self { begins_s: facts.not_before, ends_s: facts.not_after }).reduce(
            |one, other| Self {
                begins_s: one.begins_s.max(other.begins_s),
                ends_s: one.ends_s.min(other.ends_s),
            },
        )
    }

    #[must_use]
    pub fn contains(self, now_s: i64) -> bool {
        (self.begins_s..=self.ends_s).contains(&now_s)
    }
}

/// The fields of a certificate, each as it is encoded.
pub(super) struct Fields<'a> {
    pub issuer: &'a [u8],
    validity: &'a [u8],
    pub subject: &'a [u8],
    /// The public key, and what follows it.
    pub rest: Reader<'a>,
}

/// Reads the fields of a certificate in DER.
pub(super) fn fields(certificate: &[u8]) -> Result<Fields<'_>, DerError> {
    let mut signed = Reader::new(certificate).inner(der::SEQUENCE)?.inner(der::SEQUENCE)?;
    signed.optional(der::CONTEXT_0)?; // the version
    signed.content(der::INTEGER)?; // the serial number
    signed.content(der::SEQUENCE)?; // how it is signed
    Ok(Fields {
        issuer: signed.content(der::SEQUENCE)?,
        validity: signed.content(der::SEQUENCE)?,
        subject: signed.content(der::SEQUENCE)?,
        rest: signed,
    })
}

/// Reads the facts of a certificate in DER. None if it is not one.
#[must_use]
pub fn facts(certificate: &[u8]) -> Option<CertificateFacts> {
    let fields = fields(certificate).ok()?;
    let mut validity = Reader::new(fields.validity);
    Some(CertificateFacts {
        subject: subject(Reader::new(fields.subject)).ok()?,
        not_before: seconds(&validity.next().ok()?)?,
        not_after: seconds(&validity.next().ok()?)?,
    })
}

/// Writes a certificate of version 1 as one of version 3, with the same signature. None if it has
/// another version.
#[must_use]
pub fn as_version3(certificate: &[u8]) -> Option<Vec<u8>> {
    let mut parts = Reader::new(only_sequence(certificate)?);
    let fields = parts.content(der::SEQUENCE).ok().filter(|fields| are_of_version1(fields))?;
    let algorithm = parts.whole(der::SEQUENCE).ok()?;
    let signature = parts.whole(der::BIT_STRING).ok()?;
    let signed = der::encode(der::SEQUENCE, &[&VERSION_3, fields]);
    parts.is_empty().then(|| der::encode(der::SEQUENCE, &[&signed, algorithm, signature]))
}

/// The reverse of [`as_version3`], for the part of a certificate that is signed. None if that says
/// more than version 1 can.
#[must_use]
pub fn signed_as_version1(signed: &[u8]) -> Option<Vec<u8>> {
    let fields = only_sequence(signed)?.strip_prefix(&VERSION_3)?;
    are_of_version1(fields).then(|| der::encode(der::SEQUENCE, &[fields]))
}

/// The content of a sequence that nothing follows.
fn only_sequence(bytes: &[u8]) -> Option<&[u8]> {
    let mut reader = Reader::new(bytes);
    reader.content(der::SEQUENCE).ok().filter(|_| reader.is_empty())
}

/// True for a serial number, an algorithm, an issuer, times, a subject and a key, and nothing more.
fn are_of_version1(fields: &[u8]) -> bool {
    let mut fields = Reader::new(fields);
    fields.content(der::INTEGER).is_ok()
        && (0..5).all(|_| fields.content(der::SEQUENCE).is_ok())
        && fields.is_empty()
}

/// The parts in reverse order. A part can have several attributes.
fn subject(mut names: Reader<'_>) -> Result<String, DerError> {
    let mut parts = Vec::new();
    while !names.is_empty() {
        let mut attributes = names.inner(der::SET)?;
        let mut part = Vec::new();
        while !attributes.is_empty() {
            part.push(attribute(attributes.inner(der::SEQUENCE)?)?);
        }
        parts.push(part.join("+"));
    }
    parts.reverse();
    Ok(parts.join(","))
}

fn attribute(mut attribute: Reader<'_>) -> Result<String, DerError> {
    let identifier = attribute.object_identifier()?;
    let value = attribute.next()?;
    let known = keyword(&identifier).and_then(|keyword| Some((keyword, string(&value)?)));
    if let Some((keyword, string)) = known {
        return Ok(format!("{keyword}={}", escape(&string)));
    }
    let mut text = format!("{}=#", keyword(&identifier).unwrap_or(&identifier));
    for byte in value.whole {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
    }
    Ok(text)
}

/// The text of a value, as Java 25 reads it. Java 17 took all kinds for UTF-8. None if it is no
/// kind of string.
fn string(value: &Value<'_>) -> Option<String> {
    let bytes = value.content;
    Some(match value.tag {
        UTF8_STRING => String::from_utf8_lossy(bytes).into_owned(),
        // Latin-1, whose bytes are the first characters of Unicode.
        PRINTABLE_STRING | T61_STRING | IA5_STRING | GENERAL_STRING => {
            bytes.iter().copied().map(char::from).collect()
        }
        der::BMP_STRING => {
            let (units, odd) = bytes.as_chunks();
            char::decode_utf16(units.iter().map(|unit| u16::from_be_bytes(*unit)))
                .map(|character| character.unwrap_or(REPLACEMENT_CHARACTER))
                .chain(odd.iter().map(|_| REPLACEMENT_CHARACTER))
                .collect()
        }
        _ => return None,
    })
}

/// The few attributes that have a name in RFC 2253. Java prints all others as numbers.
fn keyword(identifier: &str) -> Option<&'static str> {
    Some(match identifier {
        "2.5.4.3" => "CN",
        "2.5.4.6" => "C",
        "2.5.4.7" => "L",
        "2.5.4.8" => "ST",
        "2.5.4.9" => "STREET",
        "2.5.4.10" => "O",
        "2.5.4.11" => "OU",
        "0.9.2342.19200300.100.1.1" => "UID",
        "0.9.2342.19200300.100.1.25" => "DC",
        _ => return None,
    })
}

/// Java escapes more than RFC 2253 asks for: `=` and `#` in all places, and carriage returns.
fn escape(value: &str) -> String {
    let mut text = String::with_capacity(value.len());
    let blank = [' ', '\r'];
    let start = value.len() - value.trim_start_matches(blank).len();
    let end = value.trim_end_matches(blank).len();
    for (position, character) in value.char_indices() {
        match character {
            '\0' => text.push_str("\\00"),
            ',' | '=' | '+' | '<' | '>' | '#' | ';' | '"' | '\\' => text.extend(['\\', character]),
            _ if position < start || position >= end => text.extend(['\\', character]),
            _ => text.push(character),
        }
    }
    text
}

/// Reads a time in the only two forms that RFC 5280 allows: to the second, and in UTC.
fn seconds(time: &Value<'_>) -> Option<i64> {
    let digits = time.content.strip_suffix(b"Z")?;
    let (century, digits) = match time.tag {
        UTC_TIME => (None, digits),
        GENERALIZED_TIME => {
            let (century, digits) = digits.split_first_chunk()?;
            (Some(two_digits(century)?), digits)
        }
        _ => return None,
    };
    let (pairs, []) = digits.as_chunks::<2>() else { return None };
    let pairs: Vec<i64> = pairs.iter().map(two_digits).collect::<Option<_>>()?;
    let [year, month, day, hour, minute, second] = *pairs.as_slice() else { return None };
    let year = century.unwrap_or(if year < 50 { 20 } else { 19 }) * 100 + year;
    let days = days(year, month, day)?;
    let valid = hour < 24 && minute < 60 && second < 60;
    valid.then_some(((days * 24 + hour) * 60 + minute) * 60 + second)
}

fn two_digits(digits: &[u8; 2]) -> Option<i64> {
    let [tens, ones] = digits.map(|digit| char::from(digit).to_digit(10));
    Some(i64::from(tens? * 10 + ones?))
}

/// The days from 1970 to a day of the Gregorian calendar. None if there is no such day.
fn days(year: i64, month: i64, day: i64) -> Option<i64> {
    let leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let months = [31, if leap { 29 } else { 28 }, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let before = usize::try_from(month).ok()?.checked_sub(1)?;
    if !(1..=*months.get(before)?).contains(&day) {
        return None;
    }
    // Leap days up to the end of a year. The year 0 counts as one in both terms.
    let leap_days = |year: i64| year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    let years = (year - 1970) * 365 + leap_days(year - 1) - leap_days(1969);
    Some(years + months.iter().take(before).sum::<i64>() + day - 1)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    /// Made with OpenSSL and keytool. Java 17 and 25 print these subjects.
    const CERTIFICATES: [(&str, i64, i64, &str); 3] = [
        (
            concat!(
                r#"CN=a\\\\b\ ,1.2.840.113549.1.9.1=#16056140622e63,2.5.4.5=#13023432,UID=u1,"#,
                r#"OU=\+UID\=7,OU=\#x,O=Öl\, Fett \+ \"Söhne\" \= \#1\ ,"#,
                r#"L=\ \ Lauf\; \<a\>,ST=Bayern,C=DE,DC=example,DC=org"#,
            ),
            1797944067,
            2113304067,
            "MIIC1jCCAnsCFAYSKZ81yMHMGgn8Aq1uuA98z6hNMAoGCCqGSM49BAMCMIHsMRMwEQYKCZImiZPyLGQBGRYDb3\
JnMRcwFQYKCZImiZPyLGQBGRYHZXhhbXBsZTELMAkGA1UEBhMCREUxDzANBgNVBAgMBkJheWVybjEUMBIGA1UE\
BwwLICBMYXVmOyA8YT4xIzAhBgNVBAoMGsOWbCwgRmV0dCArICJTw7ZobmUiID0gIzEgMQswCQYDVQQLDAIjeD\
EPMA0GA1UECwwGK1VJRD03MRIwEAYKCZImiZPyLGQBAQwCdTExCzAJBgNVBAUTAjQyMRQwEgYJKoZIhvcNAQkB\
FgVhQGIuYzEOMAwGA1UEAwwFYVxcYiAwHhcNMjYxMjIyMTI1NDI3WhcNMzYxMjE5MTI1NDI3WjCB7DETMBEGCg\
mSJomT8ixkARkWA29yZzEXMBUGCgmSJomT8ixkARkWB2V4YW1wbGUxCzAJBgNVBAYTAkRFMQ8wDQYDVQQIDAZC\
YXllcm4xFDASBgNVBAcMCyAgTGF1ZjsgPGE+MSMwIQYDVQQKDBrDlmwsIEZldHQgKyAiU8O2aG5lIiA9ICMxID\
ELMAkGA1UECwwCI3gxDzANBgNVBAsMBitVSUQ9NzESMBAGCgmSJomT8ixkAQEMAnUxMQswCQYDVQQFEwI0MjEU\
MBIGCSqGSIb3DQEJARYFYUBiLmMxDjAMBgNVBAMMBWFcXGIgMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEGR\
f2O5eAjSMb+vhr/oQjq4RKpCCtBQYOTKk3Vh9cExMvm50PDoYt32WGCR3vYwNybgnutY/ts4XiHrktuGdMHjAK\
BggqhkjOPQQDAgNJADBGAiEA596IOMOeFRIelNsteEIhkpGobw3eFwsIhag4Y9jMwRcCIQCf7Gq0kd7wE3izYN\
lawgzRt7Xc6mOFbhJUKE96unrKZg==",
        ),
        (
            "OU=x+CN=ada,UID=7+OU=ServiceUsers,O=Org",
            1797944067,
            3525944067,
            "MIIB8zCCAZmgAwIBAgIUIHl/AAiAv9CUFHXx9waxJ7d3I98wCgYIKoZIzj0EAwIwTjEMMAoGA1UECgwDT3JnMS\
YwDwYKCZImiZPyLGQBAQwBNzATBgNVBAsMDFNlcnZpY2VVc2VyczEWMAgGA1UECwwBeDAKBgNVBAMMA2FkYTAg\
Fw0yNjEyMjIxMjU0MjdaGA8yMDgxMDkyNDEyNTQyN1owTjEMMAoGA1UECgwDT3JnMSYwDwYKCZImiZPyLGQBAQ\
wBNzATBgNVBAsMDFNlcnZpY2VVc2VyczEWMAgGA1UECwwBeDAKBgNVBAMMA2FkYTBZMBMGByqGSM49AgEGCCqG\
SM49AwEHA0IABCBNDR8d8D1NY/W7DdOBDCbLHpScQT7R6/1YuxZGKdI5vIHoxRLyhNRNs08RAD7Lg+0LPna3bA\
/6xK3+bqXw5ECjUzBRMB0GA1UdDgQWBBSbjJ37+mCcH8oWzGZuVt3GBgAhkjAfBgNVHSMEGDAWgBSbjJ37+mCc\
H8oWzGZuVt3GBgAhkjAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0gAMEUCIDdMi9GrOuH7k4Gcdqh9j6\
Xs+VLDE1av8XGqP8eSAoUAAiEAyW+m8b0o8m74jM9dtO59cqU/fwnv6Kg+lUIDgvJc6J4=",
        ),
        (
            r"CN=Ada\, Countess,OU=\#x\ ,O=Müller,2.5.4.12=#13024472,C=GB",
            946684799,
            951782399,
            "MIIBvDCCAWGgAwIBAgIIXfUp864gTgswCgYIKoZIzj0EAwIwUjELMAkGA1UEBhMCR0IxCzAJBgNVBAwTAkRyMR\
AwDgYDVQQKDAdNw7xsbGVyMQwwCgYDVQQLDAMjeCAxFjAUBgNVBAMTDUFkYSwgQ291bnRlc3MwHhcNOTkxMjMx\
MjM1OTU5WhcNMDAwMjI4MjM1OTU5WjBSMQswCQYDVQQGEwJHQjELMAkGA1UEDBMCRHIxEDAOBgNVBAoMB03DvG\
xsZXIxDDAKBgNVBAsMAyN4IDEWMBQGA1UEAxMNQWRhLCBDb3VudGVzczBZMBMGByqGSM49AgEGCCqGSM49AwEH\
A0IABAbHWW8DA9r8jRoy6rAgopr6mmQiRQxVu0LF/Io9CUThW6hxVXJjRV8YQKUayiaEWtfmyQrGpzFeftg/o3\
X2m/OjITAfMB0GA1UdDgQWBBQKKfFBP7BlSCwT3qLg8dV/PIclrjAKBggqhkjOPQQDAgNJADBGAiEAvz161//l\
MANPvQPAETUE3DfQE5vIE07syQuiAUuMzJYCIQDrxOz6+OrI5RzVf5Io8+eiqo4PFTcmCA2VKILFGE4Gnw==",
        ),
    ];

    /// A certificate without a key and a signature.
    fn certificate(times: [(u8, &str); 2], attributes: &[u8]) -> Vec<u8> {
        let value = |tag: u8, content: &[u8]| {
            [&[tag, 0x81, u8::try_from(content.len()).unwrap()], content].concat()
        };
        let times = times.map(|(tag, time)| value(tag, time.as_bytes())).concat();
        let subject = value(der::SEQUENCE, &value(der::SET, &value(der::SEQUENCE, attributes)));
        let before = [2, 1, 1, der::SEQUENCE, 0, der::SEQUENCE, 0];
        let signed = [&before[..], &value(der::SEQUENCE, &times), &subject].concat();
        value(der::SEQUENCE, &value(der::SEQUENCE, &signed))
    }

    #[test]
    fn certificate_subject_and_validity_match_java() {
        for (subject, not_before, not_after, encoded) in CERTIFICATES {
            let der = STANDARD.decode(encoded).unwrap();
            let expected = CertificateFacts { subject: subject.to_owned(), not_before, not_after };
            assert_eq!(facts(&der), Some(expected));
            for length in 0..der.len() {
                assert_eq!(facts(&der[..length]), None, "{length}");
            }
        }
    }

    #[test]
    fn only_certificates_without_extensions_change_their_version() {
        let [version1, version3] = [0, 1].map(|at| STANDARD.decode(CERTIFICATES[at].3).unwrap());
        let signed = |certificate: &[u8]| {
            let mut parts = Reader::new(certificate).inner(der::SEQUENCE).unwrap();
            parts.whole(der::SEQUENCE).unwrap().to_vec()
        };
        let rewritten = as_version3(&version1).unwrap();
        assert_eq!(facts(&rewritten), facts(&version1));
        assert_eq!(signed_as_version1(&signed(&rewritten)), Some(signed(&version1)));
        assert_eq!(as_version3(&rewritten), None);
        assert_eq!(as_version3(&[version1.as_slice(), &[0]].concat()), None);
        assert_eq!(as_version3(&version3), None);
        assert_eq!(signed_as_version1(&signed(&version3)), None, "it has extensions");
    }

    #[test]
    fn subject_strings_are_decoded_by_their_der_tag() {
        let times = [(UTC_TIME, "250101000000Z"); 2];
        for (value, expected) in [
            (&b"\x0c\x03\xc3\xa4\xff"[..], "CN=ä\u{fffd}"),
            (b"\x0c\x03\r\0 ", "CN=\\\r\\00\\ "),
            (b"\x0c\x00", "CN="),
            (b"\x14\x01\xe4", "CN=ä"),
            (b"\x1e\x05\x20\xac\xd8\x00a", "CN=€\u{fffd}\u{fffd}"),
            (b"\x1c\x04\0\0\0a", "CN=#1c0400000061"),
        ] {
            let der = certificate(times, &[b"\x06\x03\x55\x04\x03", value].concat());
            assert_eq!(facts(&der).unwrap().subject, expected);
        }
    }

    #[test]
    fn validity_times_are_parsed_to_the_second() {
        for (tag, time, expected) in [
            (UTC_TIME, "700101000000Z", Some(0)),
            (UTC_TIME, "491231235959Z", Some(2_524_607_999)),
            (UTC_TIME, "500101000000Z", Some(-631_152_000)),
            (GENERALIZED_TIME, "20240229120000Z", Some(1_709_208_000)),
            (GENERALIZED_TIME, "99991231235959Z", Some(253_402_300_799)),
            (GENERALIZED_TIME, "21000229000000Z", None),
            (UTC_TIME, "251301000000Z", None),
            (UTC_TIME, "250001000000Z", None),
            (UTC_TIME, "250101240000Z", None),
            (UTC_TIME, "2501010000Z", None),
            (UTC_TIME, "250101000000+0100", None),
            (UTC_TIME, "2501010000+1Z", None),
        ] {
            let der = certificate([(tag, time); 2], b"\x06\x03\x55\x04\x03\x0c\x01a");
            assert_eq!(facts(&der).map(|facts| facts.not_after), expected, "{time}");
        }
    }
}
