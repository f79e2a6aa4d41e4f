//! HLS packaging, its events between edges, stored segments, file names and viewer values.

use super::any;
use data_encoding::BASE64URL_NOPAD;
use media::{
    codec::{av1, h265, vp9},
    format::{
        cmaf,
        flv::{Demuxer, Tag},
    },
    hls::{Choice, Container, Event, Layout, Name, PlaylistOptions, Segmenter, Variant, Window},
};
use proto::{
    StreamId,
    secret::{ClusterSecret, Keyring, Purpose, mac},
    stream::Latency,
    viewer::Viewer,
};
use std::sync::LazyLock;

static STREAM: LazyLock<StreamId> = LazyLock::new(|| StreamId::parse("cam").expect("a name"));
static KEYS: LazyLock<Keyring> =
    LazyLock::new(|| Keyring { current: ClusterSecret::from_setting("fuzz"), previous: None });

/// Reads the input as FLV tags. A tag of type 0 flushes, and one of type 1 starts a successor. A window accepts all that comes out.
pub(crate) fn segmenter(mut data: &[u8]) {
    /// The work per frame grows until the segmenter's limits are reached.
    const TAGS_MAX: usize = 256;
    let mut demuxer = Demuxer::default();
    let mut window = Window::default();
    let mut events = Vec::new();
    let mut segmenter = Segmenter::new(0, &window);
    let mut now = 0;
    let tags = std::iter::from_fn(|| Tag::take(&mut data)).take(TAGS_MAX);
    for (run, tag) in (1..).zip(tags.chain([Tag { tag_type: 0, timestamp: 0, body: &[][..] }])) {
        now += tag.body.len() as u64 % 128 * 10;
        match demuxer.push(Tag::new(tag.tag_type, tag.timestamp, tag.body.to_vec())) {
            Some(frame) => segmenter.push(now, 1, &frame, &mut events),
            None if tag.tag_type == 0 => segmenter.flush(&mut events),
            None if tag.tag_type == 1 => segmenter = Segmenter::new(run, &window),
            None => {}
        }
        events.drain(..).for_each(|event| window.apply(event).expect("a valid event"));
    }
    for segment in window.segments() {
        cmaf::frames(&segment.init, &segment.data).expect("a valid segment");
        assert_eq!(cmaf::to_mpegts(&segment.init, &segment.data).is_ok(), segment.init.fits_mpegts());
    }
    serve(&window);
}

/// Reads the input as events from another edge. An event that is written reads back the same.
pub(crate) fn events(data: &[u8]) {
    let mut input = data.into();
    let mut window = Window::default();
    while let Ok(Some(event)) = Event::decode(&mut input) {
        assert_eq!(Event::decode(&mut event.encode().into()).ok().flatten().as_ref(), Some(&event));
        any(window.apply(event));
    }
    serve(&window);
}

fn serve(window: &Window) {
    for (container, latency) in
        [Container::Fmp4, Container::Ts].into_iter().flat_map(|one| Latency::ALL.map(|latency| (one, latency)))
    {
        for layout in [false, true].map(|whole_gops| Layout { container, latency, whole_gops }) {
            let options = PlaylistOptions {
                prefix: "",
                suffix: "",
                layout,
                skip: true,
                gaps: Default::default(),
                uri: &|_| String::new(),
            };
            any((
                window.media_playlist(Variant::ORIGINAL, &options),
                window.multivariant_playlist(options.uri, layout, Choice::default()),
            ));
            any(window.reload(layout, u64::MAX, Some(u32::MAX)));
        }
    }
    any((window.keyframe(), window.snapshot(), Segmenter::new(0, window)));
}

/// Reads the input as an initialization section followed by fragments, and as the codec headers in them.
pub(crate) fn fragments(data: &[u8]) {
    const INIT_LEN_MAX: usize = 4_096;
    any((av1::config(data), av1::is_keyframe(data), vp9::config(data), h265::codec_string(data)));
    let Ok(init) = cmaf::Init::parse(data.iter().copied().take(INIT_LEN_MAX).collect()) else { return };
    assert!(cmaf::samples(&init, data).into_iter().flatten().all(|sample| data.get(sample.range).is_some()));
    any(cmaf::Selection::Muxed(1).fmp4(&init, &data.to_vec().into()));
    if let Ok(stream) = cmaf::to_mpegts(&init, &data.to_vec().into()) {
        assert!(stream.chunks(188).all(|packet| packet.len() == 188 && packet.starts_with(&[0x47])));
    }
}

/// A name has one spelling, except that a part's may lack its last character.
pub(crate) fn segment(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else { return };
    if let Some(name) = Name::parse(text) {
        let is_truncated_part = text.starts_with(['p', 'q', 'r']) && text.rsplit('.').next() == Some("m4");
        let missing = if is_truncated_part { "s" } else { "" };
        assert_eq!(name.to_string(), format!("{text}{missing}"));
    }
}

/// Viewer values, both raw and with a valid MAC.
pub(crate) fn viewer(data: &[u8]) {
    if let Ok(text) = std::str::from_utf8(data) {
        any(Viewer::open(text, &KEYS, &STREAM));
    }
    let mut body = data.to_vec();
    if let Some(generation) = body.get_mut(1) {
        *generation = KEYS.current.generation();
    }
    let tag = mac(&KEYS.current.key(Purpose::Viewer), &[&body, STREAM.as_str().as_bytes()]);
    body.extend_from_slice(tag.get(..16).unwrap_or_default());
    if let Ok(viewer) = Viewer::open(&BASE64URL_NOPAD.encode(&body), &KEYS, &STREAM) {
        let again = viewer.seal(&KEYS.current, &STREAM);
        assert_eq!(Viewer::open(&again, &KEYS, &STREAM).expect("our own value opens"), viewer);
    }
}
