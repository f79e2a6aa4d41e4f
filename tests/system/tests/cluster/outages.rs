//! Who gets in while a store or control-api is away, and what the operator sees when a store refuses.
use crate::{
    limits::NO_CPU_LIMIT,
    operator::keystone,
    postgres::freeze,
    reconnect::{encoder, expect_frames, player},
    support::{PATIENCE, Up, eventually, small_source},
};
use proto::{StreamId, api::NewStream, session::Role};
use reqwest::Method;
use serde_json::{Value, json};
use supervisor::{api::Api, config::Media};
use tokio::process::{Child, Command};
use trials::{
    media::{self, MediaError, PublishOptions},
    trial,
};

const CONTROLS: [&str; 2] = ["control-0", "control-1"];
/// The grey level that marks an encoder's frames.
const LEVEL: u8 = 120;

/// A stream, and a key or token for it.
struct Encoder {
    stream: StreamId,
    credential: String,
}

impl Encoder {
    async fn of(owner: &Api) -> Self {
        let NewStream { stream, stream_key, .. } = trial::stream(owner, "Outage").await.unwrap();
        Self { stream: stream.id, credential: stream_key }
    }

    /// Publishes by WHIP, and leaves. Returns the status of the edge's response.
    async fn status(&self, up: &Up) -> u16 {
        let plan = up.cluster.plan();
        let options = PublishOptions {
            url: format!("http://127.0.0.1:{}/rtc/v1/whip/{}", plan.ports.edge_http(0), self.stream),
            token: Some(self.credential.clone()),
            local_ip: Some(plan.options.host),
            source: small_source(),
            ..Default::default()
        };
        match media::publish(options).await {
            Ok(publisher) => publisher.connected(PATIENCE).await.map(|_| 201).unwrap(),
            Err(MediaError::Refused { status, .. }) => status,
            Err(error) => panic!("{error}"),
        }
    }

    /// Publishes by RTMP, and tries again after each refusal. Returns the encoder, and a player that has watched it for over 5 s.
    async fn on_air(&self, up: &Up) -> (Child, [Child; 1]) {
        let url = format!("{}?token={}", up.rtmp(0, &self.stream), self.credential);
        let placement = format!("EXISTS {}", proto::keys::placement(&self.stream));
        let mut process = encoder(&url, LEVEL);
        eventually("the encoder gets in", async || {
            if process.try_wait().unwrap().is_some() {
                let refused = std::mem::replace(&mut process, encoder(&url, LEVEL)).wait_with_output().await.unwrap();
                let reason = String::from_utf8_lossy(&refused.stderr);
                assert!(reason.contains("dependency-unavailable"), "{reason}");
            }
            (redis(up, &placement).await == "1").then_some(())
        })
        .await;
        let mut players = [player(&up.rtmp(1, &self.stream))];
        for _ in 0..6 {
            expect_frames(&mut players, LEVEL).await;
        }
        (process, players)
    }

    async fn rotate_key(&self, up: &Up) {
        let path = format!("/v1/streams/{}:rotate-key", self.stream);
        up.user.value(Method::POST, &path, Some(&json!({}))).await.unwrap();
    }
}

async fn redis(up: &Up, command: &str) -> String {
    let redis = &up.cluster.plan().redis;
    let mut cli = Command::new("redis-cli");
    cli.args(["-p", &redis.port.to_string()]).args(command.split(' ')).env("REDISCLI_AUTH", &redis.password);
    String::from_utf8(cli.output().await.unwrap().stdout).unwrap().trim().to_owned()
}

/// Keys of a rotated stream, of a deleted one, and of a disabled account, and that account's token.
async fn withdrawn(up: &Up) -> [Encoder; 4] {
    let rotated = Encoder::of(&up.user).await;
    rotated.rotate_key(up).await;
    let deleted = Encoder::of(&up.user).await;
    up.user.value(Method::DELETE, &format!("/v1/streams/{}", deleted.stream), None).await.unwrap();
    let account = trial::account(&up.cluster).await.unwrap();
    let disabled = Encoder::of(&account).await;
    let token = account.create_token(&disabled.stream, &proto::api::CreateToken::new(Role::Publish)).await.unwrap();
    let by_token = Encoder { stream: disabled.stream.clone(), credential: token.token };
    let path = format!("/v1/users/{}", account.stream(&disabled.stream).await.unwrap().owner);
    up.admin.value(Method::PATCH, &path, Some(&json!({ "disabled": true }))).await.unwrap();
    [rotated, deleted, disabled, by_token]
}

#[tokio::test]
async fn a_valid_key_gets_in_without_postgres_or_control_api_and_no_other() {
    let mut up = Up::launch(Media::Builtin, &[NO_CPU_LIMIT], |options| options).await;
    let withdrawn = withdrawn(&up).await;
    let revoked_later = Encoder::of(&up.user).await;
    // The edge remembers a refused key for a while, so the last step needs one that it has not seen.
    let unseen = Encoder::of(&up.user).await;
    for away in [&["postgres"][..], &CONTROLS] {
        // Its key was never looked up, so no cache has it, however short the outage is.
        let valid = Encoder::of(&up.user).await;
        for name in away {
            up.cluster.children().stop_one(name).await.unwrap();
        }
        assert_eq!(valid.status(&up).await, 201, "without {away:?}");
        for encoder in &withdrawn {
            assert_eq!(encoder.status(&up).await, 503, "without {away:?}");
        }
        for name in away {
            up.cluster.children().start_again(name).await.unwrap();
        }
        eventually("the API is back", async || up.user.stream(&valid.stream).await.ok()).await;
    }

    let token = up.token(&revoked_later.stream, Role::Publish).await;
    up.cluster.children().stop_one("redis").await.unwrap();
    revoked_later.rotate_key(&up).await;
    unseen.rotate_key(&up).await;
    up.user.revoke_token(&revoked_later.stream, &token.info.id).await.unwrap();
    let by_token = Encoder { stream: revoked_later.stream.clone(), credential: token.token };
    assert_eq!([revoked_later.status(&up).await, by_token.status(&up).await], [401, 401]);

    // Redis returns with the key and the token, and no control-api is left to correct it.
    for name in CONTROLS {
        up.cluster.children().kill(name).await.unwrap();
    }
    up.cluster.children().start_again("redis").await.unwrap();
    let port = up.cluster.plan().ports.edge_http(0);
    let has_redis = async || crate::support::metric(port, "keystone_edge_redis_up").await == 1;
    eventually("the edge has Redis again", async || has_redis().await.then_some(())).await;
    assert_eq!([unseen.status(&up).await, by_token.status(&up).await], [503, 503]);
    drop(up.cluster.stop().await);
}

#[tokio::test]
async fn an_encoder_that_gets_in_during_an_outage_stays_after_it() {
    let mut up = Up::launch(Media::Builtin, &[NO_CPU_LIMIT], |options| options).await;
    let postgres = up.cluster.plan().postgres.clone();
    let scan = proto::keys::lease("placements");
    for (stopped, is_frozen) in [(&[][..], true), (&["postgres"], false), (&CONTROLS, false)] {
        let valid = Encoder::of(&up.user).await;
        let frozen = if is_frozen { freeze(&postgres, up.cluster.children()).await } else { Vec::new() };
        for name in stopped {
            up.cluster.children().stop_one(name).await.unwrap();
        }
        let (mut process, mut players) = valid.on_air(&up).await;
        drop(frozen);
        for name in stopped {
            up.cluster.children().start_again(name).await.unwrap();
        }
        up.live(&valid.stream).await;
        eventually("placements are compared", async || {
            (redis(&up, &format!("EXISTS {scan}")).await == "1").then_some(())
        })
        .await;
        assert!(crate::rtmp::play_frames(&up.rtmp(1, &valid.stream), 50).await.status.success());
        expect_frames(&mut players, LEVEL).await;
        assert!(process.try_wait().unwrap().is_none(), "without {stopped:?}, or frozen: {is_frozen}");
    }
    drop(up.cluster.stop().await);
}

#[tokio::test]
async fn status_and_doctor_fail_when_redis_refuses() {
    let up = Up::launch(Media::Builtin, &[], |options| options).await;
    let doctor = async |check: &str| -> Vec<Value> {
        let report: Value = serde_json::from_str(&keystone(&up, &["doctor", "--json"]).await.1).unwrap();
        report["checks"].as_array().unwrap().iter().filter(|finding| finding["check"] == check).cloned().collect()
    };
    let acl = format!("ACL SETUSER default resetkeys resetchannels {} +acl +config", kit::testing::REDIS_ACL);
    assert_eq!(redis(&up, &acl).await, "OK");
    assert_eq!(doctor("events").await[0]["verdict"], "ok");
    assert_eq!(redis(&up, "ACL LOG").await, "", "the manual's ACL suffices");
    let (code, said, _) = keystone(&up, &["status"]).await;
    assert_eq!(code, 0, "{said}");

    assert_eq!(redis(&up, "ACL SETUSER default resetchannels").await, "OK");
    let events = doctor("events").await.remove(0);
    assert!(events["verdict"] == "FAIL" && events["reason"].as_str().unwrap().contains("NOPERM"), "{events}");

    // A full Redis cannot carry the reports either.
    assert_eq!(redis(&up, "CONFIG SET maxmemory 1").await, "OK");
    eventually("status names all four services", async || {
        let (code, said, _) = keystone(&up, &["status"]).await;
        let named =
            ["the edge", "the control-api"].map(|kind| said.matches(&format!("Redis refused {kind} at")).count());
        (code == 1 && named == [2, 2]).then_some(())
    })
    .await;
    assert!(doctor("problems").await.iter().any(|finding| finding["verdict"] == "FAIL"));
    let log = std::fs::read_to_string(up.cluster.plan().data.log("edge-0")).unwrap();
    assert!(log.contains("Redis refused an operation") && log.contains("SUBSCRIBE ks:events"), "{log}");
    drop(up.cluster.stop().await);
}
