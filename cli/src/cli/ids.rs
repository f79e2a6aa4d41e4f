//! Parsers for ID arguments. IDs become path segments of API requests, so anything else is rejected before a request is sent.

use url::Url;

/// Path segments that precede the stream ID in page, playback and ingest URLs.
const STREAM_PREFIXES: [&str; 7] = ["watch", "embed", "streams", "live", "hls", "whip", "whep"];

pub(super) fn id(text: &str) -> Result<String, &'static str> {
    let text = text.trim();
    let valid = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    valid.then(|| text.to_owned()).ok_or("expected an ID of letters, digits, - and _")
}

/// A stream ID, or a URL that contains one.
pub(super) fn stream(text: &str) -> Result<String, &'static str> {
    match id(text).ok().or_else(|| stream_in_url(text)) {
        Some(id) if id.starts_with("sk_") => Err("this is a stream key; use the stream's ID or watch URL"),
        Some(id) => Ok(id),
        None => Err("expected a stream ID or a URL such as https://media.example/watch/ID; \
                     to select a cluster, use `keystone login URL`"),
    }
}

fn stream_in_url(text: &str) -> Option<String> {
    let url = Url::parse(text).ok()?;
    let segments: Vec<_> = url.path_segments()?.filter(|segment| !segment.is_empty()).collect();
    let [_, file] = segments.array_windows().rfind(|[prefix, _]| STREAM_PREFIXES.contains(prefix))?;
    id(file.split('.').next()?).ok()
}

#[cfg(test)]
mod tests {
    use crate::cli::Cli;
    use clap::Parser as _;

    #[test]
    fn takes_the_stream_id_from_urls() {
        for text in [
            " cam1\n",
            "https://media.example/watch/cam1?k=code#t",
            "https://media.example/live/watch/cam1/0123abcd",
            "https://media.example/streams/cam1/live/",
            "http://127.0.0.1:8880/live/cam1.m3u8",
            "rtmp://media.example/live/cam1?token=sk_1",
        ] {
            assert_eq!(super::stream(text).as_deref(), Ok("cam1"), "{text}");
        }
    }

    #[test]
    fn rejects_arguments_that_are_not_ids() {
        for (command, hint) in [
            ("recordings list https://media.example", "keystone login URL"),
            ("health rtmp://media.example/live/sk_1", "stream key"),
            ("route a/b", "expected a stream ID"),
            ("recordings delete cam1 ..", "expected an ID"),
            ("kick ../streams/cam1", "expected an ID"),
            ("nodes remove n1?force=true", "expected an ID"),
            ("webhooks test https://example.com/events", "expected an ID"),
        ] {
            let error = Cli::try_parse_from(["keystone"].into_iter().chain(command.split(' '))).unwrap_err();
            assert!(error.to_string().contains(hint), "{command}: {error}");
        }
    }
}
