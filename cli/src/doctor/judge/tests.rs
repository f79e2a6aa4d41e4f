mod recordings;

use super::*;
use crate::doctor::{
    facts::{Certificate, Node, Path, Port, Postgres, Redis, Service, Visit},
    hook_lines,
};
use proto::api::{
    ClientConnection, Diagnostics, EdgeStorage, Integrations, MailCheck, Quotas, RecordingStorage, SsoCheck,
};

const STRONG: [&str; 4] = [
    "f3a9c1d5e7b80246f3a9c1d5e7b80246aa",
    "0b1c2d3e4f5a69788796a5b4c3d2e1f00f",
    "9e8d7c6b5a4938271605f4e3d2c1b0a9bc",
    "7f6e5d4c3b2a19080716253443526170de",
];

fn service(kind: &'static str, id: &str) -> Service {
    Service {
        kind,
        id: id.to_owned(),
        version: "1.0.0".to_owned(),
        answers: vec![("/healthz", Ok(200)), ("/readyz", Ok(200)), ("/metrics", Ok(200))],
        url: format!("http://{id}:8082"),
        receive_buffer_bytes: Some(4_194_304),
        has_ffmpeg: Some(true),
        has_srt_passphrase: true,
        ..Service::default()
    }
}

fn direct_visit() -> Visit {
    let origin = "https://media.example".to_owned();
    let seen = ClientConnection { address: [10, 0, 0, 7].into(), untrusted_proxy: false, site_url: origin.clone() };
    Visit { origin, seen, is_own_address: true }
}

fn edge_storage() -> EdgeStorage {
    EdgeStorage { edge: "e1".parse().unwrap(), problem: None, segments_waiting: 0, free_bytes: 0, probed: true }
}

fn storage(edges: Vec<EdgeStorage>) -> RecordingStorage {
    RecordingStorage { edges, disk: None, expiry_paused: None }
}

/// A healthy cluster.
fn well() -> Facts {
    let settings = [
        ("JWT_SECRET", STRONG[0].to_owned()),
        ("REDIS_ADDR", "127.0.0.1:6379".to_owned()),
        ("REDIS_PASSWORD", STRONG[1].to_owned()),
        ("NODES_BOOTSTRAP", format!("srs-0:{}", STRONG[2])),
        ("DATABASE_URL", format!("postgres://u:{}@127.0.0.1/k", STRONG[3])),
        ("EDGE_BASE_URL", "https://media.example".to_owned()),
        ("RTMP_BASE_URL", "rtmp://media.example:1935".to_owned()),
        ("CONTROL_API_CORS_ORIGINS", "https://media.example".to_owned()),
        ("WEBRTC_PUBLIC_ADDR", "203.0.113.7, 203.0.113.8:9000, 2001:db8::1, [2001:db8::2]:9000".to_owned()),
    ];
    let node = Node {
        id: "srs-0".to_owned(),
        state: "up".to_owned(),
        version: "7.0.221".to_owned(),
        silent_ms: Some(900),
        ..Node::default()
    };
    let hook = "http://10.0.0.1:8082/v1/hooks/srs/srs-0/x;";
    let conf: String = ["connect", "close", "publish", "unpublish", "play", "stop", "hls"]
        .map(|name| format!("on_{name} {hook}\n"))
        .concat();
    Facts {
        settings: settings.map(|(name, value)| (name.to_owned(), value)).into(),
        problems: Some(Ok(Vec::new())),
        postgres: Some(Ok(Postgres { migration: Some(MIGRATION), tls: false, local: true })),
        redis: Some(Ok(Redis {
            aof: true,
            policy: "noeviction".to_owned(),
            role: "master".to_owned(),
            local: true,
            ..Redis::default()
        })),
        nodes: Some(Ok(vec![node])),
        services: Some(Ok(vec![
            service("control", "c1"),
            service("control", "c2"),
            service("edge", "e1"),
            service("edge", "e2"),
        ])),
        srs_confs: vec![(
            "srs.conf".to_owned(),
            hook_lines(&format!("heartbeat {{\nurl http://10.0.0.1:8082/x;\n}}\n{conf}")),
        )],
        tls: vec![("https://media.example".to_owned(), Ok(Certificate { not_after: 90 * 86_400 }))],
        paths: vec![Path { what: "the page", url: "https://media.example/".to_owned(), wanted: &[200], got: Ok(200) }],
        ports: vec![Port {
            what: "RTMP".to_owned(),
            at: "media.example:1935/tcp".to_owned(),
            open: true,
            got: Ok(true),
        }],
        clocks: vec![("Postgres".to_owned(), 12)],
        disks: vec![("/".to_owned(), 50 << 30, 100 << 30)],
        congestion: Some(Ok("bbr".to_owned())),
        on_server: true,
        recordings_enabled: true,
        storage: Some(Ok(storage(vec![edge_storage(); 2]))),
        diagnostics: Some(Ok(Diagnostics::default())),
        integrations: Some(Ok(Integrations::default())),
        visit: Some(Ok(direct_visit())),
        ..Facts::default()
    }
}

#[test]
fn a_healthy_cluster_passes() {
    let findings = judge(&well());
    let wrong: Vec<_> = findings.iter().filter(|finding| finding.verdict != Verdict::Ok).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(findings.len() >= 16, "{}", findings.len());
}

type Damage = fn(&mut Facts);

fn node(facts: &mut Facts) -> &mut Node {
    facts.nodes.as_mut().unwrap().as_mut().unwrap().first_mut().unwrap()
}

fn edge(facts: &mut Facts) -> &mut Service {
    facts.services.as_mut().unwrap().as_mut().unwrap().last_mut().unwrap()
}

fn report(facts: &mut Facts) -> &mut Diagnostics {
    facts.diagnostics.as_mut().unwrap().as_mut().unwrap()
}

fn finding_of(facts: &Facts, check: &str) -> Finding {
    judge(facts).into_iter().find(|finding| finding.check == check).unwrap()
}

fn set(facts: &mut Facts, name: &str, value: &str) {
    facts.settings.insert(name.to_owned(), value.to_owned());
}

#[test]
fn each_fault_is_found_by_its_check_with_a_remedy() {
    let cases: [(&str, Verdict, Damage); 37] = [
        ("congestion", Verdict::Warn, |f| f.congestion = Some(Ok("cubic".to_owned()))),
        ("quotas", Verdict::Warn, |f| report(f).registration_open = true),
        ("seals", Verdict::Warn, |f| report(f).seals.stale = 3),
        ("seals", Verdict::Fail, |f| report(f).seals.unreadable = 1),
        ("webhooks", Verdict::Warn, |f| {
            report(f).webhooks.total = 2;
            report(f).webhooks.failing = 1;
        }),
        ("webhooks", Verdict::Warn, |f| {
            report(f).webhooks.total = 2;
            report(f).webhooks.disabled = 1;
        }),
        ("problems", Verdict::Warn, |f| f.problems = Some(Ok(vec![proto::api::ClusterProblem::default()]))),
        ("sources", Verdict::Warn, |f| report(f).sources_failing = 2),
        ("restreams", Verdict::Warn, |f| {
            report(f).restreams.total = 2;
            report(f).restreams.failing = 1;
        }),
        ("migrations", Verdict::Warn, |f| f.postgres.as_mut().unwrap().as_mut().unwrap().migration = Some(i32::MAX)),
        ("secrets", Verdict::Fail, |f| set(f, "JWT_SECRET", "change-me-change-me-change-me-change-me")),
        ("secrets", Verdict::Fail, |f| set(f, "REDIS_PASSWORD", "short")),
        ("secrets", Verdict::Fail, |f| set(f, "EDGE_SECRET", STRONG[0])),
        ("secrets", Verdict::Fail, |f| set(f, "NODES_BOOTSTRAP", "srs-0:aaaaaaaaaaaaaaaaaaaaaaaa")),
        ("secrets", Verdict::Fail, |f| drop(f.settings.remove("JWT_SECRET"))),
        ("postgres", Verdict::Fail, |f| f.postgres = Some(Err("refused".to_owned()))),
        ("postgres", Verdict::Fail, |f| f.postgres.as_mut().unwrap().as_mut().unwrap().local = false),
        ("migrations", Verdict::Fail, |f| f.postgres.as_mut().unwrap().as_mut().unwrap().migration = Some(1)),
        ("redis-persist", Verdict::Warn, |f| f.redis.as_mut().unwrap().as_mut().unwrap().aof = false),
        ("redis-evict", Verdict::Fail, |f| {
            let redis = f.redis.as_mut().unwrap().as_mut().unwrap();
            redis.policy = "allkeys-lru".to_owned();
            redis.maxmemory = 1 << 20;
        }),
        ("redis", Verdict::Fail, |f| f.redis.as_mut().unwrap().as_mut().unwrap().role = "slave".to_owned()),
        ("tls", Verdict::Fail, |f| f.tls[0].1 = Err("certificate expired".to_owned())),
        ("tls", Verdict::Warn, |f| f.tls[0].1 = Ok(Certificate { not_after: 5 * 86_400 })),
        ("urls", Verdict::Fail, |f| set(f, "EDGE_BASE_URL", "http://media.example")),
        ("urls", Verdict::Fail, |f| set(f, "RTMP_BASE_URL", "rtmp://127.0.0.1:1935")),
        ("urls", Verdict::Fail, |f| set(f, "HLS_BASE_URL", "http://media.example")),
        ("cors", Verdict::Fail, |f| set(f, "CONTROL_API_CORS_ORIGINS", "https://other.example")),
        ("cors", Verdict::Fail, |f| set(f, "CONTROL_API_CORS_ORIGINS", "*")),
        ("paths", Verdict::Fail, |f| f.paths[0].got = Ok(502)),
        ("hooks", Verdict::Fail, |f| f.srs_confs[0].1.heartbeat = Some("http://control-api:8081/x".to_owned())),
        ("candidate", Verdict::Fail, |f| set(f, "WEBRTC_PUBLIC_ADDR", "127.0.0.1")),
        ("candidate", Verdict::Fail, |f| set(f, "WEBRTC_PUBLIC_ADDR", "[::1]:9000")),
        ("ports", Verdict::Fail, |f| f.ports[0].got = Ok(false)),
        ("nodes", Verdict::Fail, |f| node(f).silent_ms = Some(60_000)),
        ("services", Verdict::Fail, |f| f.services.as_mut().unwrap().as_mut().unwrap()[2].answers[1].1 = Ok(503)),
        ("clock", Verdict::Fail, |f| f.clocks.push(("Redis".to_owned(), -30_000))),
        ("disk", Verdict::Fail, |f| f.disks[0].1 = 100 << 20),
    ];
    for (check, verdict, damage) in cases {
        let mut facts = well();
        damage(&mut facts);
        let findings = judge(&facts);
        let found = findings.iter().find(|finding| finding.check == check && finding.verdict == verdict);
        let found = found.unwrap_or_else(|| panic!("{check} was not found: {findings:#?}"));
        assert!(!found.remedy.is_empty() && !STRONG.iter().any(|secret| found.reason.contains(secret)), "{found:?}");
    }
}

#[test]
fn a_bad_certificate_is_one_failure_with_its_own_remedy() {
    use tokio_rustls::rustls::{CertificateError, Error};
    for (error, remedy) in [
        (CertificateError::Expired, "renew"),
        (CertificateError::UnknownIssuer, "intermediate"),
        (CertificateError::NotValidForName, "for this name"),
    ] {
        let mut facts = well();
        let error = Error::from(error).to_string();
        for path in &mut facts.paths {
            path.got = Err(error.clone());
        }
        facts.tls[0].1 = Err(error);
        let failures: Vec<_> = judge(&facts).into_iter().filter(|finding| finding.verdict == Verdict::Fail).collect();
        assert!(matches!(&failures[..], [only] if only.remedy.contains(remedy)), "{failures:?}");
    }
}

#[test]
fn edge_and_node_findings_name_their_cause() {
    let cases: [(&str, Verdict, &str, Damage); 16] = [
        ("transcoding", Verdict::Ok, "off on all edges", |f| edge(f).transcoding = None),
        ("transcoding", Verdict::Ok, "0.6 of 2.0 cores", |f| edge(f).transcoding = Some((600, 2_000))),
        ("transcoding", Verdict::Warn, "1.9 of 2.0 cores", |f| edge(f).transcoding = Some((1_900, 2_000))),
        ("hls", Verdict::Fail, "http://e1:8082 is unreachable from e2", |f| {
            edge(f).unreachable_edges.push("e1".into())
        }),
        ("hls", Verdict::Ok, "Low-Latency", |f| edge(f).unreachable_edges.push("stopped".into())),
        ("buffers", Verdict::Warn, "on e2:", |f| edge(f).receive_buffer_bytes = Some(212_992)),
        ("ffmpeg", Verdict::Warn, "no ffmpeg on e2:", |f| edge(f).has_ffmpeg = Some(false)),
        ("encoder", Verdict::Ok, "test frame on every edge that transcodes: h264_nvenc", |f| {
            edge(f).encoder_test = Some(proto::api::EncoderTest { encoder: "h264_nvenc".into(), error: None });
        }),
        ("encoder", Verdict::Fail, "h264_nvenc does not work on e2: Cannot load libcuda.so.1", |f| {
            let error = Some("Cannot load libcuda.so.1".into());
            edge(f).encoder_test = Some(proto::api::EncoderTest { encoder: "h264_nvenc".into(), error });
        }),
        ("encoder", Verdict::Skipped, "no result from e2", |f| edge(f).transcoding = Some((0, 1_000))),
        ("ffmpeg", Verdict::Skipped, "metrics", |f| edge(f).has_ffmpeg = None),
        ("srt", Verdict::Ok, "all edges", |_| ()),
        ("srt", Verdict::Ok, "no edge", |f| {
            f.services.iter_mut().flatten().flatten().for_each(|service| service.has_srt_passphrase = false);
        }),
        ("srt", Verdict::Warn, "refused at e2", |f| edge(f).has_srt_passphrase = false),
        ("srs-version", Verdict::Warn, "built-in media node", |f| node(f).version = "built-in".into()),
        ("srs-version", Verdict::Warn, "srs-0 runs 5.0.213: SRS 5 has reached its end of life", |f| {
            node(f).version = "5.0.213".into();
            node(f).warnings = vec!["SRS 5 has reached its end of life".into()];
        }),
    ];
    for (check, verdict, reason, damage) in cases {
        let mut facts = well();
        damage(&mut facts);
        let found = finding_of(&facts, check);
        assert!(found.verdict == verdict && found.reason.contains(reason), "{found:?}");
    }
}

#[test]
fn a_check_that_could_not_run_never_passes() {
    let findings = judge(&Facts::default());
    assert!(findings.iter().all(|finding| finding.verdict == Verdict::Skipped), "{findings:#?}");
}

#[test]
fn cors_passes_for_a_local_cluster_that_serves_other_machines() {
    let mut facts = well();
    set(&mut facts, "EDGE_BASE_URL", "http://192.168.1.5:8880");
    set(&mut facts, "CONTROL_API_CORS_ORIGINS", "http://localhost:5173,http://127.0.0.1:5173");
    assert_eq!(finding_of(&facts, "cors").verdict, Verdict::Ok);
}

#[test]
fn login_alone_checks_reported_settings_and_skips_the_rest() {
    let mut facts =
        Facts { diagnostics: Some(Ok(Diagnostics::default())), services: well().services, ..Facts::default() };
    facts.services.iter_mut().flatten().flatten().for_each(|service| service.answers.clear());
    report(&mut facts).settings = [("EDGE_BASE_URL".to_owned(), "https://media.example".to_owned())].into();
    assert_eq!(["urls", "cors"].map(|check| finding_of(&facts, check).verdict), [Verdict::Ok; 2]);
    let unknown = ["candidate", "services", "disk", "secrets"];
    assert_eq!(unknown.map(|check| finding_of(&facts, check).verdict), [Verdict::Skipped; 4]);
}

#[test]
fn rejected_heartbeat_fails_with_its_reason() {
    for state in ["up", "joining", "down"] {
        let mut facts = well();
        node(&mut facts).state = state.to_owned();
        node(&mut facts).failed = vec![("heartbeat".to_owned(), "invalid body".to_owned())];
        let expected = "srs-0: heartbeats are rejected: invalid body";
        assert!(
            judge(&facts).iter().any(|found| found.verdict == Verdict::Fail && found.reason == expected),
            "{state}"
        );
    }
}

#[test]
fn a_joining_node_is_asked_for_its_ports_only_after_a_failed_check() {
    let mut facts = well();
    node(&mut facts).state = "joining".to_owned();
    let names_ports =
        |facts: &Facts| judge(facts).iter().any(|found| format!("{found:?}").contains("non-default ports"));
    assert!(!names_ports(&facts));
    node(&mut facts).failed = vec![("api".to_owned(), "connection refused".to_owned())];
    assert!(names_ports(&facts));
}

#[test]
fn open_registration_names_the_missing_quotas() {
    let mut facts = well();
    report(&mut facts).registration_open = true;
    let one = Some(1);
    report(&mut facts).quotas =
        Quotas { stored_bytes: one, live_streams: one, ingest_kbps: one, transcoded_streams: one, ..Quotas::default() };
    assert_eq!(finding_of(&facts, "quotas").remedy, "set QUOTA_RESTREAMS, or REGISTRATION=closed");
    report(&mut facts).quotas.restreams = Some(0);
    assert_eq!(finding_of(&facts, "quotas").verdict, Verdict::Ok);
}

#[test]
fn the_newest_migration_is_the_one_in_the_tree() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../control/migrations");
    let number = |entry: std::io::Result<std::fs::DirEntry>| {
        entry.unwrap().file_name().to_string_lossy().split('_').next().unwrap().parse::<i32>().unwrap()
    };
    assert_eq!(std::fs::read_dir(folder).unwrap().map(number).max(), Some(MIGRATION));
}

#[test]
fn faults_of_sso_mail_and_proxy_name_their_setting() {
    fn integrations(facts: &mut Facts) -> &mut Integrations {
        facts.integrations.as_mut().unwrap().as_mut().unwrap()
    }
    fn sso(facts: &mut Facts) -> &mut SsoCheck {
        integrations(facts).sso.get_or_insert_default()
    }
    fn mail(facts: &mut Facts) -> &mut MailCheck {
        integrations(facts).mail.get_or_insert_default()
    }
    fn visit(facts: &mut Facts) -> &mut Visit {
        facts.visit.as_mut().unwrap().as_mut().unwrap()
    }
    let cases: [(&str, Verdict, &str, Damage); 9] = [
        ("sso", Verdict::Fail, "OIDC_", |f| sso(f).error = Some("refused".to_owned())),
        ("sso", Verdict::Warn, "OIDC_TRUST_EMAIL", |f| sso(f).unverified_accounts = 1),
        ("sso", Verdict::Warn, "groups", |f| sso(f).overage_accounts = 1),
        ("mail", Verdict::Fail, "SMTP_URL", |f| mail(f).error = Some("refused".to_owned())),
        ("mail", Verdict::Warn, "invitations", |f| mail(f).last_error = Some("550".to_owned())),
        ("proxy", Verdict::Fail, "SITE_URL", |f| visit(f).origin.push_str(":8443")),
        ("proxy", Verdict::Warn, "TRUSTED_PROXIES", |f| visit(f).seen.untrusted_proxy = true),
        ("proxy", Verdict::Warn, "TRUSTED_PROXIES", |f| visit(f).is_own_address = false),
        ("proxy", Verdict::Warn, "10.0.0.9", |f| integrations(f).shared_address = Some([10, 0, 0, 9].into())),
    ];
    for (check, verdict, remedy, damage) in cases {
        let mut facts = well();
        damage(&mut facts);
        let finding = finding_of(&facts, check);
        assert!(finding.verdict == verdict && finding.remedy.contains(remedy), "{finding:?}");
    }
}
