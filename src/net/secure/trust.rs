//! Which certificates are believed.
//!
//! Java is milder than the standard in four ways on which Kafka's users rely. A certificate that
//! stands in the trust store itself is believed, even if it is marked as an authority's. A
//! certificate without alternative names may have the host in its common name. And the host's name
//! need not be checked at all. The fourth is that certificates of version 1 are read: see `version1`.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::secure::version1::{authorities, readable};
use ottla_security::certificate;

/// The certificates in a trust store.
#[derive(Debug)]
pub struct Trusted(pub Vec<CertificateDer<'static>>);

impl Trusted {
    /// Turns an error into a success if the certificate itself is trusted and was valid at `now`.
    fn forgive(
        &self,
        error: Error,
        end_entity: &CertificateDer<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let is_about_authority = matches!(
            error,
            Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_))
        );
        if !is_about_authority || !self.0.iter().any(|known| known == end_entity) {
            return Err(error);
        }
        let facts = certificate::facts(end_entity).ok_or(error)?;
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if now > facts.not_after {
            return Err(CertificateError::Expired.into());
        }
        if now < facts.not_before {
            return Err(CertificateError::NotValidYet.into());
        }
        Ok(())
    }
}

/// Says why the other side's certificate is not believed, and what to mend.
pub fn fault(why: &CertificateError) -> String {
    use CertificateError as Fault;
    match why {
        Fault::Expired | Fault::ExpiredContext { .. } => "its certificate has expired".to_owned(),
        Fault::NotValidYet | Fault::NotValidYetContext { .. } => {
            "its certificate is not valid yet: check the clocks".to_owned()
        }
        Fault::NotValidForName | Fault::NotValidForNameContext { .. } => {
            "its certificate is for another host; connect by a name that it has, or see \
             ssl.endpoint.identification.algorithm"
                .to_owned()
        }
        // With the name of a trusted authority, and another key.
        Fault::UnknownIssuer | Fault::BadSignature => {
            "its certificate is not trusted: add its CA certificate to ssl.truststore.location"
                .to_owned()
        }
        Fault::UnsupportedSignatureAlgorithmContext { .. } => {
            "its certificate is signed in a way that is not accepted, such as by SHA-1: sign it anew, \
             with `openssl x509 -req -sha256`"
                .to_owned()
        }
        other => format!("its certificate is not accepted: {other:?}"),
    }
}

/// Judges the certificates of servers.
#[derive(Debug)]
pub struct ServerVerifier {
    pub standard: Arc<WebPkiServerVerifier>,
    pub trusted: Trusted,
    pub verifies_host_names: bool,
}

impl ServerVerifier {
    fn verify_name(
        &self,
        end_entity: &CertificateDer<'_>,
        name: &ServerName<'_>,
    ) -> Result<(), Error> {
        if !self.verifies_host_names {
            return Ok(());
        }
        let shown = readable(end_entity);
        match verify_server_name(&ParsedCertificate::try_from(&shown)?, name) {
            Err(error) if is_about_name(&error) && has_common_name(end_entity, name, &error) => {
                Ok(())
            }
            verified => verified,
        }
    }
}

fn is_about_name(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
        )
    )
}

/// True if the certificate has no alternative names, and the host as its common name.
fn has_common_name(end_entity: &CertificateDer<'_>, name: &ServerName<'_>, error: &Error) -> bool {
    let has_others = matches!(
        error,
        Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. })
            if !presented.is_empty()
    );
    let subject = certificate::facts(end_entity).map(|facts| facts.subject).unwrap_or_default();
    let mut common_names = subject.split(',').filter_map(|part| part.strip_prefix("CN="));
    !has_others && common_names.any(|common| fits(common, name))
}

/// A star stands for the first label of a name, below a domain that has at least two.
fn fits(common_name: &str, name: &ServerName<'_>) -> bool {
    let host = name.to_str();
    match (common_name.strip_prefix("*."), name) {
        (Some(domain), ServerName::DnsName(_)) if domain.contains('.') => {
            host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain))
        }
        _ => common_name.eq_ignore_ascii_case(&host),
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self.standard.verify_server_cert(
            &readable(end_entity),
            &authorities(intermediates),
            server_name,
            ocsp_response,
            now,
        );
        match verified {
            Ok(verified) => return Ok(verified),
            // The name is looked at last: the rest is fine.
            Err(error) if is_about_name(&error) => {}
            Err(error) => self.trusted.forgive(error, end_entity, now)?,
        }
        self.verify_name(end_entity, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, &readable(cert), dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, &readable(cert), dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}

/// Judges the certificates of clients.
#[derive(Debug)]
pub struct ClientVerifier {
    pub standard: Arc<dyn ClientCertVerifier>,
    pub trusted: Trusted,
}

impl ClientCertVerifier for ClientVerifier {
    fn offer_client_auth(&self) -> bool {
        self.standard.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.standard.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.standard.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let (shown, intermediates) = (readable(end_entity), authorities(intermediates));
        match self.standard.verify_client_cert(&shown, &intermediates, now) {
            Ok(verified) => Ok(verified),
            Err(error) => {
                self.trusted.forgive(error, end_entity, now)?;
                Ok(ClientCertVerified::assertion())
            }
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, &readable(cert), dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, &readable(cert), dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}
