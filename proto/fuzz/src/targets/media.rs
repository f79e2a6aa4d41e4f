//! A publisher's audio and video, as the edge inspects, buffers and splices them.

use super::any;
use media::{
    Budget, Buffer, Demuxed, Frame, Inspector, PerTrack, StillFiller, Timeline, TrackKind, Transport,
    codec::h264::{self, DecoderConfig},
    format::normalize::Normalizer,
    format::{
        envelope,
        flv::{self, Tag},
        mpegts, wire,
    },
    health::assess,
    rtp,
    transcode::{Input, Job},
};
use std::{collections::BTreeMap, time::Duration};

/// Reads the input as FLV tags, and each tag's body also as an RTP payload.
pub(crate) fn inspect(mut data: &[u8]) {
    let mut by_flv = Inspector::default();
    let mut by_rtp = Inspector::default();
    let mut now = Duration::ZERO;
    let mut demuxer = flv::Demuxer::default();
    while let Some(Tag { tag_type, timestamp, body }) = Tag::take(&mut data) {
        now += Duration::from_millis(body.len() as u64 * 10);
        if let Some(frame) = demuxer.push(Tag::new(tag_type, timestamp, body.to_vec())) {
            by_flv.push(now, &frame);
        }
        if let Some(track) = flv::track(tag_type) {
            by_rtp.rtp(now, track, timestamp, body);
        }
    }
    any((assess(&by_flv, Duration::MAX), assess(&by_rtp, now)));
}

/// Reads the input as FLV tags, and each tag's body also as an RTP payload. A tag of type 0 switches the source. Timestamps never decrease.
pub(crate) fn splice(mut data: &[u8]) {
    /// The splicer's work per frame grows until its limits are reached, which would look quadratic at the sizes that are compared.
    const TAGS_MAX: usize = 256;
    let budget = Budget::new(1 << 20);
    let mut by_flv = media::Receiver::default();
    let mut buffer = Buffer::new(budget.share(usize::MAX));
    let mut by_rtp = PerTrack::from_fn(rtp::Receiver::from_node);
    let mut stream = rtp::Stream::new(budget.share(usize::MAX));
    let mut gop = rtp::CachedGop::default();
    let mut gaps = media::GapFiller::default();
    let mut muxer = flv::Muxer::default();
    let mut cursor = buffer.cursor();
    let mut newest = BTreeMap::new();
    let mut now = Duration::ZERO;
    let mut parser = flv::Parser::default();
    let mut items = Vec::new();
    for (index, Tag { tag_type, timestamp, body }) in
        (0..).zip(std::iter::from_fn(|| Tag::take(&mut data)).take(TAGS_MAX))
    {
        now += Duration::from_millis(body.len() as u64 % 64 * 10);
        if tag_type == 0 {
            by_flv.switch_source();
            by_rtp = PerTrack::from_fn(rtp::Receiver::from_node);
        }
        let tag = Tag::new(tag_type, timestamp, body.to_vec());
        parser.push(tag.clone(), &mut items);
        for frame in items.iter().filter_map(Demuxed::frame) {
            any((gaps.fill(frame), gop.push(frame), stream.offer_cached_gop(gop.frames().to_vec())));
        }
        if let (Some(track), [_, jitter, _, _, _, _, _, _, _, payload @ ..]) = (tag.track(), body) {
            let sequence = index + u64::from(*jitter);
            let marker = jitter & 1 != 0;
            let packet = rtp::Packet { sequence, timestamp, marker, keyframe: tag.is_keyframe(), payload, padding: 0 };
            by_rtp[track].push(now, 1, &packet, &mut stream, &mut rtp::Output::default());
        }
        items.drain(..).for_each(|item| by_flv.push(now, item, &mut buffer));
        while let Some(frame) = buffer.read(&mut cursor) {
            assert!(newest.insert(frame.track, frame.dts) <= Some(frame.dts));
            muxer.push(frame, &mut Vec::new());
        }
    }
    any(TrackKind::ALL.map(|track| (stream.viewer_start(track), stream.node_start(track))));
}

/// Reads the input as an Annex B frame and as a decoder configuration. A configuration that is written reads back the same.
pub(crate) fn h264(data: &[u8]) {
    check_captions(data);
    check_captions(&h264::annex_b_to_sample(data));
    any((h264::is_idr(h264::annex_b_units(data)), h264::annex_b_to_sample(data)));
    for config in [DecoderConfig::from_annex_b(data), DecoderConfig::parse(data)].into_iter().flatten() {
        any((config.dimensions(), config.units(data, true).count()));
        assert!(config.to_record().is_none_or(|record| DecoderConfig::parse(&record).as_ref() == Some(&config)));
    }
}

/// A sample whose captions were repaired needs no second repair.
fn check_captions(sample: &[u8]) {
    use media::codec::{Codec, captions};
    for codec in [Codec::H264, Codec::Hevc] {
        if let Some(moved) = captions::move_before_slices(codec, sample) {
            assert_eq!(moved.len(), sample.len());
            assert_eq!(captions::move_before_slices(codec, &moved), None);
        }
    }
    if let Some(split) = captions::split_long_messages(sample) {
        assert_eq!(captions::split_long_messages(&split), None);
    }
}

/// A rewritten segment consists of whole packets.
pub(crate) fn segment(data: &[u8]) {
    let frames = mpegts::frames(data);
    let mut timeline = Timeline::new(Transport::MpegTs);
    let mut writer = mpegts::Writer::new(&frames.iter().map(|frame| frame.codec).collect());
    timeline.append(frames.iter().map(mpegts::Pes::timing));
    for frame in &frames {
        any((frame.is_entry_point(), frame.aac_format()));
        writer.write(frame, frame.place(&mut timeline));
    }
    assert!(writer.take().len().is_multiple_of(mpegts::PACKET_LEN));
}

/// Reads the input as an SRT publisher's datagrams, and takes it to a node and to both kinds of SRT viewer.
pub(crate) fn live_stream(data: &[u8]) {
    let mut aligner = mpegts::Aligner::default();
    let mut slicer = mpegts::Slicer::default();
    let mut demuxed = Vec::new();
    let mut demuxer = mpegts::Demuxer::new(Default::default());
    for (now, datagram) in (0..).map(|tick| Duration::from_millis(tick * 40)).zip(data.chunks(1_000)) {
        let Ok(packets) = aligner.push(datagram) else { break };
        demuxer.push(now, &packets, &mut demuxed);
        let forwarded = slicer.push(now, packets.clone()).into_iter().flat_map(|chunk| chunk.payload.packets);
        assert!(forwarded.eq(packets));
    }
    demuxer.finish(&mut demuxed);
    let mut timeline = Timeline::new(Transport::Rtmp);
    let mut pacer = media::Pacer::default();
    let mut cataloger = media::Cataloger::default();
    let mut muxer = mpegts::LiveMuxer::default();
    let mut out = Vec::new();
    let mut normalizer = Normalizer::default();
    let mut normalized = Vec::new();
    demuxed.into_iter().for_each(|item| normalizer.push(item, &mut normalized));
    for (now, item) in (0..).map(Duration::from_secs).zip(normalized) {
        let Demuxed::Frame(frame) = item else { continue };
        pacer.push(now, timeline.place(now, frame));
        if let Some(frame) = pacer.pop(now).map(|frame| cataloger.attach(frame)) {
            muxer.push(&frame, &mut out);
        }
    }
    assert!(out.len().is_multiple_of(mpegts::PACKET_LEN));
}

/// Reads the input as a two-byte `AudioSpecificConfig` and a frame.
pub(crate) fn aac(data: &[u8]) {
    let mut guard = media::codec::aac::ChannelGuard::default();
    let (config, frame) = data.split_at(data.len().min(2));
    guard.configure(config);
    assert_eq!(guard.check(frame), guard.check(frame));
    any((guard.accepts_mp3(data), guard.needs_conversion(frame)));
}

/// Reads the input as FLV tags, converts their audio to Opus, and packetizes both tracks.
pub(crate) fn bridge(data: &[u8]) {
    let mut rest = data;
    let mut demuxer = flv::Demuxer::default();
    let mut bridge = rtp::Bridge::default();
    let mut converter = audio::OpusConverter::new().expect("the encoder's settings are valid");
    let mut stream = rtp::Stream::new(media::Budget::new(1 << 20).share(1 << 20));
    let mut packets = Vec::new();
    for (step, Tag { tag_type, timestamp, body }) in (0..).zip(std::iter::from_fn(|| Tag::take(&mut rest))) {
        let now = Duration::from_millis(step * 20);
        let Some(frame) = demuxer.push(Tag::new(tag_type, timestamp, body.to_vec())) else { continue };
        assert!(matches!(converter.push(&frame, &mut packets), Ok(()) | Err(audio::Error::Undecodable)));
        let video = bridge.video(now, &frame, None);
        let audio = packets.drain(..).filter_map(|packet| bridge.audio(now, packet.time, &packet.data));
        audio.chain(video).for_each(|frame| assert_eq!(stream.append(frame).1, rtp::Pushed::Appended));
    }
}

/// Reads the input as FLV tags. Each is a frame to normalize, to wrap and to convert, an envelope, a message from another edge, and an RTP payload of H.264 and of VP8.
pub(crate) fn transcode(data: &[u8]) {
    let mut rest = data;
    let mut parser = flv::Parser::default();
    let mut packetizer = rtp::Packetizer::default();
    let mut normalizer = Normalizer::default();
    let mut stills = StillFiller::default();
    let mut ladder = media::EncoderLadder::default();
    let mut unwrapper = envelope::Unwrapper::default();
    let mut records = wire::WireReader::default();
    let mut depacketizers = [rtp::VideoCodec::H264, rtp::VideoCodec::Vp8].map(rtp::Depacketizer::new);
    for (step, Tag { tag_type, timestamp, body }) in (0..).zip(std::iter::from_fn(|| Tag::take(&mut rest))) {
        let now = Duration::from_millis(step * 40);
        let tag = Tag::new(tag_type, timestamp, body.to_vec());
        let mut items = Vec::new();
        let mut normalized = Vec::new();
        parser.push(tag.clone(), &mut items);
        for item in items {
            any(unwrapper.unwrap(item.clone()));
            normalizer.push(item, &mut normalized);
        }
        for frame in normalized.iter().filter_map(Demuxed::frame) {
            stills.push(now, frame.clone(), false, &mut Vec::new());
            let (mut input, header) = Input::new(frame, 30);
            any((
                Job::conversion(frame),
                header,
                input.write(frame),
                input.read(0, tag.clone()),
                ladder.label(frame.clone()),
            ));
            check_envelope(frame);
        }
        if let Ok(Some(wire::Message::Frame { frame, .. })) = records.split_from(&mut body.into()) {
            any((frame.dimensions(), packetizer.push(now, &frame)));
        }
        let sequence = step + u64::from(tag_type >> 6);
        let marker = tag_type & 1 != 0;
        let keyframe = tag_type & 8 != 0;
        for depacketizer in &mut depacketizers {
            depacketizer.push(now, &rtp::Packet { sequence, timestamp, marker, keyframe, payload: body, padding: 0 });
            std::iter::from_fn(|| depacketizer.pop(now)).for_each(any);
        }
    }
}

/// A normalized frame comes back from a node as it went in.
fn check_envelope(frame: &Frame) {
    let Some(wrapped) =
        envelope::Wrapper::default().wrap(frame).filter(|_| frame.codec().is_carried() && !frame.config().is_empty())
    else {
        return;
    };
    let pulled = envelope::Unwrapper::default().unwrap(Demuxed::Frame(wrapped));
    assert_eq!(pulled.as_ref().and_then(Demuxed::frame), Some(frame));
}
