//! Tokens of another issuer, whose keys the edge has not fetched yet.

use super::helpers::{
    World, media_keys,
    wire::{self, Reply},
};
use proto::stream::Visibility;
use serde_json::json;
use std::time::Duration;

#[actix_web::test]
async fn the_first_token_under_a_new_key_waits_for_the_fetch_and_shares_its_viewer_id() {
    let (signer, public) = media_keys();
    let keys = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": public.x, "kid": public.kid }] });
    let slow = wire::serve(move |_| Reply::Later(Duration::from_secs(1), Box::new(Reply::json(200, &keys)))).await;
    let issuers = json!([{ "issuer": "shop", "jwks_url": format!("http://{slow}/keys"), "audience": "live" }]);
    let world = World::with_segments(1, &[("TOKEN_ISSUERS", &issuers.to_string())]).await;
    world.truth.add_stream("cam", Visibility::Private);
    let claims = json!({ "iss": "shop", "aud": "live", "jti": proto::TokenId::from_bytes([1; 16]), "stream": "cam",
        "action": "play", "iat": 0, "exp": u32::MAX, "viewer_id": "customer-7" });
    let token = signer.sign(&serde_json::from_value(claims).unwrap()).unwrap();
    assert_eq!(world.get(0, &format!("/live/cam.m3u8?token={token}")).await.status(), 200);
    let jti = proto::TokenId::foreign(proto::secret::sha256(token.as_bytes()));
    assert!(world.truth.redis(&["GET", &proto::keys::viewer_id(&jti)]).contains("customer-7"));
}
