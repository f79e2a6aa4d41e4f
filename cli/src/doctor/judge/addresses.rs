//! Checks that public addresses are consistent and correctly routed, hook URLs use IP addresses, media ports are
//! reachable, and private ports are closed.

use super::{Finding, NO_SETTINGS, Verdict, fail, finding, ok, skipped, warn};
use crate::doctor::facts::{Facts, split_candidate};
use std::net::IpAddr;
use url::{Host, Url};

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let mut found = vec![urls(facts), cors(facts)];
    found.extend(paths(facts));
    found.extend(hooks(facts));
    found.push(candidate(facts));
    found.extend(ports(facts));
    found
}

fn host(facts: &Facts, name: &str) -> Option<Result<(Url, String), Finding>> {
    let value = facts.setting(name)?;
    let wrong = || fail("urls", format!("{name} is not a valid URL"), "see the example in deploy/.env.example");
    let parsed = Url::parse(value).ok().and_then(|url| Some((url.clone(), url.host_str()?.to_owned())));
    Some(parsed.ok_or_else(wrong))
}

/// Whether `host` is `localhost` or a loopback address.
fn is_here(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn urls(facts: &Facts) -> Finding {
    let Some(edge) = host(facts, "EDGE_BASE_URL") else {
        if !facts.knows_control_settings() {
            return skipped("urls", NO_SETTINGS);
        }
        return warn(
            "urls",
            "EDGE_BASE_URL is not set for control-api: public URLs are derived from each request's Host header",
            "set it to the public origin, e.g. https://keystone.example.com",
        );
    };
    let (edge, edge_host) = match edge {
        Ok(parsed) => parsed,
        Err(finding) => return finding,
    };
    if edge.scheme() != "https" && !is_here(&edge_host) {
        let remedy = "set KEYSTONE_DOMAIN; browsers allow camera access only over HTTPS";
        return fail("urls", format!("EDGE_BASE_URL is {}, not https", edge.scheme()), remedy);
    }
    for (name, schemes) in
        [("HLS_BASE_URL", ["http", "https"]), ("RTMP_BASE_URL", ["rtmp", "rtmps"]), ("SRT_BASE_URL", ["srt", "srt"])]
    {
        match host(facts, name) {
            None => {}
            Some(Err(finding)) => return finding,
            Some(Ok((url, _))) if !schemes.contains(&url.scheme()) => {
                return fail(
                    "urls",
                    format!("{name} has the wrong scheme: {}", url.scheme()),
                    format!("use {}://", schemes[0]),
                );
            }
            Some(Ok((_, other))) if is_here(&other) != is_here(&edge_host) => {
                let reason =
                    format!("{name} is at {other}, EDGE_BASE_URL at {edge_host}: one of them is a loopback address");
                return fail("urls", reason, "use hosts that clients can reach");
            }
            Some(Ok((url, _))) if edge.scheme() == "https" && url.scheme() == "http" => {
                return fail(
                    "urls",
                    format!("{name} uses HTTP, which browsers block as mixed content"),
                    "use https://",
                );
            }
            Some(Ok(_)) => {}
        }
    }
    ok("urls", format!("public URLs are consistent ({edge_host})"))
}

fn cors(facts: &Facts) -> Finding {
    let Some(origins) = facts.setting("CONTROL_API_CORS_ORIGINS") else {
        if !facts.knows_control_settings() {
            return skipped("cors", NO_SETTINGS);
        }
        return ok("cors", "same-origin requests only");
    };
    let listed: Vec<&str> = origins.split(',').map(str::trim).collect();
    if let Some(open) = listed.iter().find(|origin| **origin == "*") {
        return fail(
            "cors",
            format!("{open} allows any website to call the API"),
            "list your origins in CONTROL_API_CORS_ORIGINS",
        );
    }
    let edge = facts.setting("EDGE_BASE_URL").and_then(|value| Url::parse(value).ok());
    let Some(edge) = edge else { return ok("cors", format!("allowed origins: {}", listed.join(", "))) };
    let own = edge.origin().ascii_serialization();
    let remote: Vec<Url> = listed
        .iter()
        .filter_map(|origin| Url::parse(origin).ok())
        .filter(|url| !url.host_str().is_some_and(is_here))
        .collect();
    if let Some(plain) = remote.iter().find(|url| url.scheme() == "http") {
        return fail(
            "cors",
            format!("{} is not https", plain.origin().ascii_serialization()),
            "list https origins only",
        );
    }
    // A list of development servers on loopback does not concern the web UI, which calls the API from its own origin.
    if !remote.is_empty() && !listed.contains(&own.as_str()) && !edge.host_str().is_some_and(is_here) {
        return fail(
            "cors",
            format!("CONTROL_API_CORS_ORIGINS does not include {own}, the origin of EDGE_BASE_URL"),
            "add it, or correct EDGE_BASE_URL",
        );
    }
    ok("cors", format!("allowed origins: {}", listed.join(", ")))
}

fn paths(facts: &Facts) -> Vec<Finding> {
    if facts.paths.is_empty() {
        return vec![skipped("paths", "public URL unknown: set EDGE_BASE_URL, or run `keystone login URL`")];
    }
    let is_tls_error =
        |error: &String| error.contains("certificate") && facts.tls.iter().any(|(_, result)| result.is_err());
    if facts.paths.iter().all(|path| path.got.as_ref().is_err_and(is_tls_error)) {
        return vec![skipped("paths", "needs a valid certificate")];
    }
    let wrong: Vec<Finding> = facts
        .paths
        .iter()
        .filter_map(|path| match &path.got {
            Ok(status) if path.wanted.contains(status) => None,
            Ok(status) => Some(fail(
                "paths",
                format!("{} returned {status} ({})", path.url, path.what),
                "check that the component is installed and running, and compare the proxy's routes with the shipped Caddyfile",
            )),
            Err(why) => Some(fail(
                "paths",
                format!("{}: {why} ({})", path.url, path.what),
                "check the host name, and that the reverse proxy is running",
            )),
        })
        .collect();
    if wrong.is_empty() { vec![ok("paths", format!("{} paths checked", facts.paths.len()))] } else { wrong }
}

fn hooks(facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    for (file, lines) in &facts.srs_confs {
        if let Some(why) = lines.fault() {
            found.push(fail(
                "hooks",
                format!("{file}: {why}"),
                "use one IP address for all hooks and the heartbeat: DNS lookups block SRS",
            ));
        }
    }
    // Heartbeats use the same route as hooks, so a recent one shows that the node can deliver both.
    match &facts.nodes {
        Some(Ok(nodes)) => {
            for node in nodes.iter().filter(|node| node.state != "down" && node.heartbeat_rejection().is_none()) {
                if node.silent_ms.is_none_or(|ms| ms > super::parts::HEARTBEAT_FAIL_MS) {
                    found.push(fail(
                        "hooks",
                        format!("{}: no recent heartbeat, so its hooks probably fail too", node.id),
                        "check the address, node id and secret in its hook URLs, and the SRS log",
                    ));
                }
            }
            if found.is_empty() {
                let recent = |ms| ms <= super::parts::HEARTBEAT_FAIL_MS;
                let sending = nodes.iter().filter(|node| node.silent_ms.is_some_and(recent)).count();
                let reason = format!("heartbeats accepted from {sending} of {} nodes", nodes.len());
                found.push(match (sending, facts.srs_confs.len()) {
                    (0, _) => skipped("hooks", reason),
                    (_, 0) => ok("hooks", format!("{reason}; SRS configurations not checked")),
                    (_, files) => ok("hooks", format!("{reason}; SRS configurations checked: {files}")),
                });
            }
        }
        Some(Err(_)) | None if found.is_empty() => found.push(skipped("hooks", "needs the node list")),
        Some(Err(_)) | None => {}
    }
    found
}

fn candidate(facts: &Facts) -> Finding {
    let edge_here = facts.setting("EDGE_BASE_URL").and_then(|value| Url::parse(value).ok()).and_then(|url| {
        url.host().map(|host| match host {
            Host::Domain(name) => is_here(name),
            Host::Ipv4(ip) => ip.is_loopback(),
            Host::Ipv6(ip) => ip.is_loopback(),
        })
    });
    let Some(listed) = facts.setting("WEBRTC_PUBLIC_ADDR") else {
        return match edge_here {
            _ if !facts.on_server => skipped("candidate", NO_SETTINGS),
            None => skipped("candidate", "neither WEBRTC_PUBLIC_ADDR nor EDGE_BASE_URL is set"),
            Some(false) => fail(
                "candidate",
                "WEBRTC_PUBLIC_ADDR is not set: ICE candidates use the edge's listen address, which remote clients cannot reach",
                "set it to the edges' public address, e.g. 203.0.113.7",
            ),
            Some(true) => ok("candidate", "ICE candidates use the edge's listen address"),
        };
    };
    for one in listed.split(',').map(str::trim) {
        let (host, _) = split_candidate(one);
        let ip: Option<IpAddr> = host.parse().ok();
        match ip {
            None => {
                return fail(
                    "candidate",
                    format!("{one} is not an IP address"),
                    "set WEBRTC_PUBLIC_ADDR to IP or IP:PORT",
                );
            }
            Some(ip) if ip.is_unspecified() => {
                return fail(
                    "candidate",
                    format!("{one} is a wildcard address"),
                    "set WEBRTC_PUBLIC_ADDR to the public address",
                );
            }
            Some(ip) if ip.is_loopback() && edge_here == Some(false) => {
                return fail(
                    "candidate",
                    format!("{one} is a loopback address"),
                    "set WEBRTC_PUBLIC_ADDR to the public address",
                );
            }
            Some(IpAddr::V4(ip)) if ip.is_private() && edge_here == Some(false) => {
                return warn(
                    "candidate",
                    format!("{one} is a private address"),
                    "use the public address unless all clients are on that network",
                );
            }
            Some(_) => {}
        }
    }
    ok("candidate", format!("ICE candidates: {listed}"))
}

fn ports(facts: &Facts) -> Vec<Finding> {
    if facts.ports.is_empty() {
        return vec![skipped("ports", "no public media address to check")];
    }
    let mut found = Vec::new();
    for port in &facts.ports {
        match (&port.got, port.open) {
            (Ok(true), true) | (Ok(false), false) => {}
            (Ok(false), true) => found.push(fail(
                "ports",
                format!("{} at {}: connection refused", port.what, port.at),
                "open it, or correct its public address",
            )),
            (Ok(true), false) => found.push(fail(
                "ports",
                format!("{} at {} is reachable at the public address", port.what, port.at),
                "block it in the firewall: expose only Caddy and the edges' media ports",
            )),
            (Err(why), open) => {
                let verdict = if open { Verdict::Warn } else { Verdict::Ok };
                if open {
                    found.push(finding(
                        "ports",
                        verdict,
                        format!("{} at {}: {why}", port.what, port.at),
                        "check the firewall",
                    ));
                }
            }
        }
    }
    if found.is_empty() {
        let results: Vec<_> = facts
            .ports
            .iter()
            .map(|port| match (port.open, port.at.ends_with("/udp")) {
                (false, _) => format!("{} not exposed", port.what),
                // A firewall that drops datagrams looks the same as an open port.
                (true, true) => format!("{} not refused (UDP)", port.what),
                (true, false) => format!("{} open", port.what),
            })
            .collect();
        found.push(ok("ports", format!("{} checked: {}", results.len(), results.join(", "))));
    }
    found
}
