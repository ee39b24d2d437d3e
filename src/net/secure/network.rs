//! A network whose connections are secured, so that those who connect need not know how.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::sync::Arc;

use arc_swap::ArcSwap;
use futures::future::BoxFuture;

use crate::requester::Caller;
use crate::secure::issuer::TokenCache;
use crate::secure::renewing::{Renewal, Renewing};
use crate::secure::sign_in::sign_in;
use crate::secure::tls::{ClientTls, TlsError};
use crate::secure::trust::fault;
use crate::transport::{BoxStream, HostPort, Listener, Network};
use ottla_security::jaas::JaasConfig;
use ottla_security::sasl::client::Credential;
use ottla_security::sasl::settings::{SignIn, extensions};
use ottla_security::tls::TlsSettings;
use ottla_security::{SecurityProtocol, SettingFault, Settings};
use ottla_storage::read_text;
use ottla_types::clock::SystemClock;
use ottla_types::random::SystemRandom;
use ottla_types::{Clock, Random};

/// How a client makes itself known. The default connects as nobody, without encryption.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClientSecurity {
    pub tls: Option<TlsSettings>,
    pub sign_in: Option<SignIn>,
    /// The SASL extensions that go with a bearer token.
    pub extensions: BTreeMap<String, String>,
}

impl ClientSecurity {
    /// Reads a client's settings, by Kafka's names.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn read(settings: Settings<'_>) -> Result<Self, SettingFault> {
        Self::read_with(settings, &[])
    }

    /// The same with the login modules of the client's JAAS file.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn read_with(settings: Settings<'_>, modules: &[JaasConfig]) -> Result<Self, SettingFault> {
        let key = "security.protocol";
        let name = settings(key).unwrap_or_else(|| "PLAINTEXT".to_owned());
        let protocol = SecurityProtocol::from_name(name.trim()).ok_or_else(|| {
            let names = "PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL";
            SettingFault::new(key, format!("{key}: '{name}' is none of {names}"))
        })?;
        Ok(Self {
            tls: protocol.has_tls().then(|| TlsSettings::read(settings)).transpose()?,
            sign_in: protocol.has_sasl().then(|| SignIn::read(settings, modules)).transpose()?,
            extensions: protocol
                .has_sasl()
                .then(|| extensions(settings, modules))
                .transpose()?
                .unwrap_or_default(),
        })
    }
}

/// Makes a connection known to its server.
#[derive(Debug, Clone, Default)]
pub struct Dialer {
    made_of: ClientSecurity,
    tls: Option<ClientTls>,
    token: Arc<TokenCache>,
}

impl Dialer {
    /// Reads key stores.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn load(security: &ClientSecurity) -> Result<Dialer, TlsError> {
        Dialer::load_after(&Dialer::default(), security, 0)
    }

    /// Reads key stores. A present certificate stays in use while it is valid and the one in the store
    /// is not.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn load_after(
        present: &Dialer,
        security: &ClientSecurity,
        now_s: i64,
    ) -> Result<Dialer, TlsError> {
        let load = |settings| ClientTls::load_after(present.tls.as_ref(), settings, now_s);
        let tls = security.tls.as_ref().map(load).transpose()?;
        Ok(Dialer { made_of: security.clone(), tls, token: Arc::default() })
    }

    /// True if it was made of the same settings, and nothing would change if their stores were read
    /// again.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn is_current(&self, security: &ClientSecurity, now_s: i64) -> Result<bool, TlsError> {
        Ok(self.made_of == *security
            && match (&self.tls, &security.tls) {
                (Some(tls), Some(settings)) => tls.is_current(settings, now_s)?,
                _ => true,
            })
    }

    /// Returns what the client signs in with at `address`, if it does.
    async fn credential(
        &self,
        address: &HostPort,
        network: &dyn Network,
        random: &dyn Random,
    ) -> io::Result<Option<Credential>> {
        let token = match &self.made_of.sign_in {
            None => return Ok(None),
            Some(SignIn::With(Credential::Token(token))) => token.clone(),
            Some(SignIn::With(credential)) => return Ok(Some(credential.clone())),
            Some(SignIn::TokenFile(path)) => {
                read_text(path).map_err(io::Error::other)?.trim().to_owned()
            }
            Some(SignIn::Issuer(request)) => self.token.token(request, network, random).await?,
            Some(SignIn::AwsIam(keys)) => keys
                .token(&address.host, SystemClock::new().wall())
                .map_err(|why| io::Error::new(io::ErrorKind::PermissionDenied, why))?,
        };
        Ok(Some(Credential::ExtendedToken { token, extensions: self.made_of.extensions.clone() }))
    }
}

/// Says what a failure of TLS means.
pub fn explained(error: io::Error) -> io::Error {
    let cause = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    let reason = match cause {
        Some(rustls::Error::InvalidMessage(_)) => {
            "it speaks no TLS at this port: check the port and security.protocol".to_owned()
        }
        Some(rustls::Error::InvalidCertificate(why)) => fault(why),
        Some(rustls::Error::AlertReceived(alert)) => {
            format!("it refuses this client's certificate ({alert:?}): check ssl.keystore.location")
        }
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            "it ended the TLS handshake: check the port and security.protocol".to_owned()
        }
        _ => return error,
    };
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

/// Secures the connections that are made on another network. Listeners stay as they are.
pub struct SecureNetwork {
    inner: Arc<dyn Network>,
    choose: Arc<Choose>,
    random: Arc<dyn Random>,
}

type Choose = dyn Fn(&HostPort) -> Arc<Dialer> + Send + Sync;

impl SecureNetwork {
    /// Makes all connections with the dialer that is in `dialer` at that moment.
    pub fn new(
        inner: Arc<dyn Network>,
        dialer: Arc<ArcSwap<Dialer>>,
        random: Arc<dyn Random>,
    ) -> SecureNetwork {
        SecureNetwork::choosing(inner, random, move |_| dialer.load_full())
    }

    /// Makes each connection with the dialer for its address.
    pub fn choosing(
        inner: Arc<dyn Network>,
        random: Arc<dyn Random>,
        choose: impl Fn(&HostPort) -> Arc<Dialer> + Send + Sync + 'static,
    ) -> SecureNetwork {
        SecureNetwork { inner, choose: Arc::new(choose), random }
    }

    /// The network of a program that connects as `security` says.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn of_program(
        inner: Arc<dyn Network>,
        security: &ClientSecurity,
    ) -> Result<Arc<dyn Network>, TlsError> {
        if *security == ClientSecurity::default() {
            return Ok(inner);
        }
        let dialer = Arc::new(Dialer::load(security)?);
        let random = Arc::new(SystemRandom);
        Ok(Arc::new(SecureNetwork::choosing(inner, random, move |_| Arc::clone(&dialer))))
    }

    /// Finds the credential by which a connection signs in again: the present one, or the first if the
    /// settings have another user or mechanism by then.
    fn renewal(&self, address: &HostPort, first: Credential) -> Renewal {
        let (choose, address) = (Arc::clone(&self.choose), address.clone());
        let (inner, random) = (Arc::clone(&self.inner), Arc::clone(&self.random));
        Arc::new(move || -> BoxFuture<'static, io::Result<Credential>> {
            let (dialer, address, first) = (choose(&address), address.clone(), first.clone());
            let (inner, random) = (Arc::clone(&inner), Arc::clone(&random));
            Box::pin(async move {
                let present = dialer.credential(&address, &*inner, &*random).await?;
                Ok(present.filter(|present| present.may_replace(&first)).unwrap_or(first))
            })
        })
    }
}

impl fmt::Debug for SecureNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecureNetwork").field("inner", &self.inner).finish_non_exhaustive()
    }
}

impl Network for SecureNetwork {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let mut stream = self.inner.connect(address).await?;
            let dialer = (self.choose)(address);
            if let Some(tls) = &dialer.tls {
                stream = tls.connect(stream, address).await.map_err(explained)?;
            }
            let credential = dialer.credential(address, &*self.inner, &*self.random).await?;
            let Some(credential) = credential else { return Ok(stream) };
            let session = sign_in(&mut stream, &credential, &*self.random).await?;
            let Some(lasts) = session else { return Ok(stream) };
            let (renewal, random) = (self.renewal(address, credential), Arc::clone(&self.random));
            Ok(Box::new(Renewing::new(stream, lasts, renewal, random)) as BoxStream)
        })
    }

    fn probe<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<()>> {
        self.inner.probe(address)
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        self.inner.resolve(host)
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.inner.bind(address)
    }

    fn caller(&self) -> Caller {
        self.inner.caller()
    }
}
