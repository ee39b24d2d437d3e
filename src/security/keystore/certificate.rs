//! Which key a certificate belongs to, and who signed it.

use super::KeyStoreError;
use crate::certificate::{Fields, fields};
use crate::der;

/// The public key: the content of the bit string.
pub(super) fn public_key(certificate: &[u8]) -> Result<&[u8], KeyStoreError> {
    let mut key = fields(certificate)?.rest.inner(der::SEQUENCE)?;
    key.content(der::SEQUENCE)?; // the kind of key
    // The first byte counts the unused bits at the end, of which keys have none.
    key.content(der::BIT_STRING)?.get(1..).ok_or(KeyStoreError::Malformed)
}

/// Moves the signers of `own` from `certificates` behind it, each after the one that it signed.
pub(super) fn chain(own: Vec<u8>, certificates: &mut Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    let mut chain = vec![own];
    while let Some(signer) = chain.last().and_then(|last| signer(last, certificates)) {
        chain.push(certificates.remove(signer));
    }
    chain
}

fn signer(certificate: &[u8], candidates: &[Vec<u8>]) -> Option<usize> {
    let Fields { issuer, subject, .. } = fields(certificate).ok()?;
    if issuer == subject {
        return None;
    }
    candidates
        .iter()
        .position(|candidate| fields(candidate).is_ok_and(|fields| fields.subject == issuer))
}
