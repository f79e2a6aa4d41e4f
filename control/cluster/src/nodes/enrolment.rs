//! A media node's configuration by the operator: its row in `nodes`.

use crate::Invalid;
use proto::{
    NodeId,
    api::{EnrolNode, UpdateNode},
    node::{NodeAddresses, NodeLimits, parse_endpoint},
    secret::{same, sha256_hex},
};
use std::net::IpAddr;
use time::{Duration, OffsetDateTime};

/// How long a rotated secret stays valid by default.
pub const SECRET_OVERLAP: Duration = Duration::hours(24);
/// The maximum overlap: 7 days.
pub const SECRET_OVERLAP_SECONDS_MAX: u32 = 604_800;
/// Maximum nodes per cluster. The ring was measured up to this size (placement/).
pub const NODES_MAX: i64 = 1_000;
pub const PUBLIC_MAX: usize = 8;
pub const ZONE_CHARS_MAX: usize = 64;
pub const WEIGHT_MAX: u8 = 100;
/// Length of a generated secret. With an alphabet of 36, that is 165 bits.
pub const SECRET_LEN: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Enrolment {
    /// Its id, SRS's `server_id`.
    pub id: NodeId,
    /// Its addresses; `None` for a node from `NODES_BOOTSTRAP`, whose heartbeats report them.
    pub at: Option<NodeAddresses>,
    /// Addresses clients may reach it at directly.
    pub public: Vec<String>,
    pub weight: u8,
    pub zone: Option<String>,
    pub region: Option<String>,
    pub limits: NodeLimits,
    /// The secrets that authenticate its hooks and heartbeats.
    pub secrets: NodeSecrets,
    pub cordoned_at: Option<OffsetDateTime>,
    /// When its remaining sessions are kicked.
    pub drain_deadline: Option<OffsetDateTime>,
    pub created_at: OffsetDateTime,
}

impl Enrolment {
    /// A node with only an id and a secret (`NODES_BOOTSTRAP`).
    pub fn bare(id: NodeId, secret: &str, now: OffsetDateTime) -> Self {
        Self {
            id,
            at: None,
            public: Vec::new(),
            weight: 1,
            zone: None,
            region: None,
            limits: NodeLimits::default(),
            secrets: NodeSecrets { current: sha256_hex(secret.as_bytes()), previous: None },
            cordoned_at: None,
            drain_deadline: None,
            created_at: now,
        }
    }

    pub fn asked(asked: &EnrolNode, secret: &str, now: OffsetDateTime) -> Result<Self, Invalid> {
        let zone = asked.zone.clone().filter(|zone| !zone.is_empty());
        let made = Self {
            at: asked.at.clone(),
            public: asked.public.clone(),
            weight: asked.weight,
            zone,
            region: asked.region.clone().filter(|region| !region.is_empty()),
            limits: asked.limits,
            ..Self::bare(asked.id.clone(), secret, now)
        };
        made.check().map(|()| made)
    }

    pub fn changed(mut self, asked: &UpdateNode) -> Result<Self, Invalid> {
        if let Some(at) = &asked.at {
            self.at = Some(at.clone());
        }
        if let Some(public) = &asked.public {
            self.public.clone_from(public);
        }
        if let Some(zone) = &asked.zone {
            self.zone = Some(zone.clone()).filter(|zone| !zone.is_empty());
        }
        if let Some(region) = &asked.region {
            self.region = Some(region.clone()).filter(|region| !region.is_empty());
        }
        self.weight = asked.weight.unwrap_or(self.weight);
        self.limits = asked.limits.unwrap_or(self.limits);
        self.check().map(|()| self)
    }

    fn check(&self) -> Result<(), Invalid> {
        let broken = |field, rule| Err(Invalid { field, rule });
        if !(1..=WEIGHT_MAX).contains(&self.weight) {
            return broken("weight", "must be 1 to 100");
        }
        let plain = |zone: &String| zone.chars().count() <= ZONE_CHARS_MAX && !zone.chars().any(char::is_control);
        if !self.region.as_ref().is_none_or(plain) {
            return broken("region", "must have at most 64 characters and no control characters");
        }
        if !self.zone.as_ref().is_none_or(plain) {
            return broken("zone", "must have at most 64 characters and no control characters");
        }
        if self.public.len() > PUBLIC_MAX || !self.public.iter().all(|text| is_public(text)) {
            return broken("public", "must be at most 8 of `ip`, `ip:port` or `name:port`");
        }
        limits(&self.limits)?;
        self.at.as_ref().map_or(Ok(()), addresses)
    }
}

fn is_public(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || parse_endpoint(text).is_some()
}

/// Validates a node's limits. They must fit the signed integers in which PostgreSQL stores them.
fn limits(limits: &NodeLimits) -> Result<(), Invalid> {
    let small = |max: Option<u32>| max.is_none_or(|max| max > 0 && i32::try_from(max).is_ok());
    let rule = "must be 1 to 2147483647, or absent for no limit";
    if !small(limits.streams) {
        return Err(Invalid { field: "limits.streams", rule });
    }
    if !small(limits.clients) {
        return Err(Invalid { field: "limits.clients", rule });
    }
    if limits.bandwidth_kbps.is_some_and(|max| max == 0 || i64::try_from(max).is_err()) {
        return Err(Invalid { field: "limits.bandwidth_kbps", rule: "must be at least 1, or absent for no limit" });
    }
    Ok(())
}

fn addresses(at: &NodeAddresses) -> Result<(), Invalid> {
    let all = [
        ("at.api", Some(&at.api)),
        ("at.http", at.http.as_ref()),
        ("at.rtmp", at.rtmp.as_ref()),
        ("at.srt", at.srt.as_ref()),
        ("at.rtc", at.rtc.as_ref()),
    ];
    let broken = all.into_iter().find(|(_, text)| text.is_some_and(|text| parse_endpoint(text).is_none()));
    match broken {
        Some((field, _)) => {
            Err(Invalid { field, rule: "must be host:port, such as 10.0.0.5:1985 or [2001:db8::1]:1985" })
        }
        None => Ok(()),
    }
}

pub fn overlap(seconds: Option<u32>) -> Result<Duration, Invalid> {
    match seconds {
        None => Ok(SECRET_OVERLAP),
        Some(seconds) if seconds <= SECRET_OVERLAP_SECONDS_MAX => Ok(Duration::seconds(i64::from(seconds))),
        Some(_) => Err(Invalid { field: "overlap_seconds", rule: "must be at most 604800 (7 days)" }),
    }
}

/// The base URL for a node's hooks and heartbeats: the requested one, or else `own`, this process's URL. It must be
/// numeric, because a DNS lookup blocks SRS's only thread and stalls all media.
pub fn hooks_base(asked: Option<&str>, own: &str) -> Result<String, Invalid> {
    const RULE: &str = "must be ip:port with a numeric address: SRS would stop all media while it looks up a name";
    let numeric = |text: &str| parse_endpoint(text).is_some_and(|(host, _)| host.parse::<IpAddr>().is_ok());
    match asked {
        Some(text) if numeric(text) => Ok(format!("http://{text}")),
        None if own.strip_prefix("http://").is_some_and(numeric) => Ok(own.to_owned()),
        Some(_) | None => Err(Invalid { field: "hooks_to", rule: RULE }),
    }
}

/// The lines for a node's `srs.conf`.
pub fn srs_conf(id: &NodeId, secret: &str, base: &str) -> String {
    let hook = format!("{base}/v1/hooks/srs/{id}/{secret}");
    let hooks = ["on_connect", "on_close", "on_publish", "on_unpublish", "on_play", "on_stop"];
    let hooks: String = hooks.iter().map(|name| format!("        {name:<15} {hook};\n")).collect();
    format!(
        "server_id               {id};\nheartbeat {{\n    enabled             on;\n    interval            2;\n    \
         url                 {base}/v1/hooks/heartbeat/{id}/{secret};\n    \
         # Unless enrolled, add its address and any non-default port: {id}@10.0.0.5,rtmp=11935,srt=off\n    \
         device_id           {id};\n    summaries           on;\n}}\nvhost __defaultVhost__ {{\n    http_hooks {{\n        enabled         on;\n{hooks}    }}\n}}\n"
    )
}

/// SHA-256 of a node's secrets, hexadecimal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSecrets {
    pub current: String,
    /// The previous secret and its expiry.
    pub previous: Option<(String, OffsetDateTime)>,
}

impl NodeSecrets {
    /// Verifies a node's secret in constant time.
    pub fn accept(&self, secret: &str, now: OffsetDateTime) -> bool {
        let shown = sha256_hex(secret.as_bytes());
        let is = |hash: &str| same(hash.as_bytes(), shown.as_bytes());
        is(&self.current) || self.previous.as_ref().is_some_and(|(hash, until)| now < *until && is(hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotated_secret_is_accepted_until_it_expires() {
        let now = OffsetDateTime::UNIX_EPOCH;
        let mut node = Enrolment::bare(NodeId::parse("n1").unwrap(), "old-secret", now);
        assert!(node.secrets.accept("old-secret", now) && !node.secrets.accept("", now));
        let old = std::mem::replace(&mut node.secrets.current, sha256_hex(b"new-secret"));
        assert!(!node.secrets.accept("old-secret", now));
        node.secrets.previous = Some((old.clone(), now + SECRET_OVERLAP));
        assert!(node.secrets.accept("old-secret", now) && node.secrets.accept("new-secret", now));
        assert!(!node.secrets.accept("old-secret", now + SECRET_OVERLAP), "its time is over");
        assert!(!node.secrets.accept(&old, now), "the hash is not the secret");
    }

    fn asked(json: &str) -> Result<Enrolment, Invalid> {
        let asked = serde_json::from_str(json).unwrap();
        Enrolment::asked(&asked, "secret", OffsetDateTime::UNIX_EPOCH)
    }

    #[test]
    fn each_enrolment_field_is_validated() {
        let made =
            asked(r#"{"id":"n1","at":{"api":"[2001:db8::1]:1985"},"public":["192.0.2.1","h.example:8000"],"zone":""}"#);
        let made = made.unwrap();
        assert_eq!((made.weight, made.zone.clone(), made.public.len()), (1, None, 2));
        for (field, json) in [
            ("at.api", r#""at":{"api":"10.0.0.5"}"#),
            ("at.srt", r#""at":{"api":"h:1","srt":"udp://h:1"}"#),
            ("weight", r#""weight":0"#),
            ("weight", r#""weight":101"#),
            ("zone", r#""zone":"a\u0007""#),
            ("public", r#""public":["not an address"]"#),
            ("public", r#""public":["::1","::1","::1","::1","::1","::1","::1","::1","::1"]"#),
            ("limits.streams", r#""limits":{"streams":0}"#),
            ("limits.clients", r#""limits":{"clients":2147483648}"#),
            ("limits.bandwidth_kbps", r#""limits":{"bandwidth_kbps":0}"#),
        ] {
            assert_eq!(asked(&format!(r#"{{"id":"n1",{json}}}"#)).unwrap_err().field, field, "{json}");
        }
        let change: UpdateNode = serde_json::from_str(r#"{"weight":9,"zone":"b"}"#).unwrap();
        let changed = made.clone().changed(&change).unwrap();
        assert_eq!((changed.weight, changed.zone.as_deref(), &changed.at), (9, Some("b"), &made.at));
        assert!(made.changed(&UpdateNode { weight: Some(0), ..change }).is_err());
        assert_eq!(overlap(None), Ok(SECRET_OVERLAP));
        assert!(overlap(Some(604_801)).is_err());
    }

    #[test]
    fn hook_addresses_must_be_numeric() {
        let own = "http://10.0.0.4:8081";
        assert_eq!(hooks_base(None, own).as_deref(), Ok(own));
        assert_eq!(hooks_base(Some("192.0.2.9:80"), own).as_deref(), Ok("http://192.0.2.9:80"));
        assert_eq!(hooks_base(Some("[::1]:80"), own).as_deref(), Ok("http://[::1]:80"));
        for asked in ["control:8081", "192.0.2.9", "http://192.0.2.9:80", "192.0.2.9:80/x", ""] {
            assert!(hooks_base(Some(asked), own).is_err(), "{asked}");
        }
        assert!(hooks_base(None, "http://control.svc:8081").is_err());
        let conf = srs_conf(&NodeId::parse("n1").unwrap(), "s3cret", own);
        assert!(conf.contains("url                 http://10.0.0.4:8081/v1/hooks/heartbeat/n1/s3cret;\n"), "{conf}");
        assert!(!conf.contains("ports "), "SRS 5.0.213 rejects heartbeat.ports");
        assert!(conf.contains("on_publish      http://10.0.0.4:8081/v1/hooks/srs/n1/s3cret;\n"), "{conf}");
    }
}
