//! Certificates of version 1, on both sides. OpenSSL 3.0 made the fixtures: each has a key, its
//! certificate of version 1, and perhaps the signer's. `authority.pem` has version 1 as well.

use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};

use super::*;
use ottla_security::keystore::{StoreType, read_key_store};

fn fixture(name: &str) -> String {
    format!("{}/secure/tests/fixtures/{name}.pem", env!("CARGO_MANIFEST_DIR"))
}

fn store(kind: &str, name: &str) -> Pairs {
    let location = pair(&format!("ssl.{kind}.location"), &fixture(name));
    [location, pair(&format!("ssl.{kind}.type"), "pem")].concat()
}

/// The settings of one side: its key store and its trust store.
fn side(own: &str, trusted: &str, protocol: &str) -> TlsSettings {
    tls(&settings(&[
        store("keystore", own),
        store("truststore", trusted),
        pair("ssl.client.auth", "required"),
        pair("ssl.enabled.protocols", protocol),
    ]))
}

/// Returns the client's subject, or the error of the side that refuses the other.
async fn handshake(server: &TlsSettings, client: &TlsSettings, host: &str) -> String {
    let server = ServerTls::load(server).unwrap();
    let client = ClientTls::load_after(None, client, 0).unwrap();
    let (here, there) = tokio::io::duplex(1 << 16);
    let address = HostPort::new(host, 1);
    let both =
        tokio::join!(server.accept(Box::new(there)), client.connect(Box::new(here), &address));
    match both {
        (Ok(accepted), _) => accepted.subject.unwrap(),
        (Err(error), Err(_)) if !error.to_string().contains("alert") => refused(error),
        (Err(_), Err(error)) => format!("server: {}", explained(error)),
        (Err(error), Ok(_)) => refused(error),
    }
}

fn refused(error: io::Error) -> String {
    format!("client: {}", EntranceRefusal::Tls(error))
}

#[tokio::test]
async fn version_1_certificates_are_checked_like_all_others() {
    let (by_client, by_server) =
        ("client: its certificate is not trusted", "server: its certificate is not trusted");
    let other_host = "server: its certificate is for another host";
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        for (server, client, host, expected) in [
            ("server", "ada", "localhost", "CN=ada"),
            ("server", "below-middle", "localhost", "CN=ada"),
            ("star", "ada", "one.shop.test", "CN=ada"),
            ("star", "ada", "one.two.shop.test", other_host),
            ("server", "ada", "other.test", other_host),
            // Signed by another key with the authority's name.
            ("server", "forged", "localhost", by_client),
            ("forged", "ada", "ada", by_server),
            // Signed by a user.
            ("server", "below-ada", "localhost", by_client),
            ("below-ada", "ada", "admin", by_server),
            ("server", "self", "localhost", by_client),
            ("server", "expired", "localhost", "client: its certificate has expired"),
            ("expired", "ada", "ada", "server: its certificate has expired"),
            ("server", "sha1", "localhost", "client: its certificate is signed in a way that"),
        ] {
            let sides = [server, client].map(|own| side(own, "authority", protocol));
            let result = handshake(&sides[0], &sides[1], host).await;
            assert!(result.starts_with(expected), "{protocol} {server} {client}: {result}");
        }
        let both = side("self", "self", protocol);
        assert_eq!(handshake(&both, &both, "ada").await, "CN=ada", "it is trusted itself");
    }
}

#[tokio::test]
async fn version_1_certificate_is_of_no_use_without_its_key() {
    let read = |name| {
        read_key_store(&std::fs::read(fixture(name)).unwrap(), StoreType::Pem, None, None).unwrap()
    };
    let authority = Authority::new();
    let own = authority.issue("localhost", |_| {});
    let server = [own, store("truststore", "authority"), pair("ssl.client.auth", "required")];
    let server = ServerTls::load(&tls(&settings(&server))).unwrap();
    let provider = Arc::new(crate::secure::version1::provider());
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        for (key_of, is_admitted) in [("ada", true), ("self", false)] {
            let key = PrivatePkcs8KeyDer::from(read(key_of).key);
            let key = provider.key_provider.load_private_key(key.into()).unwrap();
            let chain = read("ada").chain.into_iter().map(CertificateDer::from).collect();
            let shown = SingleCertAndKey::from(CertifiedKey::new(chain, key));
            let mut roots = RootCertStore::empty();
            roots.add(authority.0.der().clone()).unwrap();
            let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&[version])
                .unwrap()
                .with_root_certificates(roots)
                .with_client_cert_resolver(Arc::new(shown));
            let client = tokio_rustls::TlsConnector::from(Arc::new(config));
            let (here, there) = tokio::io::duplex(1 << 16);
            let connecting = client.connect("localhost".try_into().unwrap(), here);
            let (accepted, _) = tokio::join!(server.accept(Box::new(there)), connecting);
            assert_eq!(accepted.is_ok(), is_admitted, "{version:?} {key_of}");
        }
    }
}

#[test]
fn key_store_with_the_key_of_another_certificate_is_refused() {
    let read = |name| std::fs::read_to_string(fixture(name)).unwrap();
    let key = read("ada").split("-----BEGIN CERTIFICATE").next().unwrap().to_owned();
    let chain = pair("ssl.keystore.certificate.chain", &read("authority"));
    let error = ServerTls::load(&tls(&settings(&[pair("ssl.keystore.key", &key), chain])));
    let error = error.unwrap_err().to_string();
    assert!(error.contains("there is no certificate for the private key"), "{error}");
}
