//! Certificates of version 1, which `openssl x509 -req` makes if it is given no extensions. Java takes
//! them; rustls reads only version 3.
//!
//! Such a certificate says just what one of version 3 without extensions says. So rustls is shown it
//! in that form, and checks everything as always: the chain, the times, the authorities' constraints,
//! and that the other side has the key. Only the signature is checked on the bytes that were signed.
//! Without extensions a certificate is never an authority, unless it stands in a trust store.

use std::sync::LazyLock;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};

use ottla_security::certificate::{as_version3, signed_as_version1};

/// Returns a certificate as rustls reads it.
pub fn readable<'a>(certificate: &'a CertificateDer<'_>) -> CertificateDer<'a> {
    as_version3(certificate).map_or_else(|| CertificateDer::from(&**certificate), Into::into)
}

/// Returns the certificates that can be authorities. The error about one of version 1 would hide that
/// the chain ends at none that is trusted.
pub fn authorities<'a>(intermediates: &'a [CertificateDer<'_>]) -> Vec<CertificateDer<'a>> {
    let of_version3 = intermediates.iter().filter(|it| as_version3(it).is_none());
    of_version3.map(|it| CertificateDer::from(&**it)).collect()
}

/// Returns ring's cryptography, which also verifies the certificates that [`readable`] has rewritten.
/// The signatures of handshakes are verified by other algorithms, which stay as they are.
pub fn provider() -> CryptoProvider {
    static WRAPPED: LazyLock<Vec<EitherVersion>> = LazyLock::new(|| {
        let all = ring_provider().signature_verification_algorithms.all;
        all.iter().map(|algorithm| EitherVersion(*algorithm)).collect()
    });
    static ALL: LazyLock<Vec<&'static dyn SignatureVerificationAlgorithm>> = LazyLock::new(|| {
        WRAPPED.iter().map(|algorithm| algorithm as &dyn SignatureVerificationAlgorithm).collect()
    });
    let mut provider = ring_provider();
    provider.signature_verification_algorithms.all = ALL.as_slice();
    provider
}

#[allow(deprecated)] // It warns that ring has no post-quantum algorithms.
fn ring_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Verifies the signature of a certificate without extensions in whichever version it was signed.
#[derive(Debug)]
struct EitherVersion(&'static dyn SignatureVerificationAlgorithm);

impl SignatureVerificationAlgorithm for EitherVersion {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let verify = |signed: &[u8]| self.0.verify_signature(public_key, signed, signature);
        match signed_as_version1(message) {
            Some(signed) => verify(&signed).or_else(|_| verify(message)),
            None => verify(message),
        }
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}
