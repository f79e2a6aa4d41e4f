//! An OpenID provider with switchable habits.

use super::{parameters, with};
use actix_web::{App, HttpRequest, HttpResponse, HttpServer, web};
use aws_lc_rs::{
    hmac,
    rand::SystemRandom,
    rsa::KeySize,
    signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, RsaKeyPair},
};
use data_encoding::{BASE64, BASE64URL_NOPAD};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::{collections::HashMap, sync::LazyLock};

pub(crate) const SECRET: &str = "Qx8~k+Zr/7w=";
const ENCODED_SECRET: &str = "Qx8%7Ek%2BZr%2F7w%3D";
pub(crate) const ALGORITHMS: [&str; 6] = ["EdDSA", "RS256", "RS512", "PS256", "ES256", "ES384"];

static RSA: LazyLock<RsaKeyPair> = LazyLock::new(|| RsaKeyPair::generate(KeySize::Rsa2048).unwrap());

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Habit {
    Algorithm(&'static str),
    ClockAhead(i64),
    DiscoveryMoved,
    /// To another name of this server.
    DiscoveryElsewhere,
    /// All keys have the same `kid`, not none.
    NamedKeys,
    /// Standard base64, a sign byte, and a key that cannot be read.
    SloppyKeys,
    UnpublishedKey,
    UndecodedBasic,
    BasicOnly,
    RegisteredForPost,
    ExpiredSecret,
    SignedUserinfo,
    ForgedUserinfo,
    UserinfoStatus(u16),
}

struct Keys {
    ed: Ed25519KeyPair,
    p256: EcdsaKeyPair,
    p384: EcdsaKeyPair,
}

impl Default for Keys {
    fn default() -> Self {
        Self {
            ed: Ed25519KeyPair::generate().unwrap(),
            p256: EcdsaKeyPair::generate(&signature::ECDSA_P256_SHA256_FIXED_SIGNING).unwrap(),
            p384: EcdsaKeyPair::generate(&signature::ECDSA_P384_SHA384_FIXED_SIGNING).unwrap(),
        }
    }
}

impl Keys {
    fn sign(&self, algorithm: &str, message: &[u8]) -> Vec<u8> {
        let random = SystemRandom::new();
        let padding = match algorithm {
            "EdDSA" => return self.ed.sign(message).as_ref().to_vec(),
            "ES256" => return self.p256.sign(&random, message).unwrap().as_ref().to_vec(),
            "ES384" => return self.p384.sign(&random, message).unwrap().as_ref().to_vec(),
            "HS256" => {
                return hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes()), message).as_ref().to_vec();
            }
            "RS256" => &signature::RSA_PKCS1_SHA256,
            "RS512" => &signature::RSA_PKCS1_SHA512,
            "PS256" => &signature::RSA_PSS_SHA256,
            _ => return Vec::new(),
        };
        let mut signed = vec![0; RSA.public_modulus_len()];
        RSA.sign(padding, &random, message, &mut signed).unwrap();
        signed
    }
}

#[derive(Default)]
struct ProviderState {
    habits: Vec<Habit>,
    keys: Keys,
    /// ID tokens and userinfo by code, which is also the access token.
    id_tokens: HashMap<String, String>,
    userinfo: HashMap<String, String>,
}

impl ProviderState {
    fn has(&self, habit: Habit) -> bool {
        self.habits.contains(&habit)
    }

    fn algorithm(&self) -> &'static str {
        self.habits
            .iter()
            .find_map(|habit| if let Habit::Algorithm(name) = habit { Some(*name) } else { None })
            .unwrap_or("EdDSA")
    }

    fn named(&self, object: Value) -> Value {
        if self.has(Habit::NamedKeys) { with(object, json!({ "kid": "key" })) } else { object }
    }

    fn jwt(&self, claims: &Value, is_forged: bool) -> String {
        let header = self.named(json!({ "alg": self.algorithm() }));
        let message = [&header, claims].map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");
        let keys = if is_forged { &Keys::default() } else { &self.keys };
        format!("{message}.{}", BASE64URL_NOPAD.encode(&keys.sign(self.algorithm(), message.as_bytes())))
    }

    fn key_set(&self) -> Value {
        let is_sloppy = self.has(Habit::SloppyKeys);
        let base64 = if is_sloppy { BASE64 } else { BASE64URL_NOPAD };
        let mut keys =
            vec![json!({ "kty": "OKP", "crv": "Ed25519", "x": base64.encode(self.keys.ed.public_key().as_ref()) })];
        for (curve, key) in [("P-256", &self.keys.p256), ("P-384", &self.keys.p384)] {
            let point = &key.public_key().as_ref()[1..];
            let (x, y) = point.split_at(point.len() / 2);
            keys.push(json!({ "kty": "EC", "crv": curve, "x": base64.encode(x), "y": base64.encode(y) }));
        }
        if self.algorithm().starts_with(['R', 'P']) {
            // In the DER of a 2048-bit key, the modulus follows two headers and its sign byte.
            let modulus = &RSA.public_key().as_ref()[9 - usize::from(is_sloppy)..265];
            keys.push(json!({ "kty": "RSA", "n": base64.encode(modulus), "e": "AQAB" }));
        }
        keys.extend(is_sloppy.then(|| json!({ "kty": "RSA", "alg": 7 })));
        json!({ "keys": keys.into_iter().map(|key| self.named(key)).collect::<Vec<_>>() })
    }

    fn token(&mut self, req: &HttpRequest, form: &HashMap<String, String>) -> HttpResponse {
        let secret = if self.has(Habit::UndecodedBasic) { SECRET } else { ENCODED_SECRET };
        let basic = format!("Basic {}", BASE64.encode(format!("keystone:{secret}").as_bytes()));
        let is_known = match req.headers().get("authorization") {
            Some(given) => *given == *basic && !self.has(Habit::RegisteredForPost),
            None => form["client_secret"] == SECRET && !self.has(Habit::BasicOnly),
        };
        if !is_known || self.has(Habit::ExpiredSecret) {
            return HttpResponse::Forbidden()
                .json(json!({ "error": "unauthorized_client", "error_description": SECRET }));
        }
        match self.id_tokens.remove(&form["code"]) {
            Some(token) => HttpResponse::Ok().json(json!({ "id_token": token, "access_token": form["code"] })),
            None => HttpResponse::BadRequest().json(json!({ "error": "invalid_grant" })),
        }
    }

    fn userinfo(&self, req: &HttpRequest) -> HttpResponse {
        for habit in &self.habits {
            if let Habit::UserinfoStatus(status) = *habit {
                return HttpResponse::new(status.try_into().unwrap());
            }
        }
        let body = self.userinfo[control::http::caller::bearer(req).unwrap()].clone();
        let kind = if body.starts_with('{') { "application/json" } else { "application/jwt; charset=utf-8" };
        HttpResponse::Ok().content_type(kind).body(body)
    }
}

async fn respond(req: HttpRequest, body: String, state: web::Data<Mutex<ProviderState>>) -> HttpResponse {
    const DISCOVERY: &str = "/.well-known/openid-configuration";
    let mut state = state.lock();
    let url = |path: &str| format!("http://{}/{path}", req.app_config().local_addr());
    let moved = |to: String| HttpResponse::MovedPermanently().insert_header(("location", to)).finish();
    let methods = &["client_secret_post", "client_secret_basic"][usize::from(state.has(Habit::BasicOnly))..];
    match req.path() {
        "/keys" if state.algorithm() == "HS256" => HttpResponse::Ok().json(json!({})),
        "/keys" => HttpResponse::Ok().json(state.key_set()),
        "/token" => state.token(&req, &parameters(&body)),
        "/userinfo" => state.userinfo(&req),
        DISCOVERY if state.has(Habit::DiscoveryMoved) => moved(format!("/index.php{DISCOVERY}")),
        DISCOVERY if state.has(Habit::DiscoveryElsewhere) => moved(url("moved").replace("127.0.0.1", "localhost")),
        _ => HttpResponse::Ok().json(json!({ "issuer": url(""), "authorization_endpoint": url("authorize"),
            "token_endpoint": url("token"), "userinfo_endpoint": url("userinfo"), "jwks_uri": url("keys"),
            "token_endpoint_auth_methods_supported": methods })),
    }
}

pub(crate) struct Provider {
    pub(crate) issuer: String,
    state: web::Data<Mutex<ProviderState>>,
}

impl Provider {
    pub(super) fn start() -> Self {
        let state = web::Data::new(Mutex::new(ProviderState::default()));
        let shared = state.clone();
        let server = HttpServer::new(move || App::new().app_data(shared.clone()).default_service(web::to(respond)));
        let server = server.workers(1).disable_signals().bind("127.0.0.1:0").unwrap();
        let issuer = format!("http://{}", server.addrs()[0]);
        actix_web::rt::spawn(server.run());
        Self { issuer, state }
    }

    /// Also replaces the elliptic keys, under their old names.
    pub(crate) fn adopt(&self, habits: &[Habit]) {
        let state = ProviderState { habits: habits.to_vec(), ..ProviderState::default() };
        // Generating an RSA key could outlast a request.
        state.key_set();
        *self.state.lock() = state;
    }

    /// Signs a user in, and returns the code. Their claims override those of the protocol.
    pub(super) fn authorize(&self, nonce: &str, claims: Value, userinfo: Value) -> String {
        let mut state = self.state.lock();
        let ahead: i64 =
            state.habits.iter().map(|habit| if let Habit::ClockAhead(seconds) = habit { *seconds } else { 0 }).sum();
        let now = kit::clock::unix().cast_signed() + ahead;
        let parties = json!({ "iss": format!("{}/", self.issuer), "aud": "keystone", "sub": claims["sub"] });
        let protocol = with(parties.clone(), json!({ "iat": now, "nbf": now, "exp": now + 600, "nonce": nonce }));
        let id_token = state.jwt(&with(protocol, claims), state.has(Habit::UnpublishedKey));
        let userinfo = with(parties, userinfo);
        let is_forged = state.has(Habit::ForgedUserinfo);
        let userinfo = if is_forged || state.has(Habit::SignedUserinfo) {
            state.jwt(&userinfo, is_forged)
        } else {
            userinfo.to_string()
        };
        let code = kit::random::letters(20);
        state.id_tokens.insert(code.clone(), id_token);
        state.userinfo.insert(code.clone(), userinfo);
        code
    }
}
