//! Link previews for chats, social networks and other sites: an Open Graph document, and an oEmbed iframe.

use proto::{StreamId, api::Embed};
use std::fmt::Write as _;
use url::Url;

/// The default iframe size, in pixels.
const WIDTH: u32 = 640;
const HEIGHT: u32 = 360;

/// The preview data of a public stream. URLs are absolute.
#[derive(Debug)]
pub struct Preview<'a> {
    pub stream: &'a StreamId,
    pub title: &'a str,
    pub streamer: &'a str,
    /// The site's name.
    pub site: &'a str,
    /// The web UI's origin.
    pub origin: &'a str,
    /// A thumbnail while it is live, and otherwise its cover.
    pub picture: Option<String>,
    /// Base URL of this API.
    pub api: &'a str,
}

impl Preview<'_> {
    /// A document for crawlers, which run no scripts. It links to the watch page in case a person opens it.
    pub fn html(&self) -> String {
        let Self { stream, origin, api, .. } = self;
        let page = format!("{origin}/watch/{stream}");
        let mut oembed = format!("{api}/v1/oembed?url=");
        oembed.extend(url::form_urlencoded::byte_serialize(page.as_bytes()));
        let [title, streamer, site, page, oembed] = [self.title, self.streamer, self.site, &page, &oembed].map(escape);
        // X also reads Open Graph tags, except for the card type.
        let (card, picture) = match &self.picture {
            Some(picture) => {
                ("summary_large_image", format!("<meta property=\"og:image\" content=\"{}\">\n", escape(picture)))
            }
            None => ("summary", String::new()),
        };
        format!(
            "<!doctype html>\n<html>\n<head>\n<meta charset=\"utf-8\">\n<title>{title}</title>\n\
             <link rel=\"canonical\" href=\"{page}\">\n\
             <link rel=\"alternate\" type=\"application/json+oembed\" href=\"{oembed}\" title=\"{title}\">\n\
             <meta property=\"og:site_name\" content=\"{site}\">\n<meta property=\"og:type\" content=\"video.other\">\n\
             <meta property=\"og:url\" content=\"{page}\">\n<meta property=\"og:title\" content=\"{title}\">\n\
             <meta property=\"og:description\" content=\"{streamer}\">\n<meta name=\"twitter:card\" content=\"{card}\">\n\
             {picture}</head>\n<body><a href=\"{page}\">{title}</a></body>\n</html>\n"
        )
    }

    /// The player as an iframe, within the requested size limits.
    pub fn embed(&self, width_max: Option<u32>, height_max: Option<u32>) -> Embed {
        let Self { stream, origin, .. } = self;
        let (width, height) = fit(width_max, height_max);
        let html = format!(
            "<iframe src=\"{}/embed/{stream}\" width=\"{width}\" height=\"{height}\" allow=\"autoplay; fullscreen; picture-in-picture\" \
             style=\"border:0\" title=\"{}\"></iframe>",
            escape(origin),
            escape(self.title)
        );
        Embed {
            kind: "video".to_owned(),
            version: "1.0".to_owned(),
            provider_name: self.site.to_owned(),
            provider_url: (*origin).to_owned(),
            title: self.title.to_owned(),
            author_name: self.streamer.to_owned(),
            html,
            width,
            height,
        }
    }
}

/// The largest 16:9 size within the limits, at most [`WIDTH`] by [`HEIGHT`].
fn fit(width_max: Option<u32>, height_max: Option<u32>) -> (u32, u32) {
    let width = width_max.unwrap_or(WIDTH).min(WIDTH);
    let height = height_max.unwrap_or(HEIGHT).min(HEIGHT);
    if width * HEIGHT > height * WIDTH { (height * WIDTH / HEIGHT, height) } else { (width, width * HEIGHT / WIDTH) }
}

/// The stream of a watch or embed URL, if the URL belongs to `origin`.
pub fn stream_at(url: &str, origin: &str) -> Option<StreamId> {
    let url = Url::parse(url).ok()?;
    let origin = Url::parse(origin).ok()?;
    if url.host() != origin.host() || url.port() != origin.port() {
        return None;
    }
    let mut path = url.path_segments()?;
    if !matches!(path.next()?, "watch" | "embed") {
        return None;
    }
    let stream = path.next()?;
    if path.all(str::is_empty) { StreamId::parse(stream).ok() } else { None }
}

/// Escapes text for HTML content or a quoted attribute.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' | '<' | '>' | '"' | '\'' => write!(out, "&#{};", u32::from(letter)).unwrap_or_default(),
            _ => out.push(letter),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn titles_and_names_are_escaped() {
        let stream = StreamId::parse("cam1").unwrap();
        let hostile = "\"><script>alert('1')</script>&amp;";
        let preview = |title| Preview {
            stream: &stream,
            title,
            streamer: title,
            site: title,
            origin: "https://k.example",
            picture: Some("https://k.example/live/cam1.jpg".to_owned()),
            api: "https://k.example/api",
        };
        let marks = |text: &str| text.matches(['<', '>', '"', '\'']).count();
        assert_eq!(marks(&preview(hostile).html()), marks(&preview("Harmless").html()));
        assert_eq!(marks(&preview(hostile).embed(None, None).html), marks(&preview("Harmless").embed(None, None).html));
        assert!(preview(hostile).html().contains("&#60;script&#62;alert(&#39;1&#39;)&#60;/script&#62;&#38;amp;"));
    }

    #[test]
    fn only_this_sites_urls_can_be_embedded() {
        let origin = "https://k.example";
        for good in
            ["https://k.example/watch/cam1", "http://k.example/watch/cam1/?k=1#x", "https://k.example/embed/cam1"]
        {
            assert_eq!(stream_at(good, origin).unwrap().as_str(), "cam1", "{good}");
        }
        for bad in [
            "https://other.example/watch/cam1",
            "https://k.example/streams/cam1",
            "/watch/cam1",
            "https://k.example/watch/",
            "https://k.example:444/watch/cam1",
            "https://k.example/watch/cam1/x",
            "https://k.example/watch/a%20b",
            "data:watch/cam1",
            "",
        ] {
            assert_eq!(stream_at(bad, origin), None, "{bad}");
        }
    }

    #[test]
    fn an_iframe_fits_the_limits_and_keeps_its_aspect_ratio() {
        assert_eq!(fit(None, None), (640, 360));
        assert_eq!(fit(Some(320), None), (320, 180));
        assert_eq!(fit(Some(4000), Some(90)), (160, 90));
        assert_eq!(fit(Some(0), Some(u32::MAX)), (0, 0));
    }
}
