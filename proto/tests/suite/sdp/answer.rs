//! The edge's answers to clients.

use super::{answer, edited, hosts, lines, options, parts, play, publish, vector};
use proto::wire::sdp::{ANSWER_BYTES_MAX, AnswerError, Format, Host, Over};

fn whip() -> String {
    answer(&publish(&vector("srs/whip.offer.sdp")).expect("a vector that is taken")).text
}

fn whep() -> String {
    answer(&play(&vector("srs/whep.offer.sdp")).expect("a vector that is taken")).text
}

#[test]
fn w9_p3_every_section_has_the_direction_of_the_role() {
    assert_eq!(lines(&whip(), "a=recvonly").len(), 2);
    assert_eq!(lines(&whep(), "a=sendonly").len(), 2);
    for answer in [whip(), whep()] {
        assert!(
            answer.starts_with("v=0\r\n") && answer.ends_with("\r\n") && !answer.replace("\r\n", "").contains('\n')
        );
    }
}

#[test]
fn w11_sections_mids_bundle_and_payload_types_follow_the_offer() {
    let offered = String::from_utf8(vector("srs/whip.offer.sdp")).unwrap();
    let [head, audio, video] = parts(&offered).try_into().unwrap();
    let turned = format!("{head}{video}{audio}");
    for (text, mids) in [(offered, ["0", "1"]), (turned, ["1", "0"])] {
        let offer = publish(text.as_bytes()).unwrap();
        let answer = answer(&offer);
        assert_eq!(lines(&answer.text, "a=mid:"), mids.map(|mid| format!("a=mid:{mid}")));
        assert_eq!(lines(&answer.text, "a=group:"), [format!("a=group:BUNDLE {} {}", mids[0], mids[1])]);
        let mut media = lines(&answer.text, "m=");
        media.sort_unstable();
        assert_eq!(media, ["m=audio 9 UDP/TLS/RTP/SAVPF 96", "m=video 9 UDP/TLS/RTP/SAVPF 101 102"]);
        assert_eq!(lines(&answer.text, "a=rtpmap:").len(), 3);
        assert_eq!(answer.audio.map(|format| format.payload_type), Some(96));
        assert_eq!(answer.video.map(|format| format.payload_type), Some(101));
    }
}

#[test]
fn w12_candidates_are_complete_and_an_ipv4_udp_host_is_first() {
    for section in parts(&whip()).iter().skip(1) {
        let own = [
            "a=candidate:0 1 udp 2130706431 203.0.113.7 8000 typ host",
            "a=candidate:1 1 tcp 1520434943 203.0.113.7 8000 typ host tcptype passive",
        ];
        assert_eq!(lines(section, "a=candidate:"), own);
        assert!(section.ends_with("a=end-of-candidates\r\n"));
    }
    let offer = play(&vector("srs/whep.offer.sdp")).unwrap();
    let host = |text: &str| Host { at: text.parse().unwrap(), over: Over::Udp };
    let both = answer_with(&offer, &["[2001:db8::1]:8000", "203.0.113.7:8000"].map(host)).unwrap();
    assert!(lines(&both, "a=candidate:")[0].contains("203.0.113.7"), "{both}");
    for wrong in [&[][..], &["0.0.0.0:8000"], &["203.0.113.7:0"], &["203.0.113.7:1"; 17]] {
        let hosts: Vec<_> = wrong.iter().copied().map(host).collect();
        assert_eq!(answer_with(&offer, &hosts), Err(AnswerError::Candidates));
    }
}

fn answer_with(offer: &proto::wire::sdp::Offer, hosts: &[Host]) -> Result<String, AnswerError> {
    offer.answer(&options(hosts)).map(|answer| answer.text)
}

#[test]
fn w13_the_answer_says_ice_lite() {
    for answer in [whip(), whep()] {
        assert_eq!(lines(&answer, "a=ice-lite").len(), 1);
        assert_eq!(lines(&answer, "a=ice-options:"), ["a=ice-options:trickle ice2"]);
    }
}

#[test]
fn w37_p12_every_section_says_rtcp_mux_only() {
    for answer in [whip(), whep()] {
        for section in parts(&answer).iter().skip(1) {
            assert_eq!(lines(section, "a=rtcp-mux"), ["a=rtcp-mux", "a=rtcp-mux-only"]);
        }
    }
}

#[test]
fn p13_all_sections_are_one_media_stream() {
    assert_eq!(lines(&whep(), "a=msid:"), ["a=msid:cam1 audio0", "a=msid:cam1 video1"]);
    assert_eq!(lines(&whep(), "a=ssrc:7 ")[1], "a=ssrc:7 msid:cam1 audio0");
    assert_eq!(lines(&whep(), "a=ssrc:8 ")[1], "a=ssrc:8 msid:cam1 video1");
    assert_eq!(lines(&whip(), "a=msid:"), [""; 0], "who receives names no stream");
    let offer = play(&vector("srs/whep.offer.sdp")).unwrap();
    let hosts = hosts();
    let wrong = proto::wire::sdp::AnswerOptions { msid: "two words", ..options(&hosts) };
    assert_eq!(offer.answer(&wrong), Err(AnswerError::Msid));
}

#[test]
fn p19_a_data_channel_is_rejected_in_its_place() {
    let text = String::from_utf8(vector("rules/play-dc.sdp")).unwrap();
    let last = answer(&play(text.as_bytes()).unwrap()).text;
    assert_eq!(lines(&last, "m=").last(), Some(&"m=application 0 UDP/DTLS/SCTP webrtc-datachannel"));
    assert_eq!(lines(&last, "a=group:"), ["a=group:BUNDLE 0 1"]);
    let data = parts(&last).pop().unwrap();
    assert!(data.contains("a=mid:2\r\n") && !data.contains("rtcp-mux"));
    let offered = parts(&text);
    let turned = play([0, 3, 1, 2].map(|at| offered[at].clone()).concat().as_bytes()).unwrap();
    assert_eq!(lines(&answer(&turned).text, "a=mid:"), ["a=mid:2", "a=mid:0", "a=mid:1"]);
}

#[test]
fn w40_the_dtls_role_fits_the_offer() {
    for (name, setup, active) in
        [("pub-active", "passive", false), ("pub-passive", "active", true), ("pub", "passive", false)]
    {
        let answer = answer(&publish(&vector(&format!("rules/{name}.sdp"))).unwrap());
        assert_eq!(lines(&answer.text, "a=setup:"), [&*format!("a=setup:{setup}"); 2], "{name}");
        assert_eq!(answer.active, active, "{name}");
    }
}

#[test]
fn w50_all_layers_of_a_simulcast_are_taken() {
    for offer in ["chromium/pub-simulcast.sdp", "obs/pub-simulcast.sdp"] {
        let answer = answer(&publish(&vector(offer)).unwrap()).text;
        let offered = String::from_utf8(vector(offer)).unwrap();
        let sent = lines(&offered, "a=simulcast:send ")[0].trim_start_matches("a=simulcast:send ");
        // OBS counts the names in this line and gives up when one is missing.
        assert_eq!(lines(&answer, "a=simulcast:"), [format!("a=simulcast:recv {sent}")], "{offer}");
        assert_eq!(lines(&answer, "a=rid:").len(), sent.split(';').count(), "{offer}");
        assert!(answer.contains("urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id"), "{offer}");
    }
    assert!(!whip().contains("simulcast"));
}

#[test]
fn offered_feedback_is_negotiated() {
    let offer = publish(&vector("chromium/pub.sdp")).unwrap();
    let taken = answer(&offer);
    let video = taken.video.clone().unwrap();
    assert!(video.transport_wide.is_some());
    for kind in ["nack", "nack pli", "transport-cc"] {
        assert!(taken.text.contains(&format!("a=rtcp-fb:{} {kind}\r\n", video.payload_type)), "{kind}");
    }
    let plain = answer(&publish(&vector("rules/pub.sdp")).unwrap());
    assert_eq!(plain.video, Some(Format { payload_type: 106, ..Format::default() }));
}

#[test]
fn rtx_is_negotiated_with_a_publisher() {
    let taken = answer(&publish(&vector("chromium/pub.sdp")).unwrap());
    let video = taken.video.unwrap();
    let format = video.payload_type;
    let again = video.retransmission.unwrap();
    assert_eq!(lines(&taken.text, "m=video "), [format!("m=video 9 UDP/TLS/RTP/SAVPF {format} {again}")]);
    assert!(taken.text.contains(&format!("a=rtpmap:{again} rtx/90000\r\na=fmtp:{again} apt={format}\r\n")));
}

#[test]
fn a_viewer_gets_rtx_and_transport_wide_feedback_for_video() {
    let taken = answer(&play(&vector("chromium/play.sdp")).unwrap());
    let audio = taken.audio.unwrap();
    let video = taken.video.unwrap();
    assert!(video.retransmission.is_some() && video.transport_wide.is_some() && audio.transport_wide.is_none());
    let groups = lines(&taken.text, "a=ssrc-group:FID ");
    let sources: Vec<u32> = groups[0].split(' ').skip(1).map(|ssrc| ssrc.parse().unwrap()).collect();
    assert_eq!((groups.len(), sources[1]), (1, proto::wire::sdp::rtx_source(sources[0])));
    assert!(taken.text.contains(&format!("a=ssrc:{} cname:", sources[1])));
}

#[test]
fn a_publisher_sends_vp8_only_if_it_has_no_h264() {
    let offer = publish(&vector("chromium/pub.sdp")).unwrap();
    assert!(!offer.sends_vp8() && !answer(&offer).video.unwrap().vp8);
    let offer = publish(&edited("rules/pub.sdp", &[("H264", "VP8")])).unwrap();
    assert!(offer.sends_vp8() && answer(&offer).video.unwrap().vp8);
}

#[test]
fn constrained_baseline_is_preferred() {
    let more = edited(
        "rules/pub.sdp",
        &[
            ("SAVPF 106", "SAVPF 107 106"),
            (
                "a=rtpmap:106",
                "a=rtpmap:107 H264/90000\r\na=fmtp:107 packetization-mode=1;profile-level-id=640032\r\na=rtpmap:106",
            ),
        ],
    );
    assert_eq!(answer(&publish(&more).unwrap()).video.unwrap().payload_type, 106);
}

#[test]
fn answers_stay_short_enough_for_ffmpeg() {
    let offer = publish(&vector("srs/whip.offer.sdp")).unwrap();
    assert!(whip().len() < 2048);
    let host = |n: u8| Host { at: format!("203.0.113.{n}:8000").parse().unwrap(), over: Over::Udp };
    let many: Vec<_> = (1..=16).map(host).collect();
    assert_eq!(lines(&answer_with(&offer, &many).unwrap(), "a=candidate:").len(), 32);
    // Sixteen sections with sixteen candidates each would pass the limit: those of the first serve the bundle.
    let text = String::from_utf8(vector("rules/play.sdp")).unwrap();
    let padded = text.replace("opus/48000/2", &format!("opus/48000/2\r\na=fmtp:111 x={}", "y".repeat(3_500)));
    assert_ne!(padded, text);
    let answer = answer_with(&play(padded.as_bytes()).unwrap(), &many).unwrap();
    assert!(answer.len() <= ANSWER_BYTES_MAX);
}

#[test]
fn opus_is_negotiated_as_stereo() {
    let fmtp = |offer| lines(&super::answer(&offer).text, "a=fmtp:111").join("|");
    let viewer = play(&vector("chromium/play.sdp")).unwrap();
    assert_eq!(fmtp(viewer), "a=fmtp:111 minptime=10;useinbandfec=1;stereo=1;sprop-stereo=1");
    let default = "a=fmtp:111 minptime=10;useinbandfec=1";
    for (offered, answered) in [
        (default, "a=fmtp:111 minptime=10;useinbandfec=1;stereo=1"),
        ("a=fmtp:111 stereo=0; usedtx=1;", "a=fmtp:111 usedtx=1;stereo=1"),
        ("a=none", "a=fmtp:111 stereo=1"),
    ] {
        assert_eq!(fmtp(publish(&super::edited("chromium/pub.sdp", &[(default, offered)])).unwrap()), answered);
    }
}
