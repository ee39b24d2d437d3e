//! The encryptions that keytool and openssl use for keys and certificates.

use cbc::Decryptor;
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use ring::digest::SHA1_FOR_LEGACY_USE_ONLY;
use ring::pbkdf2;

use super::KeyStoreError;
use super::derivation::{self, Derivation, Purpose};
use crate::der::{self, Reader};

/// Decrypts what an `AlgorithmIdentifier` (here its content) describes.
pub(super) fn decrypt(
    mut algorithm: Reader<'_>,
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, KeyStoreError> {
    let name = algorithm.object_identifier()?;
    let parameters = algorithm.inner(der::SEQUENCE);
    match name.as_str() {
        "1.2.840.113549.1.5.13" => decrypt_pbes2(parameters?, data, password),
        "1.2.840.113549.1.12.1.3" => {
            let (key, vector) = derive_legacy(parameters?, password, 24)?;
            decrypt_blocks::<des::TdesEde3>(&key, &vector, data)
        }
        "1.2.840.113549.1.12.1.5" => {
            let (key, vector) = derive_legacy(parameters?, password, 16)?;
            decrypt_blocks::<rc2::Rc2>(&key, &vector, data)
        }
        "1.2.840.113549.1.12.1.6" => {
            let (key, vector) = derive_legacy(parameters?, password, 5)?;
            decrypt_blocks::<rc2::Rc2>(&key, &vector, data)
        }
        _ => Err(KeyStoreError::UnknownEncryption(name)),
    }
}

/// The key and the initial vector of PKCS12's own encryptions, which only old tools write.
fn derive_legacy(
    mut parameters: Reader<'_>,
    password: &str,
    key_length: usize,
) -> Result<(Vec<u8>, Vec<u8>), KeyStoreError> {
    let derivation = Derivation {
        algorithm: &SHA1_FOR_LEGACY_USE_ONLY,
        password,
        salt: parameters.content(der::OCTET_STRING)?,
        iterations: derivation::iterations(&mut parameters)?,
    };
    Ok((derivation.key(Purpose::Encryption, key_length), derivation.key(Purpose::InitialVector, 8)))
}

/// PBES2 (RFC 8018): a key by PBKDF2, then a cipher of the store's choice.
fn decrypt_pbes2(
    mut parameters: Reader<'_>,
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, KeyStoreError> {
    let mut derivation = parameters.inner(der::SEQUENCE)?;
    let mut cipher = parameters.inner(der::SEQUENCE)?;
    let cipher_name = cipher.object_identifier()?;
    let mut key = [0; 32];
    let key = match cipher_name.as_str() {
        "2.16.840.1.101.3.4.1.2" => &mut key[..16],
        "2.16.840.1.101.3.4.1.22" | "1.2.840.113549.3.7" => &mut key[..24],
        "2.16.840.1.101.3.4.1.42" => &mut key[..],
        _ => return Err(KeyStoreError::UnknownEncryption(cipher_name)),
    };
    let vector = cipher.content(der::OCTET_STRING)?;
    derive_pbkdf2(&mut derivation, password, key)?;
    match cipher_name.as_str() {
        "2.16.840.1.101.3.4.1.2" => decrypt_blocks::<aes::Aes128>(key, vector, data),
        "2.16.840.1.101.3.4.1.22" => decrypt_blocks::<aes::Aes192>(key, vector, data),
        "2.16.840.1.101.3.4.1.42" => decrypt_blocks::<aes::Aes256>(key, vector, data),
        _ => decrypt_blocks::<des::TdesEde3>(key, vector, data),
    }
}

fn derive_pbkdf2(
    derivation: &mut Reader<'_>,
    password: &str,
    key: &mut [u8],
) -> Result<(), KeyStoreError> {
    let name = derivation.object_identifier()?;
    if name != "1.2.840.113549.1.5.12" {
        return Err(KeyStoreError::UnknownEncryption(name));
    }
    let mut parameters = derivation.inner(der::SEQUENCE)?;
    let salt = parameters.content(der::OCTET_STRING)?;
    let iterations = derivation::iterations(&mut parameters)?;
    parameters.optional(der::INTEGER)?; // the key's length, which the cipher tells too
    let hash = match parameters.optional(der::SEQUENCE)? {
        None => pbkdf2::PBKDF2_HMAC_SHA1,
        Some(hash) => {
            let name = Reader::new(hash).object_identifier()?;
            match name.as_str() {
                "1.2.840.113549.2.7" => pbkdf2::PBKDF2_HMAC_SHA1,
                "1.2.840.113549.2.9" => pbkdf2::PBKDF2_HMAC_SHA256,
                "1.2.840.113549.2.10" => pbkdf2::PBKDF2_HMAC_SHA384,
                "1.2.840.113549.2.11" => pbkdf2::PBKDF2_HMAC_SHA512,
                _ => return Err(KeyStoreError::UnknownEncryption(name)),
            }
        }
    };
    pbkdf2::derive(hash, iterations, salt, password.as_bytes(), key);
    Ok(())
}

/// Decrypts blocks that are chained (CBC). A wrong password shows in the padding at their end.
fn decrypt_blocks<C: BlockCipherDecrypt + KeyInit>(
    key: &[u8],
    vector: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, KeyStoreError> {
    let cipher = C::new_from_slice(key).map_err(|_| KeyStoreError::Malformed)?;
    Decryptor::inner_iv_slice_init(cipher, vector)
        .map_err(|_| KeyStoreError::Malformed)?
        .decrypt_padded_vec::<Pkcs7>(data)
        .map_err(|_| KeyStoreError::WrongPassword)
}
