use super::*;
use camera::OriginQuirk::*;
use futures_util::future::join_all;

/// Six seconds have 60 video frames, and at least this many of audio.
const AUDIO_FRAMES: usize = 92;

/// `what` is a file's name, or the lines of a multivariant playlist.
async fn pull_from(files: &Arc<Files>, what: &str, quirks: &[OriginQuirk]) -> Pulled {
    let origin = Origin::start(files.clone(), what, quirks).await.unwrap();
    let scheme = if quirks.contains(&Tls) { "https" } else { "http" };
    let path = if what.starts_with('#') { "index.m3u8" } else { what };
    pull(&format!("{scheme}://{USER}:{PASSWORD}@{}/{path}", origin.address()), origin.fingerprint(), ALL).await
}

fn with_audio(renditions: &[&str]) -> String {
    let line = |(name, language)| {
        format!("#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",LANGUAGE=\"{language}\",URI=\"{name}.m3u8\"\n")
    };
    renditions.iter().zip(["en", "de"]).map(line).collect::<String>()
        + "#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO=\"a\"\nvideo.m3u8"
}

#[tokio::test]
async fn hls_loses_no_frame_to_a_quirk_or_a_failed_request() {
    let files = Files::encode().await.unwrap();
    let separate = with_audio(&["audio"]);
    let packed = with_audio(&["packed"]);
    let harmless =
        [Tls, Digest, Cookie, Gzip, Redirect(None), LooseSyntax, NoMediaSequence, ReloadFails, SegmentBreaksOff];
    let single = harmless.into_iter().chain([Basic, EmptyReload, SegmentHangs, Discontinuity, Restart]);
    let cases = single.map(|quirk| ("muxed.m3u8", vec![quirk])).chain([
        ("muxed.m3u8?vod", vec![]),
        ("fmp4.m3u8", harmless.to_vec()),
        ("ranges.m3u8", vec![]),
        ("ranges.m3u8", vec![IgnoresRange]),
        ("encrypted.m3u8", harmless.to_vec()),
        ("encrypted.m3u8", vec![ImplicitIv]),
        ("#EXT-X-STREAM-INF:BANDWIDTH=2\ngone.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=1\nmuxed.m3u8", vec![]),
        (&separate, harmless.to_vec()),
        (&packed, vec![]),
    ]);
    join_all(cases.map(async |(what, quirks)| {
        let pulled = pull_from(&files, what, &quirks).await;
        let [video, audio] = [TrackId::VIDEO, TrackId::AUDIO].map(|id| pulled.track(id));
        assert_eq!((pulled.message(), video.len()), (String::new(), 60), "{what} {quirks:?}");
        assert!(
            audio.len() >= AUDIO_FRAMES && (audio[0].pts - video[0].pts).millis().abs() <= 64,
            "{what} {quirks:?}: {}",
            audio.len()
        );
        assert!(!pulled.items.contains(&Demuxed::Loss), "{what} {quirks:?}");
    }))
    .await;
}

#[tokio::test]
async fn a_bad_segment_costs_only_itself_and_bad_audio_no_video() {
    let files = Files::encode().await.unwrap();
    let no_audio = with_audio(&["gone"]);
    let cases = [
        ("muxed.m3u8", SegmentMissing, vec![1_100]),
        ("muxed.m3u8", SegmentIsText, vec![1_100]),
        ("fmp4.m3u8", SegmentIsText, vec![1_100]),
        (&no_audio, Basic, vec![]),
    ];
    join_all(cases.map(async |(what, quirk, gaps)| {
        let pulled = pull_from(&files, what, &[quirk]).await;
        assert_eq!(
            (pulled.message(), pulled.track(TrackId::VIDEO).len()),
            (String::new(), 60 - 10 * gaps.len()),
            "{what} {quirk:?}"
        );
        assert_eq!(pulled.irregular(TrackId::VIDEO, 100), gaps, "{what} {quirk:?}");
    }))
    .await;
}

#[tokio::test]
async fn separate_audio_keeps_its_language_and_its_sync_across_discontinuities() {
    let files = Files::encode().await.unwrap();
    join_all([Discontinuity, Restart].map(async |quirk| {
        let pulled = pull_from(&files, &with_audio(&["audio", "muxed"]), &[quirk]).await;
        assert_eq!(
            (pulled.track(TrackId::VIDEO).len(), pulled.irregular(TrackId::VIDEO, 100)),
            (60, vec![]),
            "{quirk:?}"
        );
        for (id, language) in [(TrackId::AUDIO, "en"), (TrackId::audio(1), "de")] {
            assert_eq!(pulled.irregular(id, 64), [0; 0], "{quirk:?}");
            assert_eq!(pulled.track(id)[AUDIO_FRAMES - 1].format().unwrap().language.unwrap().as_str(), language);
        }
    }))
    .await;
}

#[tokio::test]
async fn the_first_bytes_choose_the_demuxer() {
    let files = Files::encode().await.unwrap();
    for (name, expected) in
        [("flv", [60, 95]), ("mpegts", [60, 95]), ("mp4", [60, 95]), ("mpjpeg", [60, 0]), ("adts", [0, 95])]
    {
        let pulled = pull_from(&files, name, &[Digest]).await;
        assert_eq!(
            [TrackId::VIDEO, TrackId::AUDIO].map(|id| pulled.track(id).len()),
            expected,
            "{name}: {}",
            pulled.message()
        );
    }
    assert!(pull_from(&files, "key", &[]).await.message().contains("is not HLS, FLV"));
}

#[tokio::test]
async fn plain_http_gets_the_password_itself_only_after_asking_for_it() {
    let files = Files::encode().await.unwrap();
    for (quirks, schemes) in [
        (&[][..], &[""][..]),
        (&[Digest], &["", "Digest"]),
        (&[Basic], &["", "Basic"]),
        (&[BasicWithoutChallenge], &["", "Basic"]),
    ] {
        let origin = Origin::start(files.clone(), "", quirks).await.unwrap();
        let pulled = pull(&format!("http://{USER}:{PASSWORD}@{}/flv", origin.address()), None, ALL).await;
        assert_eq!(pulled.track(TrackId::VIDEO).len(), 60, "{quirks:?}: {}", pulled.message());
        let requests = [origin.refused(), origin.requests()].concat();
        let sent = requests.iter().map(|request| request.header("Authorization").split(' ').next().unwrap());
        assert_eq!(Vec::from_iter(sent), schemes, "{quirks:?}");
    }
    let origin = Origin::start(files, "", &[BasicWithoutChallenge]).await.unwrap();
    let pulled = pull(&format!("http://{USER}:wrong@{}/flv", origin.address()), None, ALL).await;
    assert_eq!(origin.refused().len(), 2, "a wrong password is sent once: {}", pulled.message());
}

#[tokio::test]
async fn keys_and_redirects_pass_the_guard_and_get_no_login() {
    let files = Files::encode().await.unwrap();
    let other = Origin::start(files.clone(), "", &[]).await.unwrap();
    assert_eq!(
        pull_from(&files, "flv", &[Basic, Redirect(Some(other.address()))]).await.track(TrackId::VIDEO).len(),
        60
    );
    assert_eq!(other.requests()[0].header("Authorization"), "");

    let forbidden = std::net::TcpListener::bind("127.0.0.3:0").unwrap();
    let at = forbidden.local_addr().unwrap();
    let playlist = format!("#EXT-X-KEY:METHOD=AES-128,URI=\"http://{at}/key\"\n#EXTINF:1,\nencrypted0.ts");
    for (what, quirk) in [(&*playlist, Basic), ("flv", Redirect(Some(at)))] {
        assert!(pull_from(&files, what, &[quirk]).await.message().contains("SOURCE_NETWORKS"), "{what}");
    }
    forbidden.set_nonblocking(true).unwrap();
    assert!(forbidden.accept().is_err());
}
