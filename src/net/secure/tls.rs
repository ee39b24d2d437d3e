//! The configurations of TLS for servers and clients, made from key stores.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore, ServerConfig, SupportedProtocolVersion};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::secure::trust::{ClientVerifier, ServerVerifier, Trusted};
use crate::secure::version1;
use crate::transport::{BoxStream, HostPort};
use ottla_security::certificate::{self, Validity};
use ottla_security::keystore::{
    KeyEntry, KeyStoreError, StoreType, read_key_store, read_trust_store,
};
use ottla_security::mapping_rules::MappingRules;
use ottla_security::tls::{ClientAuth, Secret, Store, StorePlace, TlsSettings, TlsVersion};

/// How often a node looks at its key stores.
pub const LOOK: Duration = Duration::from_secs(10);

/// The reason why TLS cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("{place} cannot be read: {error}")]
    Unreadable { place: String, error: io::Error },
    #[error("{place}: {error}")]
    Store { place: String, error: KeyStoreError },
    #[error("a TLS listener needs a key: set ssl.keystore.location")]
    NoKey,
    #[error("ssl.client.auth={0} needs ssl.truststore.location: whose certificates are trusted?")]
    NoTrustStore(&'static str),
    #[error("ssl.cipher.suites: {0}")]
    CipherSuites(String),
    #[error("the certificates do not serve TLS: {0}")]
    Rustls(#[from] rustls::Error),
}

/// The certificates and keys of a listener, as they were when they were read.
pub struct ServerTls {
    mapping_rules: MappingRules,
    acceptor: TlsAcceptor,
    stores: Stores,
    own: Own,
}

/// When a listener's certificates are valid.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Times {
    /// Those that clients are shown.
    pub shown: Option<Validity>,
    /// Those in the key store, if it has others: they were not valid when they were put there.
    pub unused: Option<Validity>,
}

impl Times {
    /// The second since 1970 in which the first certificate expires.
    #[must_use]
    pub fn expires_s(&self) -> Option<i64> {
        self.shown.into_iter().chain(self.unused).map(|validity| validity.ends_s).min()
    }

    /// True if clients accept what they are shown.
    #[must_use]
    pub fn are_good(&self, now_s: i64) -> bool {
        self.shown.is_none_or(|shown| shown.contains(now_s))
    }
}

/// A key with its certificates.
#[derive(Clone)]
struct Own {
    entry: KeyEntry,
    times: Times,
}

impl Own {
    /// Takes the key in a store, unless its certificates are not valid and the present ones are.
    fn new(stored: KeyEntry, present: Option<&Own>, now_s: i64) -> Own {
        let times = Times { shown: Validity::of_chain(&stored.chain), unused: None };
        match present {
            Some(present) if present.times.are_good(now_s) && !times.are_good(now_s) => {
                let times = Times { shown: present.times.shown, unused: times.shown };
                Own { entry: present.entry.clone(), times }
            }
            _ => Own { entry: stored, times },
        }
    }

    /// True if it is time to take the key in the store after all.
    fn is_outdated(&self, now_s: i64) -> bool {
        let unused = self.times.unused;
        unused.is_some_and(|unused| unused.contains(now_s) || !self.times.are_good(now_s))
    }
}

/// The bytes of the stores that settings name. A store whose key comes from a password takes long to
/// open, so one that is still the same is not opened again.
#[derive(Clone, PartialEq, Eq)]
struct Stores {
    key: Option<Vec<u8>>,
    trust: Option<Vec<u8>>,
}

impl Stores {
    fn read(settings: &TlsSettings) -> Result<Stores, TlsError> {
        let key = settings.key_store.as_ref().map(key_bytes).transpose()?;
        Ok(Stores { key, trust: settings.trust_store.as_ref().map(bytes).transpose()? })
    }
}

/// A client that has shown its certificate, or none.
pub struct AcceptedTls {
    pub stream: BoxStream,
    /// The subject of its certificate.
    pub subject: Option<String>,
}

impl ServerTls {
    /// Reads the stores.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn load(settings: &TlsSettings) -> Result<ServerTls, TlsError> {
        ServerTls::load_after(None, settings, 0)
    }

    /// Reads the stores. The present certificate stays in use while it is valid and the one in the
    /// store is not.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn load_after(
        present: Option<&ServerTls>,
        settings: &TlsSettings,
        now_s: i64,
    ) -> Result<ServerTls, TlsError> {
        let stores = Stores::read(settings)?;
        let stored = own_key(settings, &stores)?.ok_or(TlsError::NoKey)?;
        let own = Own::new(stored, present.map(|present| &present.own), now_s);
        let trusted = trusted(settings, &stores)?;
        let provider = provider(&settings.cipher_suites)?;
        let shown = certified(&own.entry, settings, &provider)?;
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&versions(settings))?;
        let builder = match client_auth_value(settings.client_auth) {
            None => builder.with_no_client_auth(),
            Some(name) => {
                let trusted = trusted.ok_or(TlsError::NoTrustStore(name))?;
                let judge = WebPkiClientVerifier::builder_with_provider(roots(&trusted), provider);
                let judge = match settings.client_auth {
                    ClientAuth::Required => judge,
                    ClientAuth::None | ClientAuth::Requested => judge.allow_unauthenticated(),
                };
                let standard = judge.build().map_err(unusable)?;
                let judge = ClientVerifier { standard, trusted: Trusted(trusted) };
                builder.with_client_cert_verifier(Arc::new(judge))
            }
        };
        let config = builder.with_cert_resolver(shown);
        Ok(ServerTls {
            mapping_rules: settings.mapping_rules.clone(),
            acceptor: TlsAcceptor::from(Arc::new(config)),
            stores,
            own,
        })
    }

    /// True if nothing would change if the stores were read again.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn is_current(&self, settings: &TlsSettings, now_s: i64) -> Result<bool, TlsError> {
        Ok(!self.own.is_outdated(now_s) && self.stores == Stores::read(settings)?)
    }

    pub fn times(&self) -> Times {
        self.own.times
    }

    /// True if the listener's own certificate is valid, whatever else it shows.
    pub fn is_valid(&self, now_s: i64) -> bool {
        let own = self.own.entry.chain.get(..1).and_then(Validity::of_chain);
        own.is_none_or(|own| own.contains(now_s))
    }

    pub fn mapping_rules(&self) -> &MappingRules {
        &self.mapping_rules
    }

    /// Lets a client in.
    ///
    /// # Errors
    /// The client speaks no TLS, or is not trusted.
    pub async fn accept(&self, stream: BoxStream) -> io::Result<AcceptedTls> {
        let stream = self.acceptor.accept(stream).await?;
        let (_, session) = stream.get_ref();
        let shown = session.peer_certificates().and_then(|chain| chain.first());
        let subject = shown.and_then(|der| certificate::facts(der)).map(|facts| facts.subject);
        Ok(AcceptedTls { stream: Box::new(stream), subject })
    }
}

impl std::fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ServerTls")
    }
}

/// The value of `ssl.client.auth`, if clients may show certificates.
fn client_auth_value(client_auth: ClientAuth) -> Option<&'static str> {
    match client_auth {
        ClientAuth::None => None,
        ClientAuth::Requested => Some("requested"),
        ClientAuth::Required => Some("required"),
    }
}

/// What a client needs to speak TLS.
#[derive(Clone)]
pub struct ClientTls {
    connector: TlsConnector,
    stores: Stores,
    own: Option<Own>,
}

impl ClientTls {
    /// Trusts the machine's authorities, and shows no certificate.
    ///
    /// # Errors
    /// The machine has none.
    pub fn of_machine() -> Result<ClientTls, TlsError> {
        let plain = TlsSettings::read(&|_| None).map_err(unusable)?;
        ClientTls::load_after(None, &plain, 0)
    }

    /// Reads the stores. Without a trust store the machine's authorities are trusted. The present
    /// certificate stays in use as in [`ServerTls::load_after`].
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn load_after(
        present: Option<&ClientTls>,
        settings: &TlsSettings,
        now_s: i64,
    ) -> Result<ClientTls, TlsError> {
        let provider = provider(&settings.cipher_suites)?;
        let stores = Stores::read(settings)?;
        let trusted = trusted(settings, &stores)?;
        let trusted = trusted.unwrap_or_else(|| rustls_native_certs::load_native_certs().certs);
        let standard =
            WebPkiServerVerifier::builder_with_provider(roots(&trusted), Arc::clone(&provider));
        let judge = ServerVerifier {
            standard: standard.build().map_err(unusable)?,
            trusted: Trusted(trusted),
            verifies_host_names: settings.verifies_host_names,
        };
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&versions(settings))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(judge));
        let present = present.and_then(|present| present.own.as_ref());
        let own = own_key(settings, &stores)?.map(|stored| Own::new(stored, present, now_s));
        let config = match &own {
            Some(own) => {
                builder.with_client_cert_resolver(certified(&own.entry, settings, &provider)?)
            }
            None => builder.with_no_client_auth(),
        };
        Ok(ClientTls { connector: TlsConnector::from(Arc::new(config)), stores, own })
    }

    /// True if nothing would change if the stores were read again. The machine's own authorities may
    /// always have changed.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn is_current(&self, settings: &TlsSettings, now_s: i64) -> Result<bool, TlsError> {
        let is_outdated = self.own.as_ref().is_some_and(|own| own.is_outdated(now_s));
        Ok(!is_outdated && settings.trust_store.is_some() && self.stores == Stores::read(settings)?)
    }

    /// Speaks TLS with the server at `address`.
    ///
    /// # Errors
    /// The server speaks no TLS, or is not trusted.
    pub async fn connect(&self, stream: BoxStream, address: &HostPort) -> io::Result<BoxStream> {
        let name = ServerName::try_from(address.host.clone()).map_err(io::Error::other)?;
        Ok(Box::new(self.connector.connect(name, stream).await?))
    }
}

impl std::fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ClientTls")
    }
}

fn unusable(error: impl std::fmt::Display) -> TlsError {
    TlsError::Rustls(rustls::Error::General(error.to_string()))
}

fn roots(trusted: &[CertificateDer<'static>]) -> Arc<RootCertStore> {
    let mut roots = RootCertStore::empty();
    // One that cannot be an authority can still be trusted itself.
    roots.add_parsable_certificates(trusted.iter().cloned());
    Arc::new(roots)
}

/// Returns what the other side is shown, if the key belongs to its certificate.
fn certified(
    entry: &KeyEntry,
    settings: &TlsSettings,
    provider: &CryptoProvider,
) -> Result<Arc<SingleCertAndKey>, TlsError> {
    let in_store = |error| TlsError::Store {
        place: settings.key_store.as_ref().map(place).unwrap_or_default(),
        error,
    };
    let key = PrivatePkcs8KeyDer::from(entry.key.clone());
    let key = provider.key_provider.load_private_key(key.into());
    let key = key.map_err(|_| in_store(KeyStoreError::UnsupportedKey))?;
    let chain: Vec<_> = entry.chain.iter().cloned().map(CertificateDer::from).collect();
    let readable = chain.iter().map(|it| version1::readable(it).into_owned()).collect();
    match CertifiedKey::new(readable, Arc::clone(&key)).keys_match() {
        Ok(()) => Ok(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)))),
        Err(rustls::Error::InconsistentKeys(_)) => {
            Err(in_store(KeyStoreError::NoCertificateForKey))
        }
        Err(other) => Err(other.into()),
    }
}

fn versions(settings: &TlsSettings) -> Vec<&'static SupportedProtocolVersion> {
    let version = |version: &TlsVersion| match version {
        TlsVersion::V12 => &rustls::version::TLS12,
        TlsVersion::V13 => &rustls::version::TLS13,
    };
    settings.versions.iter().map(version).collect()
}

/// Returns the cryptography, with only those cipher suites. Java names them without the version.
fn provider(names: &[String]) -> Result<Arc<CryptoProvider>, TlsError> {
    let mut provider = version1::provider();
    if !names.is_empty() {
        let name = |suite: &rustls::SupportedCipherSuite| {
            format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
        };
        let known: Vec<String> = provider.cipher_suites.iter().map(name).collect();
        provider.cipher_suites.retain(|suite| names.contains(&name(suite)));
        if provider.cipher_suites.is_empty() {
            let (names, known) = (names.join(", "), known.join(", "));
            return Err(TlsError::CipherSuites(format!("none of {names} is there, only {known}")));
        }
    }
    Ok(Arc::new(provider))
}

fn own_key(settings: &TlsSettings, stores: &Stores) -> Result<Option<KeyEntry>, TlsError> {
    let (Some(store), Some(bytes)) = (&settings.key_store, &stores.key) else { return Ok(None) };
    let password = secret(&store.password);
    let key_password = secret(&settings.key_password);
    let read = |store_type| read_key_store(bytes, store_type, password, key_password);
    open(store, read).map(Some)
}

fn trusted(
    settings: &TlsSettings,
    stores: &Stores,
) -> Result<Option<Vec<CertificateDer<'static>>>, TlsError> {
    let (Some(store), Some(bytes)) = (&settings.trust_store, &stores.trust) else {
        return Ok(None);
    };
    let password = secret(&store.password);
    let certificates = open(store, |store_type| read_trust_store(bytes, store_type, password))?;
    Ok(Some(certificates.into_iter().map(CertificateDer::from).collect()))
}

fn secret(secret: &Option<Secret>) -> Option<&str> {
    secret.as_ref().map(|secret| secret.0.as_str())
}

/// Opens a store. As in Java, a PKCS12 file may be called JKS and the reverse.
fn open<T>(
    store: &Store,
    read: impl Fn(StoreType) -> Result<T, KeyStoreError>,
) -> Result<T, TlsError> {
    let opened = match read(store.store_type) {
        Err(KeyStoreError::OtherType { found, .. })
            if store.store_type != StoreType::Pem && found != StoreType::Pem =>
        {
            read(found)
        }
        opened => opened,
    };
    opened.map_err(|error| TlsError::Store { place: place(store), error })
}

fn bytes(store: &Store) -> Result<Vec<u8>, TlsError> {
    match &store.place {
        StorePlace::Inline(text) => Ok(text.0.clone().into_bytes()),
        StorePlace::Held { bytes, .. } => Ok(bytes.0.clone()),
        StorePlace::File(path) => {
            read_store(path).map_err(|error| TlsError::Unreadable { place: place(store), error })
        }
    }
}

/// A key store in PEM may be a directory, as Kubernetes mounts a TLS secret. No single file there has both
/// the key and its certificates, and a copy would miss their renewal.
fn key_bytes(store: &Store) -> Result<Vec<u8>, TlsError> {
    match &store.place {
        StorePlace::File(path) if store.store_type == StoreType::Pem && path.is_dir() => {
            let read =
                |name| bytes(&Store { place: StorePlace::File(path.join(name)), ..store.clone() });
            Ok([read("tls.key")?, read("tls.crt")?].join(&b'\n'))
        }
        StorePlace::File(_) | StorePlace::Inline(_) | StorePlace::Held { .. } => bytes(store),
    }
}

fn place(store: &Store) -> String {
    match &store.place {
        StorePlace::Inline(_) => "the certificates in the settings".to_owned(),
        StorePlace::Held { name, .. } => name.clone(),
        StorePlace::File(path) => path.display().to_string(),
    }
}

/// The largest store that is read.
const MAX_STORE_BYTES: u64 = 16 << 20;

/// Reads the file of a key store or trust store.
///
/// # Errors
/// It cannot be read, or is too large for a store.
pub fn read_store(path: &Path) -> io::Result<Vec<u8>> {
    let length = std::fs::metadata(path)?.len();
    if length > MAX_STORE_BYTES {
        return Err(io::Error::other(format!("it has {length} bytes, which no key store has")));
    }
    std::fs::read(path)
}
