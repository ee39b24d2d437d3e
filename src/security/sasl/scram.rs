//! SCRAM (RFC 5802): both sides prove that they know a password, and neither tells it.
//!
//! A server stores no password, but two keys that follow from it. With them it can check a proof, but
//! not make one.

use std::fmt;
use std::num::NonZeroU32;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::{digest, hmac, pbkdf2};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::sasl::{Accounts, Identity, Mechanism};

/// The fewest rounds of hashing that Kafka accepts, and what it takes by default.
pub const MIN_ITERATIONS: u32 = 4_096;
/// The most rounds that Kafka accepts.
pub const MAX_ITERATIONS: u32 = 16_384;
/// A client does no more work than this for a server that it does not know yet.
const MAX_SERVER_ITERATIONS: u32 = 1_000_000;
/// Kafka's extension: the name is the id of a delegation token (KIP-48).
const IS_TOKEN: &str = "tokenauth=true";

/// The stored form of a password.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ScramCredential {
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
    pub iterations: u32,
}

impl fmt::Debug for ScramCredential {
    /// Shows no key: credentials may end up in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

struct Hashes {
    hmac: hmac::Algorithm,
    digest: &'static digest::Algorithm,
    pbkdf2: pbkdf2::Algorithm,
}

fn hashes(mechanism: Mechanism) -> Hashes {
    match mechanism {
        Mechanism::ScramSha512 => Hashes {
            hmac: hmac::HMAC_SHA512,
            digest: &digest::SHA512,
            pbkdf2: pbkdf2::PBKDF2_HMAC_SHA512,
        },
        Mechanism::ScramSha256 | Mechanism::Plain | Mechanism::OAuthBearer => Hashes {
            hmac: hmac::HMAC_SHA256,
            digest: &digest::SHA256,
            pbkdf2: pbkdf2::PBKDF2_HMAC_SHA256,
        },
    }
}

fn sign(mechanism: Mechanism, key: &[u8], data: &[u8]) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hashes(mechanism).hmac, key), data).as_ref().to_vec()
}

fn hash(mechanism: Mechanism, data: &[u8]) -> Vec<u8> {
    digest::digest(hashes(mechanism).digest, data).as_ref().to_vec()
}

fn combine(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(a, b)| a ^ b).collect()
}

/// Hashes a password as often as `iterations` says.
#[must_use]
pub fn salted(mechanism: Mechanism, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
    let hashes = hashes(mechanism);
    let mut salted = vec![0; hashes.digest.output_len()];
    let iterations = NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN);
    pbkdf2::derive(hashes.pbkdf2, iterations, salt, password.as_bytes(), &mut salted);
    salted
}

impl ScramCredential {
    /// The stored form of a password that was salted and hashed already.
    #[must_use]
    pub fn of_salted(mechanism: Mechanism, salt: &[u8], iterations: u32, salted: &[u8]) -> Self {
        let client_key = sign(mechanism, salted, b"Client Key");
        Self {
            salt: salt.to_vec(),
            stored_key: hash(mechanism, &client_key),
            server_key: sign(mechanism, salted, b"Server Key"),
            iterations,
        }
    }

    /// The stored form of a password.
    #[must_use]
    pub fn of_password(mechanism: Mechanism, password: &str, salt: &[u8], iterations: u32) -> Self {
        let salted = salted(mechanism, password, salt, iterations);
        Self::of_salted(mechanism, salt, iterations, &salted)
    }

    /// A form that no password fits. It looks like that of a user who has one.
    #[must_use]
    pub fn decoy(mechanism: Mechanism, secret: &[u8], user: &str) -> Self {
        let salt = sign(mechanism, secret, user.as_bytes());
        let length = digest::SHA256_OUTPUT_LEN.min(salt.len());
        Self {
            salt: salt.get(..length).unwrap_or_default().to_vec(),
            stored_key: sign(mechanism, &salt, secret),
            server_key: sign(mechanism, secret, &salt),
            iterations: MIN_ITERATIONS,
        }
    }
}

/// True if that is the user's password, by PLAIN or either SCRAM. Takes as long for unknown users.
#[must_use]
pub fn is_password(accounts: &dyn Accounts, user: &str, password: &str) -> bool {
    if accounts.has_password(user, password) {
        return true;
    }
    let both = [Mechanism::ScramSha512, Mechanism::ScramSha256];
    let known = both.into_iter().find_map(|it| Some((it, accounts.scram(it, user)?)));
    let is_known = known.is_some();
    let (mechanism, stored) = known
        .unwrap_or_else(|| (Mechanism::ScramSha256, accounts.decoy(Mechanism::ScramSha256, user)));
    let made = ScramCredential::of_password(mechanism, password, &stored.salt, stored.iterations);
    let fits: bool = made.stored_key.ct_eq(&stored.stored_key).into();
    fits && is_known
}

/// The attributes of a message, `r=…,s=…`. A value may hold `=`.
fn attribute(message: &str, name: char) -> Option<&str> {
    message.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
}

/// Commas and equals signs are escaped in names.
fn unescape(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut text = parts.next()?.to_owned();
    for part in parts {
        let (sign, rest) = match part.strip_prefix("2C") {
            Some(rest) => (',', rest),
            None => ('=', part.strip_prefix("3D")?),
        };
        text.push(sign);
        text.push_str(rest);
    }
    Some(text)
}

fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// The server's side, after its first answer.
pub struct ScramServer {
    mechanism: Mechanism,
    /// The name that the client gave.
    user: String,
    credential: ScramCredential,
    /// None if there is no such user.
    identity: Option<Identity>,
    /// The first part of the client's first message: whom it wants to act for.
    header: String,
    nonce: String,
    /// What both sides sign, up to the client's last message.
    signed: String,
}

impl ScramServer {
    /// The stored form of the password that the client has to prove.
    #[must_use]
    pub fn credential(&self) -> &ScramCredential {
        &self.credential
    }

    pub(super) fn user(&self) -> &str {
        &self.user
    }

    /// Answers the client's first message. `nonce` is a random text.
    ///
    /// # Errors
    /// The message is none of SCRAM's, in a sentence for the log.
    pub fn begin(
        mechanism: Mechanism,
        message: &[u8],
        nonce: &str,
        accounts: &dyn Accounts,
    ) -> Result<(Self, Vec<u8>), String> {
        let wrong = |what: &str| format!("the first message of {} {what}", mechanism.name());
        let text = std::str::from_utf8(message).map_err(|_| wrong("is no valid UTF-8"))?;
        let mut parts = text.splitn(3, ',');
        let (flag, acts_for) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let rest = parts.next().ok_or_else(|| wrong("has too few parts"))?;
        if flag != "n" && flag != "y" {
            return Err(wrong("asks for channel binding, which is not supported"));
        }
        if rest.starts_with("m=") {
            return Err(wrong("asks for an extension that is not known"));
        }
        let user = attribute(rest, 'n').and_then(unescape).filter(|user| !user.is_empty());
        let user = user.ok_or_else(|| wrong("names no user"))?;
        let theirs = attribute(rest, 'r').filter(|nonce| !nonce.is_empty());
        let theirs = theirs.ok_or_else(|| wrong("has no nonce"))?;
        if !acts_for.is_empty()
            && acts_for.strip_prefix("a=").and_then(unescape) != Some(user.clone())
        {
            return Err(wrong("asks to act for another user"));
        }
        let known = match rest.split(',').any(|part| part.eq_ignore_ascii_case(IS_TOKEN)) {
            true => accounts.delegated(mechanism, &user),
            false => accounts.scram(mechanism, &user).map(|it| (it, Identity::lasting(&user))),
        };
        let (credential, identity) = match known {
            Some((credential, identity)) => (credential, Some(identity)),
            None => (accounts.decoy(mechanism, &user), None),
        };
        let nonce = format!("{theirs}{nonce}");
        let salt = BASE64.encode(&credential.salt);
        let answer = format!("r={nonce},s={salt},i={}", credential.iterations);
        let server = Self {
            mechanism,
            user,
            credential,
            identity,
            header: format!("{flag},{acts_for},"),
            nonce,
            signed: format!("{rest},{answer}"),
        };
        Ok((server, answer.into_bytes()))
    }

    /// Checks the client's proof, and returns the user with the server's own proof.
    ///
    /// # Errors
    /// A sentence for the log. The client must not learn more than that it is not let in.
    pub fn finish(self, message: &[u8]) -> Result<(Identity, Vec<u8>), String> {
        let wrong = |what: &str| format!("the last message of {} {what}", self.mechanism.name());
        let text = std::str::from_utf8(message).map_err(|_| wrong("is no valid UTF-8"))?;
        let (unproved, proof) = text.rsplit_once(",p=").ok_or_else(|| wrong("has no proof"))?;
        let proof = BASE64.decode(proof).map_err(|_| wrong("has a proof that is no base64"))?;
        let header = attribute(unproved, 'c').and_then(|header| BASE64.decode(header).ok());
        if header.as_deref() != Some(self.header.as_bytes()) {
            return Err(wrong("does not repeat the header of the first one"));
        }
        let nonce = attribute(unproved, 'r').unwrap_or_default();
        // librdkafka before 2.6.1 puts its own part in front once more. Kafka 4 refuses that, and Kafka 3
        // does not. Our part makes the nonce new either way.
        if !nonce.ends_with(&self.nonce) {
            return Err(wrong("has another nonce"));
        }
        let signed = format!("{},{unproved}", self.signed);
        let (mechanism, credential) = (self.mechanism, &self.credential);
        let signature = sign(mechanism, &credential.stored_key, signed.as_bytes());
        let stored_key = hash(mechanism, &combine(&proof, &signature));
        let fits: bool = stored_key.ct_eq(&credential.stored_key).into();
        let Some(identity) = self.identity else {
            return Err(format!("there is no user {} for {}", self.user, mechanism.name()));
        };
        if !fits || proof.len() != signature.len() {
            return Err(format!("the password of {} is wrong", self.user));
        }
        let own = sign(mechanism, &credential.server_key, signed.as_bytes());
        Ok((identity, format!("v={}", BASE64.encode(own)).into_bytes()))
    }
}

/// The client's side, after its first message.
pub struct ScramClient {
    mechanism: Mechanism,
    password: String,
    nonce: String,
    signed: String,
    /// The proof that the server owes, once the client has sent its own.
    expected: Option<String>,
}

impl ScramClient {
    /// Returns the first message. `nonce` is a random text.
    #[must_use]
    pub fn begin(mechanism: Mechanism, user: &str, password: &str, nonce: &str) -> (Self, Vec<u8>) {
        Self::with(mechanism, password, nonce, format!("n={},r={nonce}", escape(user)))
    }

    /// The same for a delegation token.
    #[must_use]
    pub fn begin_by_token(
        mechanism: Mechanism,
        id: &str,
        password: &str,
        nonce: &str,
    ) -> (Self, Vec<u8>) {
        let bare = format!("n={},r={nonce},{IS_TOKEN}", escape(id));
        Self::with(mechanism, password, nonce, bare)
    }

    fn with(mechanism: Mechanism, password: &str, nonce: &str, bare: String) -> (Self, Vec<u8>) {
        let first = format!("n,,{bare}").into_bytes();
        let client = Self {
            mechanism,
            password: password.to_owned(),
            nonce: nonce.to_owned(),
            signed: bare,
            expected: None,
        };
        (client, first)
    }

    /// Answers the server's first message with a proof, and checks its last one.
    ///
    /// # Errors
    /// The server does not know the password either, or does not speak SCRAM.
    pub fn answer(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        let wrong = |what: &str| format!("the server's message of SCRAM {what}");
        let text = std::str::from_utf8(message).map_err(|_| wrong("is no valid UTF-8"))?;
        if let Some(expected) = &self.expected {
            return match attribute(text, 'v') == Some(expected) {
                true => Ok(Vec::new()),
                false => {
                    Err("the server does not know the password: is it the right one?".to_owned())
                }
            };
        }
        let nonce = attribute(text, 'r').filter(|nonce| nonce.starts_with(&self.nonce));
        let nonce = nonce.ok_or_else(|| wrong("has another nonce"))?;
        let salt = attribute(text, 's').and_then(|salt| BASE64.decode(salt).ok());
        let salt = salt.ok_or_else(|| wrong("has no salt"))?;
        let iterations = attribute(text, 'i').and_then(|count| count.parse().ok());
        let iterations = iterations
            .filter(|count| (MIN_ITERATIONS..=MAX_SERVER_ITERATIONS).contains(count))
            .ok_or_else(|| wrong("asks for too few or too many iterations"))?;
        let salted = salted(self.mechanism, &self.password, &salt, iterations);
        let client_key = sign(self.mechanism, &salted, b"Client Key");
        let server_key = sign(self.mechanism, &salted, b"Server Key");
        let unproved = format!("c={},r={nonce}", BASE64.encode("n,,"));
        let signed = format!("{},{text},{unproved}", self.signed);
        let stored_key = hash(self.mechanism, &client_key);
        let signature = sign(self.mechanism, &stored_key, signed.as_bytes());
        self.expected = Some(BASE64.encode(sign(self.mechanism, &server_key, signed.as_bytes())));
        let proof = BASE64.encode(combine(&client_key, &signature));
        Ok(format!("{unproved},p={proof}").into_bytes())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::sasl::Identity;

    /// Knows one user.
    struct One(&'static str, ScramCredential);

    impl Accounts for One {
        fn has_password(&self, _: &str, _: &str) -> bool {
            false
        }

        fn scram(&self, _: Mechanism, user: &str) -> Option<ScramCredential> {
            (user == self.0).then(|| self.1.clone())
        }

        fn decoy(&self, mechanism: Mechanism, user: &str) -> ScramCredential {
            ScramCredential::decoy(mechanism, b"secret", user)
        }

        fn bearer(&self, _: &str) -> Result<Identity, String> {
            Err("no".to_owned())
        }

        fn delegated(&self, _: Mechanism, id: &str) -> Option<(ScramCredential, Identity)> {
            let ada = Identity { is_delegated: true, ..Identity::lasting("ada") };
            (id == "token").then(|| (self.1.clone(), ada))
        }
    }

    /// The example of RFC 7677.
    #[test]
    fn scram_matches_the_rfc_7677_example() {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let mechanism = Mechanism::ScramSha256;
        let known = One("user", ScramCredential::of_password(mechanism, "pencil", &salt, 4096));
        let nonce = "rOprNGfwEbeRWgbNEkqO";
        let (mut client, first) = ScramClient::begin(mechanism, "user", "pencil", nonce);
        assert_eq!(first, b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        let ours = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let (server, answer) = ScramServer::begin(mechanism, &first, ours, &known).unwrap();
        let expected = format!("r={nonce}{ours},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        assert_eq!(answer, expected.as_bytes());
        let proof = client.answer(&answer).unwrap();
        let expected =
            format!("c=biws,r={nonce}{ours},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        assert_eq!(String::from_utf8_lossy(&proof), expected);
        let (user, last) = server.finish(&proof).unwrap();
        assert_eq!(user.name, "user");
        assert_eq!(last, b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        assert_eq!(client.answer(&last), Ok(Vec::new()));
    }

    #[test]
    fn scram_accepts_only_the_right_password_of_a_known_user() {
        for mechanism in [Mechanism::ScramSha256, Mechanism::ScramSha512] {
            let stored = ScramCredential::of_password(mechanism, "right", b"salt", 4096);
            let known = One("a,b=c", stored);
            for (user, password, error) in [
                ("a,b=c", "right", None),
                ("a,b=c", "wrong", Some("the password of a,b=c is wrong")),
                ("eve", "right", Some("there is no user eve")),
            ] {
                let (mut client, first) = ScramClient::begin(mechanism, user, password, "x");
                let (server, answer) = ScramServer::begin(mechanism, &first, "y", &known).unwrap();
                let proof = client.answer(&answer).unwrap();
                let finished = server.finish(&proof);
                match error {
                    None => assert_eq!(finished.unwrap().0.name, user),
                    Some(said) => assert!(finished.unwrap_err().contains(said), "{user}"),
                }
            }
        }
    }

    #[test]
    fn delegation_token_authenticates_as_its_owner() {
        let mechanism = Mechanism::ScramSha512;
        let known = One("bob", ScramCredential::of_password(mechanism, "right", b"salt", 4096));
        let sign_in = |(mut client, first): (ScramClient, Vec<u8>)| {
            let (server, answer) = ScramServer::begin(mechanism, &first, "y", &known).unwrap();
            server.finish(&client.answer(&answer).unwrap()).map(|(identity, _)| identity)
        };
        let by_token =
            |id, password| sign_in(ScramClient::begin_by_token(mechanism, id, password, "x"));
        let ada = by_token("token", "right").unwrap();
        assert_eq!((ada.name.as_str(), ada.is_delegated), ("ada", true));
        assert!(by_token("token", "wrong").is_err());
        assert!(by_token("bob", "right").is_err(), "a user is no token");
        assert!(sign_in(ScramClient::begin(mechanism, "token", "right", "x")).is_err());
    }

    #[test]
    fn a_password_is_checked_against_its_stored_form() {
        let mechanism = Mechanism::ScramSha512;
        let known = One("ada", ScramCredential::of_password(mechanism, "right", b"salt", 4096));
        for (user, password, fits) in
            [("ada", "right", true), ("ada", "wrong", false), ("eve", "right", false)]
        {
            assert_eq!(is_password(&known, user, password), fits, "{user} {password}");
        }
    }

    #[test]
    fn unknown_user_gets_a_challenge_like_a_known_one() {
        let mechanism = Mechanism::ScramSha512;
        let known = One("ada", ScramCredential::of_password(mechanism, "x", &[7; 32], 4096));
        let answer = |user: &str| {
            let (_, first) = ScramClient::begin(mechanism, user, "", "x");
            ScramServer::begin(mechanism, &first, "y", &known).unwrap().1
        };
        assert_eq!(answer("eve"), answer("eve"), "always the same");
        assert_ne!(answer("eve"), answer("bob"));
        assert_eq!(answer("eve").len(), answer("ada").len());
    }

    #[test]
    fn malformed_scram_messages_are_refused() {
        let mechanism = Mechanism::ScramSha256;
        let known = One("ada", ScramCredential::of_password(mechanism, "x", b"salt", 4096));
        for (first, said) in [
            ("", "too few parts"),
            ("p=tls-unique,,n=ada,r=x", "channel binding"),
            ("n,,m=1,n=ada,r=x", "extension"),
            ("n,,r=x", "names no user"),
            ("n,,n=a=2Xb,r=x", "names no user"),
            ("n,,n=ada", "has no nonce"),
            ("n,a=root,n=ada,r=x", "act for another user"),
        ] {
            let refused =
                ScramServer::begin(mechanism, first.as_bytes(), "y", &known).err().unwrap();
            assert!(refused.contains(said), "{first}: {refused}");
        }
        for (last, said) in [
            ("", "has no proof"),
            ("c=biws,r=xy,p=?", "no base64"),
            ("c=eSws,r=xy,p=AAAA", "repeat the header"),
            ("c=biws,r=xz,p=AAAA", "another nonce"),
            ("c=biws,r=xyx,p=AAAA", "another nonce"),
            ("c=biws,r=xxy,p=AAAA", "password of ada is wrong"), // only that: an old librdkafka
            ("c=biws,r=xy,p=AAAA", "password of ada is wrong"),
            ("c=biws,r=xy,p=", "password of ada is wrong"),
        ] {
            let first = b"n,,n=ada,r=x";
            let (server, _) = ScramServer::begin(mechanism, first, "y", &known).unwrap();
            let refused = server.finish(last.as_bytes()).unwrap_err();
            assert!(refused.contains(said), "{last}: {refused}");
        }
    }
}
