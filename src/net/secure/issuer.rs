//! Gets a client's bearer tokens from their issuer.

use std::fmt;
use std::io;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair,
};

use crate::fetch::{FetchError, post_form};
use crate::secure::trust::fault;
use crate::transport::Network;
use ottla_security::bearer::{
    Assertion, AssertionAlgorithm, AssertionSettings, IssuedToken, TokenRequest,
};
use ottla_security::keystore::{KeyStoreError, read_private_key};
use ottla_storage::read_text;
use ottla_types::clock::SystemClock;
use ottla_types::{Clock, Monotonic, Random};

/// Less than clients wait for a connection, so that they learn who is slow.
const PATIENCE: Duration = Duration::from_secs(8);

/// The token that all connections of a client share.
pub struct TokenCache {
    clock: SystemClock,
    /// With the time from which a new one is needed.
    token: Mutex<Option<(String, Monotonic)>>,
}

impl Default for TokenCache {
    fn default() -> Self {
        Self { clock: SystemClock::new(), token: Mutex::default() }
    }
}

impl fmt::Debug for TokenCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenCache")
    }
}

impl TokenCache {
    /// Returns a token with at least half of its time left. So a connection that signs in again gets a
    /// new one.
    ///
    /// # Errors
    /// `PermissionDenied` if another attempt would fail too.
    pub async fn token(
        &self,
        request: &TokenRequest,
        network: &dyn Network,
        random: &dyn Random,
    ) -> io::Result<String> {
        let now = self.clock.monotonic();
        let kept = self.token.lock().clone();
        if let Some((token, _)) = kept.filter(|(_, due)| now < *due) {
            return Ok(token);
        }
        let now_s = self.clock.wall().0 / 1000;
        let assertion = request.assertion().map(|it| assertion(it, now_s, random)).transpose();
        let assertion = assertion.map_err(denied)?;
        let issued = request_token(request, assertion, network).await.map_err(|error| {
            // This is not the broker's refusal.
            let kind = match error.kind() {
                io::ErrorKind::ConnectionRefused => io::ErrorKind::Other,
                kind => kind,
            };
            io::Error::new(kind, format!("no token from {}: {error}", request.url))
        })?;
        let kept_for = (issued.lasts / 2).min(Duration::from_secs(86_400));
        *self.token.lock() = Some((issued.token.clone(), now.plus(kept_for)));
        Ok(issued.token)
    }
}

async fn request_token(
    request: &TokenRequest,
    assertion: Option<String>,
    network: &dyn Network,
) -> io::Result<IssuedToken> {
    let form = request.form(assertion.as_deref());
    let posted = post_form(network, &request.url, &request.tls, request.authorization(), form);
    let posted = tokio::time::timeout(PATIENCE, posted).await;
    let response = posted.unwrap_or(Err(FetchError::TimedOut)).map_err(explained)?;
    IssuedToken::read(response.status, &response.body).map_err(|reason| match response.status {
        408 | 429 | 500.. => io::Error::other(reason),
        _ => denied(reason),
    })
}

fn explained(error: FetchError) -> io::Error {
    let error = match error {
        FetchError::Io(error) => error,
        FetchError::TimedOut => return io::Error::other(error),
        lasting => return denied(lasting.to_string()),
    };
    match error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(why)) => denied(format!(
            "{} (for the issuer, the ssl. keys are options of the login module)",
            fault(why)
        )),
        _ => error,
    }
}

fn denied(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

/// Reads an assertion, or signs one. Its files are read each time: something else may renew them.
fn assertion(assertion: &Assertion, now_s: i64, random: &dyn Random) -> Result<String, String> {
    let settings = match assertion {
        Assertion::File(path) => return Ok(read(path)?.trim().to_owned()),
        Assertion::Signed(settings) => settings,
    };
    let template = settings.template_file.as_deref().map(read).transpose()?;
    let unsigned = settings
        .unsigned(template.as_deref(), now_s, &random.uuid().to_string())
        .map_err(|why| format!("sasl.oauthbearer.assertion.template.file: {why}"))?;
    let signature = sign(&private_key(settings)?, settings.algorithm, unsigned.as_bytes());
    let signature = signature.ok_or_else(|| {
        format!(
            "{} is no key for {}: sasl.oauthbearer.assertion.algorithm is RS256 for RSA keys of 2048 \
             to 4096 bits, and ES256 for keys on P-256",
            settings.key_file.display(),
            settings.algorithm.name()
        )
    })?;
    Ok(format!("{unsigned}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

fn read(path: &Path) -> Result<String, String> {
    read_text(path).map_err(|error| format!("{} cannot be read: {error}", path.display()))
}

fn private_key(settings: &AssertionSettings) -> Result<Vec<u8>, String> {
    let passphrase = settings.passphrase.as_ref().map(|secret| secret.0.as_str());
    read_private_key(read(&settings.key_file)?.as_bytes(), passphrase).map_err(|error| {
        let why = match error {
            KeyStoreError::MissingKeyPassword | KeyStoreError::WrongKeyPassword => {
                "the key is encrypted: check sasl.oauthbearer.assertion.private.key.passphrase"
                    .to_owned()
            }
            KeyStoreError::NoPrivateKey => "there is no private key in PEM in it".to_owned(),
            other => other.to_string(),
        };
        format!("{}: {why}", settings.key_file.display())
    })
}

/// None if the key does not fit the algorithm.
fn sign(key: &[u8], algorithm: AssertionAlgorithm, message: &[u8]) -> Option<Vec<u8>> {
    let random = ring::rand::SystemRandom::new();
    match algorithm {
        AssertionAlgorithm::Rs256 => {
            let key = RsaKeyPair::from_pkcs8(key).ok()?;
            let mut signature = vec![0; key.public().modulus_len()];
            key.sign(&RSA_PKCS1_SHA256, &random, message, &mut signature).ok()?;
            Some(signature)
        }
        AssertionAlgorithm::Es256 => {
            let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key, &random);
            Some(key.ok()?.sign(&random, message).ok()?.as_ref().to_vec())
        }
    }
}
