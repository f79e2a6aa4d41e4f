//! Compares the requests of light pages with those of the real watch page. Pure.

use reqwest::Url;
use std::collections::{BTreeMap, BTreeSet};

/// The number of requests of each [`kind`].
pub(super) type Requests = BTreeMap<String, u32>;

/// The one kind of all requests that a pushed response replaces. Which of them a page needs depends on when it joins.
const ORDINARY_HLS: &str = "GET /live/ parts, segments and blocking reloads";
/// Chromium starts at a keyframe, which can be four segments back, and one second of fallback takes ten requests.
const ORDINARY_HLS_SLACK: u32 = 14;

/// Whether the proxy serves this path from the web UI's files.
pub(super) fn is_file(path: &str) -> bool {
    !["/api/", "/rtc/", "/live/", "/hls/", "/watch/"].iter().any(|prefix| path.starts_with(prefix))
}

/// The method, the route, and the names of the query parameters. It contains no ID or credential.
pub(super) fn kind(method: &str, url: &Url) -> String {
    let segments: Vec<_> = url.path().split('/').collect();
    let name = |(index, segment): (usize, &&str)| {
        let before = &segments[..index];
        let is_id =
            matches!(before, ["", "live" | "hls", ..] | [.., "watch" | "streams" | "recordings" | "whep" | "sessions"]);
        match segment.rsplit_once('.') {
            _ if !is_id => (*segment).to_owned(),
            Some((_, extension @ ("m3u8" | "push" | "m4s" | "mp4" | "ts" | "jpg"))) => format!("*.{extension}"),
            _ => "*".to_owned(),
        }
    };
    let path: Vec<_> = segments.iter().enumerate().map(name).collect();
    let parameters: BTreeSet<_> = url.query_pairs().map(|(name, _)| format!(" {name}")).collect();
    let is_media = path == ["", "live", "*.m4s"];
    let is_reload = path == ["", "live", "*.m3u8"] && parameters.contains(" _HLS_msn");
    if method == "GET" && (is_media || is_reload) {
        return ORDINARY_HLS.to_owned();
    }
    format!("{method} {}{}", path.join("/"), parameters.into_iter().collect::<String>())
}

/// The kinds of request that only one side makes, or that the real page makes more or less often than all light ones.
/// Timers have jitter, so a count may differ by a quarter, plus one.
pub(super) fn differences(real: &Requests, light: &[Requests]) -> Vec<String> {
    let kinds: BTreeSet<_> = light.iter().chain([real]).flat_map(Requests::keys).collect();
    let difference = |kind: &String| {
        let slack = if kind == ORDINARY_HLS { ORDINARY_HLS_SLACK } else { 1 };
        let exceeds = |a: u32, b: u32| if b == 0 { a > 0 } else { a > b + b / 4 + slack };
        let count = |requests: &Requests| requests.get(kind).copied().unwrap_or(0);
        let least = light.iter().map(count).min().unwrap_or(0);
        let most = light.iter().map(count).max().unwrap_or(0);
        let real = count(real);
        (exceeds(real, most) || exceeds(least, real))
            .then(|| format!("`{kind}`: Chromium {real} times, light pages {least} to {most}"))
    };
    kinds.into_iter().filter_map(difference).collect()
}

/// Whether each side makes every kind of request that the other always makes. Unlike their numbers, that does not depend on timers.
pub(super) fn have_same_kinds(real: &Requests, light: &[Requests]) -> bool {
    let once = |requests: &Requests| -> Requests {
        requests.iter().map(|(kind, count)| (kind.clone(), u32::from(*count > 0))).collect()
    };
    let light: Vec<_> = light.iter().map(once).collect();
    differences(&once(real), &light).is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_no_id_or_credential() {
        let of = |path: &str| kind("GET", &format!("https://example.com{path}").parse().unwrap());
        assert_eq!(
            of("/api/v1/streams/abc/recordings?token=x&limit=2"),
            "GET /api/v1/streams/*/recordings limit token"
        );
        assert_eq!(of("/live/abc/def/7.1.m4s"), "GET /live/*/*/*.m4s");
        assert_eq!(of("/rtc/v1/sessions/id.signature"), "GET /rtc/v1/sessions/*");
        assert_eq!(of("/live/abc.fmp4.push?v=x&_HLS_msn=1"), "GET /live/*.push _HLS_msn v");
        assert_eq!(of("/live/abc.fmp4.m3u8?v=x"), "GET /live/*.m3u8 v");
        assert_eq!(of("/live/abc.fmp4.m3u8?v=x&_HLS_msn=1"), ORDINARY_HLS);
        assert_eq!(of("/live/abc.p0-1.m4s?v=x"), ORDINARY_HLS);
    }

    #[test]
    fn a_page_may_start_further_back_but_must_not_keep_requesting_parts() {
        let requests = |count| Requests::from([(ORDINARY_HLS.to_owned(), count)]);
        assert!(differences(&requests(18), &[requests(4)]).is_empty());
        assert_eq!(differences(&requests(100), &[requests(4)]).len(), 1);
        assert_eq!(differences(&requests(4), &[requests(100)]).len(), 1);
        assert_eq!(differences(&requests(1), &[requests(0)]).len(), 1);
    }

    #[test]
    fn a_new_request_a_removed_one_and_another_interval_are_differences() {
        let requests =
            |open, poll, new| [("open", open), ("poll", poll), ("new", new)].map(|(k, n)| (k.into(), n)).into();
        let light = [requests(1, 18, 0), requests(1, 20, 0)];
        assert!(differences(&requests(1, 22, 0), &light).is_empty());
        assert!(have_same_kinds(&requests(1, 30, 0), &light));
        assert!(!have_same_kinds(&requests(1, 20, 1), &light));
        assert!(!have_same_kinds(&requests(0, 20, 0), &light));
        for real in [requests(1, 20, 1), requests(0, 20, 0), requests(3, 20, 0), requests(1, 30, 0), requests(1, 10, 0)]
        {
            assert_eq!(differences(&real, &light).len(), 1, "{real:?}");
        }
    }
}
