use super::*;
use futures_util::future::join_all;
use proto::api::SourceStep;

/// No frame is missing, and there is one session.
async fn assert_plays(clip: &Arc<Clip>, quirks: &[Quirk], frames: usize) -> Camera {
    let camera = camera(clip, quirks).await;
    let pulled = pull(&camera.url(), camera.fingerprint(), frames).await;
    assert_eq!((pulled.message(), camera.sessions()), (String::new(), 1), "{quirks:?}");
    let video = pulled.track(TrackId::VIDEO);
    let audio = pulled.track(TrackId::AUDIO).len();
    assert!(video.iter().enumerate().all(|(number, frame)| frame.keyframe == (number % 10 == 0)), "{quirks:?}");
    assert!(!pulled.items.contains(&Demuxed::Loss) && audio > frames, "{quirks:?}: {audio} audio frames");
    camera
}

#[tokio::test]
async fn each_quirk_and_seeded_combinations_play_in_one_session() {
    let clip = Clip::encode(H264, Some(AAC)).await.unwrap();
    let all = [Quirk::SESSION, Quirk::DESCRIPTION, Quirk::PACKETS].concat();
    let cases = Quirk::SESSION.iter().map(|quirk| vec![*quirk]).chain((0..30).map(|seed| Quirk::choose(seed, &all)));
    let cases =
        cases.chain([vec![Quirk::Tls, Quirk::Digest], vec![Quirk::UdpOnly, Quirk::Reordering], vec![Quirk::SilentTcp]]);
    join_all(cases.map(async |quirks| assert_plays(&clip, &quirks, 31).await)).await;
}

#[tokio::test]
async fn a_session_outlasts_its_timeout_and_is_torn_down() {
    let clip = Clip::encode(H264, Some(AAC)).await.unwrap();
    let quirks =
        [Quirk::SilentKeepAlive, Quirk::ExpiringNonce, Quirk::NoGetParameter, Quirk::NoOptions, Quirk::UdpOnly];
    let cameras =
        join_all(quirks.map(async |quirk| assert_plays(&clip, &[Quirk::ShortTimeout, quirk], 70).await)).await;
    let ended = async {
        while cameras.iter().any(|camera| camera.requests().iter().all(|request| request.method != "TEARDOWN")) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, ended).await.unwrap();
}

#[tokio::test]
async fn video_plays_without_its_audio_by_multicast_and_inside_mpeg_ts() {
    let (clip, muxed) = tokio::try_join!(Clip::encode(H264, Some(AAC)), Clip::transport_stream(4)).unwrap();
    let without_audio =
        [Quirk::RefusesAudio, Quirk::ClosesAtAudio, Quirk::MulticastOnly(group(77))].map(async |quirk| {
            let pulled = pull(&camera(&clip, &[quirk]).await.url(), None, 11).await;
            assert_eq!((pulled.message(), pulled.irregular(TrackId::VIDEO, 100)), (String::new(), vec![]), "{quirk:?}");
            assert!(pulled.items.contains(&Demuxed::OtherTrack), "{quirk:?}");
        });
    tokio::join!(join_all(without_audio), assert_plays(&muxed, &[], 21), assert_plays(&muxed, &[Quirk::UdpOnly], 21));
}

#[tokio::test]
async fn a_redirect_passes_the_guard_and_keeps_the_login_at_its_host() {
    let clip = Clip::encode(H264, None).await.unwrap();
    for (host, expected) in [(1, ""), (2, "another host"), (3, "SOURCE_NETWORKS")] {
        let target = Camera::start(([127, 0, 0, host], 0).into(), clip.clone(), &[Quirk::Basic]).await.unwrap();
        let first = camera(&clip, &[Quirk::Basic, Quirk::Redirect(target.address())]).await;
        let message = pull(&first.url(), None, 1).await.message();
        let requests = target.requests();
        assert!(message.contains(expected) && message.is_empty() == (host == 1), "{message}");
        assert_eq!(
            (requests.iter().any(|it| !it.header("Authorization").is_empty()), requests.is_empty()),
            (host == 1, host == 3)
        );
    }
    let forbidden = camera(&clip, &[Quirk::MulticastOnly(group(78))]).await;
    assert!(pull(&forbidden.url(), None, 1).await.message().contains("SOURCE_NETWORKS"));
}

#[tokio::test]
async fn a_certificate_needs_its_fingerprint_and_its_key() {
    let clip = Clip::encode(H264, None).await.unwrap();
    let (genuine, copy) = tokio::join!(camera(&clip, &[Quirk::Tls]), camera(&clip, &[Quirk::Tls, Quirk::WrongKey]));
    assert_eq!(pull(&genuine.url(), genuine.fingerprint(), 1).await.message(), "");
    for fingerprint in [None, copy.fingerprint()] {
        let error = pull(&genuine.url(), fingerprint, 1).await.error.unwrap();
        assert_eq!((error.step(), error.fingerprint()), (SourceStep::Certificate, genuine.fingerprint()));
    }
    assert!(pull(&copy.url(), copy.fingerprint(), 1).await.error.is_some() && copy.requests().is_empty());
}

#[tokio::test]
async fn errors_name_the_step_and_no_secret() {
    let (clip, old, files) =
        tokio::try_join!(Clip::encode(H264, None), Clip::encode("-c:v h263 -s 128x96", None), Files::encode()).unwrap();
    let (locked, old, udp) =
        tokio::join!(camera(&clip, &[Quirk::Digest]), camera(&old, &[]), camera(&clip, &[Quirk::Tls, Quirk::UdpOnly]));
    let web = Origin::start(files, "", &[]).await.unwrap();
    let at = locked.address();
    assert_eq!(
        pull(&format!("rtsp://{USER}:wrong@{at}/"), None, 1).await.message(),
        "The camera rejected the password."
    );
    assert_eq!(locked.requests().len(), 2, "a wrong password is sent once");
    for (url, step, expected) in [
        (format!("rtsp://{at}/"), SourceStep::Login, "needs a user and password"),
        (format!("rtsp://{USER}:{PASSWORD}@{at}/missing"), SourceStep::Stream, "no stream at this path"),
        (format!("rtsp://{}/", web.address()), SourceStep::Connect, "A web server answers"),
        (old.url(), SourceStep::Media, "sends H.263"),
        (udp.url(), SourceStep::Stream, "no supported transport (status 461) when it was asked to prepare its stream"),
    ] {
        let error = pull(&url, udp.fingerprint(), 1).await.error.unwrap();
        assert!(error.step() == step && error.to_string().contains(expected), "{url}: {error}");
        assert!(![PASSWORD, "missing", "channel"].iter().any(|secret| error.to_string().contains(secret)), "{error}");
    }
}
