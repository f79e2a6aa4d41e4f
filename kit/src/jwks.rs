//! Verifies third-party JWTs against their issuer's published keys (RFC 7517).

use crate::token::{LEEWAY_SECONDS, TokenError};
use data_encoding::BASE64URL_NOPAD;
use jsonwebtoken::{
    Algorithm, AlgorithmFamily, DecodingKey, Validation, crypto, decode, decode_header, errors::ErrorKind, jwk::Jwk,
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};

/// Maximum token length in bytes. It applies to tokens that clients present.
const TOKEN_LEN_MAX: usize = 16 * 1024;
/// Maximum number of keys per issuer.
const KEYS_MAX: usize = 64;

/// The token's unverified `iss` claim.
pub fn issuer_of(token: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Claims {
        iss: String,
    }
    let claims = token.get(..TOKEN_LEN_MAX.min(token.len()))?.split('.').nth(1)?;
    json_part::<Claims>(claims).map(|claims| claims.iss)
}

fn json_part<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&BASE64URL_NOPAD.decode(part.trim_end_matches('=').as_bytes()).ok()?).ok()
}

/// Why [`IssuerKeys::signed_claims`] failed, in words for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("it is not a signed JWT")]
    Malformed,
    #[error("it is encrypted; turn token encryption off at the provider")]
    Encrypted,
    #[error("its algorithm {0:.16} is not supported; give the provider a signing key for RS256, PS256, ES256 or EdDSA")]
    Algorithm(String),
    #[error("the provider does not publish its signing key")]
    UnknownKey,
    #[error("its signature is wrong, or its RSA key has fewer than 2048 bits")]
    Wrong,
}

/// Some issuers write numbers in padded or standard base64, or with the sign byte of Java's integers.
fn read_key(mut key: Value) -> Option<Jwk> {
    for name in ["n", "e", "x", "y"] {
        let Some(Value::String(text)) = key.get_mut(name) else { continue };
        let url_safe = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
        let bytes = BASE64URL_NOPAD.decode(url_safe.as_bytes()).ok()?;
        let is_integer = matches!(name, "n" | "e");
        let bytes: Vec<u8> = bytes.into_iter().skip_while(|byte| is_integer && *byte == 0).collect();
        *text = BASE64URL_NOPAD.encode(&bytes);
    }
    serde_json::from_value(key).ok()
}

/// An issuer's public keys.
#[derive(Debug, Clone, Default)]
pub struct IssuerKeys(Vec<Jwk>);

impl IssuerKeys {
    /// Parses a JWK set, ignoring symmetric, malformed and unknown keys.
    pub fn read(json: &[u8]) -> Result<Self, serde_json::Error> {
        #[derive(Deserialize)]
        struct JwkSet {
            keys: Vec<Value>,
        }
        let JwkSet { keys } = serde_json::from_slice(json)?;
        let public = |key: &Jwk| {
            DecodingKey::from_jwk(key).is_ok_and(|key| {
                matches!(key.family(), AlgorithmFamily::Rsa | AlgorithmFamily::Ec | AlgorithmFamily::Ed)
            })
        };
        Ok(Self(keys.into_iter().filter_map(read_key).filter(public).take(KEYS_MAX).collect()))
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Verifies only the signature, with every key that could have made it. That is for tokens which come from the issuer itself: the
    /// caller limits their size and checks their claims.
    pub fn signed_claims(&self, token: &str) -> Result<Map<String, Value>, SignatureError> {
        #[derive(Deserialize)]
        struct Header {
            alg: String,
            kid: Option<String>,
            enc: Option<String>,
        }
        let (message, signature) = token.rsplit_once('.').ok_or(SignatureError::Malformed)?;
        let (header, claims) = message.split_once('.').ok_or(SignatureError::Malformed)?;
        let Header { alg, kid, enc } = json_part(header).ok_or(SignatureError::Malformed)?;
        if enc.is_some() {
            return Err(SignatureError::Encrypted);
        }
        let algorithm = alg.parse::<Algorithm>().ok().filter(|algorithm| algorithm.family() != AlgorithmFamily::Hmac);
        let algorithm = algorithm.ok_or_else(|| SignatureError::Algorithm(alg.escape_debug().to_string()))?;
        let named =
            self.0.iter().filter(|key| kid.is_none() || key.common.key_id.is_none() || key.common.key_id == kid);
        let keys = named.filter_map(|key| DecodingKey::from_jwk(key).ok());
        let mut keys = keys.filter(|key| key.family() == algorithm.family()).peekable();
        keys.peek().ok_or(SignatureError::UnknownKey)?;
        let signature = signature.trim_end_matches('=');
        if !keys.any(|key| matches!(crypto::verify(signature, message.as_bytes(), &key, algorithm), Ok(true))) {
            return Err(SignatureError::Wrong);
        }
        json_part(claims).ok_or(SignatureError::Malformed)
    }

    /// Verifies signature, issuer, audience, `exp` and `nbf`; a `now_unix` of 0 skips the last two. [`TokenError::UnknownKey`]: the issuer may have newer keys.
    pub fn verify<T: DeserializeOwned>(
        &self,
        token: &str,
        issuer: &str,
        audience: &str,
        now_unix: u64,
    ) -> Result<T, TokenError> {
        if token.len() > TOKEN_LEN_MAX {
            return Err(TokenError::Malformed);
        }
        let kid = decode_header(token).map_err(|_| TokenError::Malformed)?.kid;
        // An issuer with a single key may omit `kid`.
        let named = |key: &&Jwk| kid.is_none() && self.0.len() == 1 || kid.is_some() && key.common.key_id == kid;
        let key = self.0.iter().find(named).ok_or(TokenError::UnknownKey)?;
        let key = DecodingKey::from_jwk(key).map_err(|_| TokenError::UnknownKey)?;
        let mut validation = Validation::new_for_family(key.family());
        validation.set_issuer(&[issuer]);
        validation.set_audience(&[audience]);
        validation.set_required_spec_claims(&["iss", "aud", "exp"]);
        // The library would read the system clock.
        validation.validate_exp = false;
        let claims = decode::<Value>(token, &key, &validation).map_err(|error| {
            let wrong = matches!(error.kind(), ErrorKind::InvalidSignature);
            if wrong { TokenError::Signature } else { TokenError::Malformed }
        })?;
        let expires = claims.claims.get("exp").and_then(Value::as_f64).ok_or(TokenError::Malformed)?;
        #[expect(clippy::cast_precision_loss, reason = "seconds since 1970 are exact")]
        if now_unix as f64 >= expires + LEEWAY_SECONDS as f64 {
            return Err(TokenError::Expired);
        }
        let not_before = claims.claims.get("nbf").map_or(Some(0.0), Value::as_f64).ok_or(TokenError::Malformed)?;
        #[expect(clippy::cast_precision_loss, reason = "seconds since 1970 are exact")]
        if now_unix > 0 && (now_unix.saturating_add(LEEWAY_SECONDS) as f64) < not_before {
            return Err(TokenError::Malformed);
        }
        T::deserialize(claims.claims).map_err(|_| TokenError::Malformed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
    use jsonwebtoken::{Algorithm, EncodingKey, Header, encode};
    use serde_json::json;

    /// A JWK and its signing key.
    fn key(kid: &str) -> (Value, EncodingKey) {
        let pair = Ed25519KeyPair::generate().unwrap();
        let x = BASE64URL_NOPAD.encode(pair.public_key().as_ref());
        let public = json!({ "kty": "OKP", "crv": "Ed25519", "x": x, "kid": kid });
        (public, EncodingKey::from_ed_der(pair.to_pkcs8v1().unwrap().as_ref()))
    }

    fn sign(key: &EncodingKey, kid: Option<&str>, claims: &Value) -> String {
        let header = Header { kid: kid.map(str::to_owned), ..Header::new(Algorithm::EdDSA) };
        encode(&header, claims, key).unwrap()
    }

    #[test]
    fn issuer_audience_and_expiry_are_verified() {
        let (public, secret) = key("a");
        let (other, _) = key("b");
        let keys = IssuerKeys::read(json!({ "keys": [other, public] }).to_string().as_bytes()).unwrap();
        let claims = json!({ "iss": "https://id.example", "aud": ["us", "them"], "exp": 100, "sub": "ann" });
        let token = sign(&secret, Some("a"), &claims);
        let check = |keys: &IssuerKeys, issuer, audience, now| keys.verify::<Value>(&token, issuer, audience, now);
        assert_eq!(check(&keys, "https://id.example", "us", 99), Ok(claims.clone()));
        assert_eq!(check(&keys, "https://id.example", "us", 105), Err(TokenError::Expired));
        assert_eq!(check(&keys, "https://id.example", "others", 1), Err(TokenError::Malformed));
        assert_eq!(check(&keys, "https://other.example", "us", 1), Err(TokenError::Malformed));
        let renewed = IssuerKeys::read(json!({ "keys": [key("c").0] }).to_string().as_bytes()).unwrap();
        assert_eq!(check(&renewed, "https://id.example", "us", 1), Err(TokenError::UnknownKey));
        let forged = IssuerKeys::read(json!({ "keys": [key("a").0] }).to_string().as_bytes()).unwrap();
        assert_eq!(check(&forged, "https://id.example", "us", 1), Err(TokenError::Signature));
        let unnamed = sign(&secret, None, &claims);
        assert_eq!(keys.verify::<Value>(&unnamed, "https://id.example", "us", 1), Err(TokenError::UnknownKey));
    }

    #[test]
    fn a_token_is_refused_before_its_nbf() {
        let (public, secret) = key("a");
        let keys = IssuerKeys::read(json!({ "keys": [public] }).to_string().as_bytes()).unwrap();
        let accepted = |nbf: Value, now| {
            let token = sign(&secret, None, &json!({ "iss": "i", "aud": "us", "nbf": nbf, "exp": 900 }));
            keys.verify::<Value>(&token, "i", "us", now).is_ok()
        };
        assert!(!accepted(json!(500), 499 - LEEWAY_SECONDS));
        assert!(accepted(json!(500), 500 - LEEWAY_SECONDS));
        assert!(!accepted(json!("tomorrow"), 600));
    }

    #[test]
    fn symmetric_keys_are_ignored() {
        let known = json!({ "keys": [{ "kty": "oct", "k": "c2VjcmV0", "kid": "a", "alg": "HS256" }] });
        let keys = IssuerKeys::read(known.to_string().as_bytes()).unwrap();
        let header = Header { kid: Some("a".to_owned()), ..Header::new(Algorithm::HS256) };
        let claims = json!({ "iss": "i", "aud": "us", "exp": 100 });
        let token = encode(&header, &claims, &EncodingKey::from_secret(b"secret")).unwrap();
        assert_eq!(keys.verify::<Value>(&token, "i", "us", 1), Err(TokenError::UnknownKey));
    }
}
