//! Verifies third-party JWTs against their issuer's published keys (RFC 7517).

use crate::token::{LEEWAY_SECONDS, TokenError};
use data_encoding::BASE64URL_NOPAD;
use jsonwebtoken::{
    AlgorithmFamily, DecodingKey, Validation, decode, decode_header,
    errors::ErrorKind,
    jwk::{Jwk, JwkSet},
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

/// Maximum token length in bytes. Corporate identity providers include long group lists.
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
    let claims = BASE64URL_NOPAD.decode(claims.as_bytes()).ok()?;
    serde_json::from_slice::<Claims>(&claims).ok().map(|claims| claims.iss)
}

/// An issuer's public keys.
#[derive(Debug, Clone, Default)]
pub struct IssuerKeys(Vec<Jwk>);

impl IssuerKeys {
    /// Parses a JWK set, ignoring symmetric keys and unknown key types.
    pub fn read(json: &[u8]) -> Result<Self, serde_json::Error> {
        let JwkSet { keys } = serde_json::from_slice(json)?;
        let public = |key: &Jwk| {
            DecodingKey::from_jwk(key).is_ok_and(|key| {
                matches!(key.family(), AlgorithmFamily::Rsa | AlgorithmFamily::Ec | AlgorithmFamily::Ed)
            })
        };
        Ok(Self(keys.into_iter().filter(public).take(KEYS_MAX).collect()))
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
        let ((public, secret), (other, _)) = (key("a"), key("b"));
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
