//! From a client's settings to a client of a source cluster. The command gathers the settings and the
//! files that they name; brokers get both with the metadata, and open no file.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use ottla_client::properties::{Properties, SettingError};
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_metadata::SourceConnection;
use ottla_net::Network;
use ottla_net::secure::tls::read_store;
use ottla_net::secure::{ClientSecurity, Dialer, SecureNetwork};
use ottla_security::sasl::Mechanism;
use ottla_security::sasl::client::Credential;
use ottla_security::sasl::settings::SignIn;
use ottla_security::tls::{SecretBytes, Store, StorePlace};
use ottla_storage::{Offload, offload, read_text};
use ottla_types::{Clock, Random};

const JAAS: &str = "sasl.jaas.config";
/// The settings that are kept beside those of TLS and SASL.
const OF_CONNECTIONS: [&str; 4] = [
    "client.id",
    "default.api.timeout.ms",
    "request.timeout.ms",
    "socket.connection.setup.timeout.ms",
];

fn is_about_security(key: &str) -> bool {
    key == "security.protocol" || key.starts_with("ssl.") || key.starts_with("sasl.")
}

/// Returns all that brokers need to reach a source: those of a client's settings that are about
/// connections, and the contents of the files that they name.
///
/// # Errors
/// A setting is wrong, or a file cannot be read.
pub fn gather(
    bootstrap_servers: &str,
    properties: &Properties,
) -> Result<SourceConnection, SettingError> {
    check_addresses(bootstrap_servers)?;
    let mut security = ClusterOptions::from_properties(bootstrap_servers, "", properties)?.security;
    let kept =
        properties.keys().filter(|key| is_about_security(key) || OF_CONNECTIONS.contains(key));
    let mut kept: BTreeMap<String, String> =
        kept.filter_map(|key| Some((key.to_owned(), properties.get(key)?.to_owned()))).collect();
    if let Some(sign_in) = security.sign_in.as_ref().filter(|_| !kept.contains_key(JAAS)) {
        kept.insert(JAAS.to_owned(), login_module(sign_in)?);
    }
    let unreadable =
        |path: &Path, error| SettingError::caused(format!("cannot read {}", name(path)), error);
    let mut files = BTreeMap::new();
    for store in stores(&mut security) {
        if let StorePlace::File(path) = &store.place {
            files.insert(name(path), read_store(path).map_err(|error| unreadable(path, error))?);
        }
    }
    if let Some(SignIn::TokenFile(path)) = &security.sign_in {
        let token = read_text(path).map_err(|error| unreadable(path, error))?;
        files.insert(name(path), token.into_bytes());
    }
    let bootstrap_servers = bootstrap_servers.to_owned();
    let connection = SourceConnection { bootstrap_servers, properties: kept, files };
    dialer(&connection)?;
    Ok(connection)
}

fn check_addresses(servers: &str) -> Result<(), SettingError> {
    ClusterOptions::new(servers, "").map(drop).map_err(|_| {
        SettingError::new(format!("'{servers}' is no source: write HOST:PORT,HOST:PORT"))
    })
}

/// Writes a credential from a JAAS file as a setting. The file itself may have others' secrets.
fn login_module(sign_in: &SignIn) -> Result<String, SettingError> {
    let (mechanism, user, password, more) = match sign_in {
        SignIn::With(Credential::Password { mechanism, user, password }) => {
            (mechanism, user, password, "")
        }
        SignIn::With(Credential::Delegated { mechanism, id, password }) => {
            (mechanism, id, password, " tokenauth=\"true\"")
        }
        SignIn::With(Credential::Token(_) | Credential::ExtendedToken { .. })
        | SignIn::TokenFile(_)
        | SignIn::Issuer(_)
        | SignIn::AwsIam(_) => {
            let message = format!("a mirror takes no JAAS file for OAUTHBEARER or IAM: set {JAAS}");
            return Err(SettingError::new(message));
        }
    };
    let class = match mechanism {
        Mechanism::Plain => "plain.PlainLoginModule",
        _ => "scram.ScramLoginModule",
    };
    let quoted = |text: &str| {
        text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r")
    };
    Ok(format!(
        "org.apache.kafka.common.security.{class} required username=\"{}\" password=\"{}\"{more};",
        quoted(user),
        quoted(password)
    ))
}

fn name(path: &Path) -> String {
    path.display().to_string()
}

/// The key stores and trust stores: those for the brokers, and those for an issuer of tokens.
fn stores(security: &mut ClientSecurity) -> impl Iterator<Item = &mut Store> {
    let of_issuer = match &mut security.sign_in {
        Some(SignIn::Issuer(request)) => Some(&mut request.tls),
        Some(SignIn::With(_) | SignIn::TokenFile(_) | SignIn::AwsIam(_)) | None => None,
    };
    let all = security.tls.iter_mut().chain(of_issuer);
    all.flat_map(|tls| tls.key_store.iter_mut().chain(&mut tls.trust_store))
}

/// Reads the settings of TLS and SASL, with the files' contents in the place of their paths. Neither this
/// node's files nor its environment count: whoever names a source must not get this node's secrets.
fn security(connection: &SourceConnection) -> Result<ClientSecurity, SettingError> {
    let settings = |key: &str| connection.properties.get(key).cloned();
    let mut security =
        ClientSecurity::read(&settings).map_err(|fault| SettingError::new(fault.message))?;
    let content = |path: &Path| {
        connection.files.get(&name(path)).cloned().ok_or_else(|| {
            let mend = "brokers open no file for a mirror; 'ottla mirror start' sends its content";
            SettingError::new(format!("{} did not come with the settings: {mend}", name(path)))
        })
    };
    for store in stores(&mut security) {
        if let StorePlace::File(path) = &store.place {
            store.place = StorePlace::Held { name: name(path), bytes: SecretBytes(content(path)?) };
        }
    }
    match &security.sign_in {
        Some(SignIn::TokenFile(path)) => {
            let token = String::from_utf8_lossy(&content(path)?).trim().to_owned();
            security.sign_in = Some(SignIn::With(Credential::Token(token)));
        }
        Some(SignIn::Issuer(request)) if request.assertion().is_some() => {
            return Err(SettingError::new(
                "a mirror cannot authenticate with sasl.oauthbearer.assertion.*, whose files are read \
                 for each token: use a client id and secret, or another mechanism",
            ));
        }
        Some(SignIn::With(_) | SignIn::Issuer(_) | SignIn::AwsIam(_)) | None => {}
    }
    Ok(security)
}

/// Opens the key stores, which can take long.
fn dialer(connection: &SourceConnection) -> Result<Dialer, SettingError> {
    Dialer::load(&security(connection)?).map_err(|error| SettingError::new(error.to_string()))
}

/// A broker's access to the world, for the clients of sources.
#[derive(Clone)]
pub struct SourceSeams {
    /// Not the network to this cluster's nodes: that one signs in as this node.
    pub network: Arc<dyn Network>,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
    pub offload: Arc<dyn Offload>,
}

impl SourceSeams {
    /// Returns a client of a source. It connects at its first request.
    ///
    /// # Errors
    /// A setting or a key store cannot be used.
    pub async fn client(
        &self,
        connection: &SourceConnection,
        client_id: &str,
    ) -> Result<Arc<Cluster>, SettingError> {
        let (options, network) = self.secured(connection, client_id).await?;
        Ok(Arc::new(Cluster::new(options, network, Arc::clone(&self.clock))))
    }

    /// Returns a source's addresses and timeouts, and a network whose connections it lets in.
    pub(super) async fn secured(
        &self,
        connection: &SourceConnection,
        client_id: &str,
    ) -> Result<(ClusterOptions, Arc<dyn Network>), SettingError> {
        check_addresses(&connection.bootstrap_servers)?;
        let mut plain = Properties::default();
        for (key, value) in connection.properties.iter().filter(|(key, _)| !is_about_security(key))
        {
            plain.set(key, value);
        }
        let options =
            ClusterOptions::from_properties(&connection.bootstrap_servers, client_id, &plain)?;
        let connection = connection.clone();
        let loaded = offload(&*self.offload, move || dialer(&connection)).await;
        let dialer = Arc::new(loaded.map_err(|error| SettingError::new(error.to_string()))??);
        let (network, random) = (Arc::clone(&self.network), Arc::clone(&self.random));
        let network = SecureNetwork::choosing(network, random, move |_| Arc::clone(&dialer));
        Ok((options, Arc::new(network)))
    }
}

/// Says why a request to a source failed, without the advice that is meant for users of the tools.
pub fn explain(failure: &ClientFailure) -> String {
    match failure {
        ClientFailure::Unreachable { reasons } => {
            format!("no broker of the source can be reached: {reasons}")
        }
        ClientFailure::NoSuchTopic(topic) => format!("the source has no topic '{topic}'"),
        other => other.to_string(),
    }
}

/// Checks that a broker belongs to the source. Addresses pass from one cluster to another, above all
/// during a move.
///
/// # Errors
/// It says that it belongs to another cluster, or does not say.
pub fn check_cluster_id(expected: &str, found: Option<&str>) -> Result<(), String> {
    match found {
        Some(found) if found == expected => Ok(()),
        found => Err(format!(
            "the cluster at the source's address has the id {}, not {expected}; if the source has \
             another address now, run 'ottla mirror start' with that one",
            found.unwrap_or("(none)")
        )),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const OAUTH: [&str; 3] = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=OAUTHBEARER",
        "sasl.jaas.config=x.OAuthBearerLoginModule required;",
    ];

    fn properties(pairs: &[&str]) -> Properties {
        let pairs: Vec<String> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
        Properties::from_pairs(&pairs).unwrap()
    }

    fn with_trust_store(path: &Path) -> Properties {
        let location = format!("ssl.truststore.location={}", path.display());
        properties(&["security.protocol=SSL", "ssl.truststore.type=PEM", &location, "acks=1"])
    }

    #[test]
    fn brokers_use_the_gathered_stores_and_open_no_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("trust.pem");
        let certified = rcgen::generate_simple_self_signed(["old".to_owned()]).unwrap();
        std::fs::write(&path, certified.cert.pem()).unwrap();
        let connection = gather("old:9092", &with_trust_store(&path)).unwrap();
        assert!(!connection.properties.contains_key("acks"));

        let bare = SourceConnection { files: BTreeMap::new(), ..connection.clone() };
        let error = dialer(&bare).unwrap_err().to_string();
        assert!(error.contains("trust.pem did not come with the settings"), "{error}");
        std::fs::remove_file(&path).unwrap();
        let shown = format!("{:?}", dialer(&connection).unwrap());
        assert!(shown.contains("trust.pem\", bytes: [hidden]"), "{shown}");
    }

    #[test]
    fn token_of_a_file_comes_with_the_settings() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token");
        std::fs::write(&path, "a.b.c\n").unwrap();
        let url = format!("sasl.oauthbearer.token.endpoint.url=file://{}", path.display());
        let connection = gather("old:9092", &properties(&[&OAUTH[..], &[&url]].concat())).unwrap();
        std::fs::remove_file(&path).unwrap();
        let expected = SignIn::With(Credential::Token("a.b.c".to_owned()));
        assert_eq!(security(&connection).unwrap().sign_in, Some(expected));
    }

    #[test]
    fn unusable_settings_are_refused_when_they_are_gathered() {
        let directory = tempfile::tempdir().unwrap();
        let (missing, junk) = (directory.path().join("missing"), directory.path().join("junk"));
        std::fs::write(&junk, "no certificate").unwrap();
        let assertion = [
            "sasl.oauthbearer.token.endpoint.url=https://issuer.invalid/token",
            "sasl.oauthbearer.assertion.file=assertion",
        ];
        for (servers, properties, said) in [
            ("old", Properties::default(), "'old' is no source: write HOST:PORT"),
            ("old:1", properties(&["security.protocol=TLS"]), "'TLS' is none of"),
            ("old:1", with_trust_store(&missing), "cannot read "),
            ("old:1", with_trust_store(&junk), "junk: "),
            (
                "old:1",
                properties(&[&OAUTH[..], &assertion].concat()),
                "a mirror cannot authenticate",
            ),
        ] {
            let error = gather(servers, &properties).unwrap_err().to_string();
            assert!(error.contains(said), "{error}");
        }
    }

    #[test]
    fn credential_of_a_jaas_file_survives_as_a_setting() {
        let (user, password) = ("ada".to_owned(), "a\"b\\n\nc;".to_owned());
        let (plain, scram) = (Mechanism::Plain, Mechanism::ScramSha512);
        for credential in [
            Credential::Password {
                mechanism: plain,
                user: user.clone(),
                password: password.clone(),
            },
            Credential::Delegated { mechanism: scram, id: user, password },
        ] {
            let mechanism = credential.mechanism().name();
            let sign_in = SignIn::With(credential);
            let settings = |key: &str| match key {
                JAAS => login_module(&sign_in).ok(),
                _ => Some(mechanism.to_owned()),
            };
            assert_eq!(SignIn::read(&settings, &[]).unwrap(), sign_in);
        }
    }
}
