//! The issuer's public keys, and the check of a signature with them.

use ring::signature::{ED25519, RsaPublicKeyComponents, UnparsedPublicKey};
use serde_json::Value;

use super::algorithm::{Algorithm, Curve};
use super::claims::decode;
use super::{BearerError, KeysError};

const DOCUMENT_LIMIT_BYTES: usize = 1024 * 1024;
const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;

/// The public keys of a JWKS document.
#[derive(Debug, Clone, Default)]
pub struct Keys(Vec<Key>);

#[derive(Debug, Clone)]
struct Key {
    id: Option<String>,
    /// The only algorithm that the issuer uses the key for, if it says so.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug, Clone)]
enum Material {
    /// Both numbers are without leading zeros.
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    Elliptic {
        curve: Curve,
        point: Vec<u8>,
    },
    Ed25519(Vec<u8>),
    /// A key that checks no token. It is kept, so that its id is known and the document is not
    /// fetched again for it.
    Other,
}

impl Keys {
    /// Reads a JWKS document. A key of an unknown kind or a damaged one does not spoil the others.
    pub fn parse(json: &str) -> Result<Self, KeysError> {
        if json.len() > DOCUMENT_LIMIT_BYTES {
            return Err(KeysError::TooLong);
        }
        let document: Value = serde_json::from_str(json).map_err(|_| KeysError::Malformed)?;
        let keys = document.get("keys").and_then(Value::as_array).ok_or(KeysError::Malformed)?;
        Ok(Self(keys.iter().map(Key::read).collect()))
    }

    /// Whether a token may name this key.
    #[must_use]
    pub fn has(&self, key_id: &str) -> bool {
        self.0.iter().any(|key| key.id.as_deref() == Some(key_id))
    }

    /// How many keys the document lists, with those that cannot check a token.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the document lists no key, so that no token is valid.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Checks a signature with the named key, or with each that fits if the token names none.
    pub(super) fn check(
        &self,
        key_id: Option<&str>,
        algorithm: &str,
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), BearerError> {
        let method = Algorithm::named(algorithm).ok_or(BearerError::UnknownAlgorithm)?;
        if key_id.is_some_and(|id| !self.has(id)) {
            return Err(BearerError::UnknownKey);
        }
        let mut result = Err(BearerError::NoFittingKey);
        for key in &self.0 {
            let named = key_id.is_none() || key.id.as_deref() == key_id;
            let for_algorithm = key.algorithm.as_deref().is_none_or(|only| only == algorithm);
            if !named || !for_algorithm {
                continue;
            }
            match key.material.check(method, signed, signature) {
                Ok(()) => return Ok(()),
                Err(error) if result == Err(BearerError::NoFittingKey) => result = Err(error),
                Err(_) => {}
            }
        }
        result
    }
}

impl Key {
    fn read(json: &Value) -> Self {
        let text = |name| json.get(name).and_then(Value::as_str);
        let material = if may_verify(json) { Material::read(json) } else { None };
        Self {
            id: text("kid").map(str::to_owned),
            algorithm: text("alg").map(str::to_owned),
            material: material.unwrap_or(Material::Other),
        }
    }
}

/// Whether the issuer signs tokens with the key, and does not encrypt with it.
fn may_verify(key: &Value) -> bool {
    let signs = key.get("use").is_none_or(|usage| usage == "sig");
    let operations = key.get("key_ops").and_then(Value::as_array);
    signs && operations.is_none_or(|list| list.iter().any(|operation| operation == "verify"))
}

impl Material {
    fn read(key: &Value) -> Option<Self> {
        let text = |name| key.get(name).and_then(Value::as_str);
        let number = |name| {
            let bytes = decode(text(name)?)?;
            let zeros = bytes.iter().take_while(|byte| **byte == 0).count();
            Some(bytes.into_iter().skip(zeros).collect::<Vec<u8>>())
        };
        match text("kty")? {
            "RSA" => Some(Self::Rsa { modulus: number("n")?, exponent: number("e")? }),
            "EC" => {
                let curve = Curve::named(text("crv")?)?;
                // An uncompressed point is a 4 and both coordinates at their full size.
                let mut point = vec![4];
                for coordinate in [number("x")?, number("y")?] {
                    let zeros = curve.coordinate_bytes().checked_sub(coordinate.len())?;
                    point.extend(std::iter::repeat_n(0, zeros));
                    point.extend(coordinate);
                }
                Some(Self::Elliptic { curve, point })
            }
            "OKP" if text("crv")? == "Ed25519" => decode(text("x")?).map(Self::Ed25519),
            _ => None,
        }
    }

    fn check(&self, method: Algorithm, signed: &[u8], signature: &[u8]) -> Result<(), BearerError> {
        let is_right = match (self, method) {
            (Self::Rsa { modulus, exponent }, Algorithm::Rsa(parameters)) => {
                let bits = bits(modulus);
                if !RSA_BITS.contains(&bits) {
                    return Err(BearerError::KeySize(bits));
                }
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                key.verify(parameters, signed, signature).is_ok()
            }
            (Self::Elliptic { curve, point }, Algorithm::Ecdsa(needed)) if *curve == needed => {
                curve.verifies(point, signed, signature)
            }
            (Self::Ed25519(key), Algorithm::Ed25519) => {
                UnparsedPublicKey::new(&ED25519, key).verify(signed, signature).is_ok()
            }
            _ => return Err(BearerError::NoFittingKey),
        };
        is_right.then_some(()).ok_or(BearerError::WrongSignature)
    }
}

/// The size of a number without leading zero bytes.
fn bits(number: &[u8]) -> usize {
    let unused = number.first().map_or(0, |byte| byte.leading_zeros() as usize);
    number.len() * 8 - unused
}
