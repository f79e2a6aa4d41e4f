//! Sends a stream to a WHEP viewer: all audio, and the video that [`media::rtp::Sender`] selects.
//!
//! Each pass has a budget of bytes, its [`Pace`]. Audio is charged first, then retransmissions, and then new video.

use super::{Link, ReportTimer, first_sequence, rtp::RtpSender};
use crate::protocols::webrtc::gateway::{
    core::{Drop, Mono, Pace, SeqNo, Share, Ssrc},
    feed::Feed,
};
use media::{
    PerTrack,
    TrackKind::{self, Audio, Video},
    rtp::{ReportClock, Sender as Selector, SenderOptions},
};
use proto::{
    api::Rendition,
    traffic::Quality,
    wire::{
        rtcp::{Loss, Nack, TransportFeedback},
        sdp::Format,
    },
};
use std::{collections::VecDeque, ops::Range, time::Duration};

/// The limit on queued retransmissions. The viewer asks again for others.
const REQUESTED_MAX: usize = 256;

/// A packet that the viewer has asked for again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Requested {
    ssrc: Ssrc,
    /// The sequence number in its header.
    wire: u16,
}

/// Audio has one source, so its sequence numbers are those of [`Feed::audio`] less a constant.
#[derive(Debug)]
struct AudioTrack {
    rtp: RtpSender,
    first: SeqNo,
    /// The feed's number of the next packet; `None` before the start.
    next: Option<u64>,
    offset: u64,
}

impl AudioTrack {
    /// Sends the packet with this number in the feed, if the viewer has passed it. Returns its size.
    #[inline]
    fn send(&mut self, now: Mono, feed: &Feed, number: u64, link: &mut Link<'_>) -> Option<usize> {
        let sequence = SeqNo(number.checked_sub(self.offset)?);
        if sequence < self.first || number >= self.next? {
            return None;
        }
        let packet = feed.audio.packet(&feed.stream, number)?;
        self.rtp.send_as(now, link, sequence, packet);
        Some(packet.payload.len())
    }
}

#[derive(Debug)]
struct VideoTrack {
    rtp: RtpSender,
    selector: Selector,
}

#[derive(Debug)]
pub(in crate::protocols::webrtc::gateway) struct ViewerSender {
    audio: Option<AudioTrack>,
    video: Option<VideoTrack>,
    /// Requested packets that wait for the pace. A NACK after a burst of loss asks for more than one pass may send.
    requested: VecDeque<Requested>,
    pace: Pace,
    not_before: Option<Mono>,
    report_clock: ReportClock,
    reports: ReportTimer,
}

impl ViewerSender {
    /// Video starts at a keyframe that arrived at `not_before` or later, and audio at that time.
    pub(in crate::protocols::webrtc::gateway) fn new(
        tracks: PerTrack<Option<(Format, Ssrc)>>,
        pinned: Option<Rendition>,
        not_before: Option<Mono>,
        resumes: bool,
    ) -> Self {
        let audio = tracks.audio.map(|(format, ssrc)| AudioTrack {
            rtp: RtpSender::new(&format, ssrc),
            first: first_sequence(),
            next: None,
            offset: 0,
        });
        let video = tracks.video.map(|(format, ssrc)| {
            let rtx = format.retransmission.is_some();
            let transport_wide = format.transport_wide.is_some();
            let options =
                SenderOptions { first_index: first_sequence().0, rtx, transport_wide, pinned, not_before, resumes };
            VideoTrack { rtp: RtpSender::new(&format, ssrc), selector: Selector::new(options) }
        });
        Self {
            audio,
            video,
            not_before,
            requested: VecDeque::new(),
            pace: Pace::viewer(),
            report_clock: ReportClock::default(),
            reports: ReportTimer::default(),
        }
    }

    /// Audio has the first claim on the pace, and is exempt from the quantum. It is written last, so that it can end the video frame's message.
    /// Returns whether the budget has run out.
    pub(super) fn send_new(&mut self, now: Mono, feed: &Feed, share: Share, link: &mut Link<'_>) -> bool {
        self.pace.refill(now, feed.top_rate());
        let is_withheld = self.not_before.is_some_and(|earliest| now < earliest);
        let due = if is_withheld { 0..0 } else { self.take_audio(feed, link).unwrap_or_default() };
        self.pace.cap(share.quantum);
        if share.is_congested
            && let Some(video) = &mut self.video
        {
            video.selector.shed_backlog(now, feed.video());
        }
        self.send_requested(now, feed, link);
        self.send_video(now, feed, link);
        if let Some(audio) = &mut self.audio {
            for number in due {
                if audio.send(now, feed, number, link).is_some() {
                    self.reports.sent_at = now;
                }
            }
        }
        link.batch.end_message(link.to);
        !self.pace.is_open()
    }

    /// The numbers of the audio packets to send now.
    fn take_audio(&mut self, feed: &Feed, link: &mut Link<'_>) -> Option<Range<u64>> {
        let audio = self.audio.as_mut()?;
        let buffered = feed.audio.sequences();
        let mut start = match audio.next {
            Some(next) => next,
            None if buffered.is_empty() => return None,
            None => {
                audio.offset = buffered.end.saturating_sub(audio.first.0);
                buffered.end
            }
        };
        // A lagging viewer skips to where a new one would start.
        if start < buffered.start {
            link.batch.dropped.add(Drop::SlowReceiver, buffered.end - start);
            start = buffered.end;
        }
        let mut end = start;
        while end < buffered.end && self.pace.is_open() {
            let len = feed.audio.packet(&feed.stream, end).map_or(0, |packet| packet.payload.len());
            self.pace.spend(len);
            end += 1;
        }
        audio.next = Some(end);
        Some(start..end)
    }

    fn send_video(&mut self, now: Mono, feed: &Feed, link: &mut Link<'_>) {
        let Some(video) = &mut self.video else { return };
        while self.pace.is_open()
            && let Some(outgoing) = video.selector.poll(now, feed.video())
        {
            video.rtp.send(now, link, &outgoing);
            self.reports.sent_at = now;
            self.pace.spend(outgoing.packet.payload.len());
        }
        link.batch.dropped.add(Drop::SlowReceiver, video.selector.take_skipped());
    }

    pub(super) fn send_late(&mut self, now: Mono, feed: &Feed, kind: TrackKind, number: u64, link: &mut Link<'_>) {
        if kind == Audio
            && let Some(audio) = &mut self.audio
            && let Some(number) = feed.audio.sequence_of(number)
        {
            audio.send(now, feed, number, link);
        } else if kind == Video
            && let Some(video) = &mut self.video
            && let Some(outgoing) = video.selector.late(now, number, feed.video())
        {
            video.rtp.send(now, link, &outgoing);
        }
    }

    pub(super) fn retransmit(&mut self, now: Mono, feed: &Feed, nack: &Nack<'_>, link: &mut Link<'_>) {
        for wire in nack.numbers().take(REQUESTED_MAX) {
            let request = Requested { ssrc: Ssrc(nack.ssrc), wire };
            if self.requested.len() < REQUESTED_MAX && !self.requested.contains(&request) {
                self.requested.push_back(request);
            }
        }
        // With a full socket, retransmissions wait for the viewer's turn.
        if !link.to.is_blocked() {
            self.pace.refill(now, feed.top_rate());
            self.send_requested(now, feed, link);
        }
    }

    #[inline]
    fn send_requested(&mut self, now: Mono, feed: &Feed, link: &mut Link<'_>) {
        while self.pace.is_open()
            && let Some(Requested { ssrc, wire }) = self.requested.pop_front()
        {
            if let Some(len) = self.resend(now, feed, ssrc, wire, link) {
                self.pace.spend(len);
                link.batch.sent.resent += 1;
            }
        }
    }

    /// Retransmits the packet whose header had the sequence number `wire`, and returns its size.
    fn resend(&mut self, now: Mono, feed: &Feed, ssrc: Ssrc, wire: u16, link: &mut Link<'_>) -> Option<usize> {
        if let Some(video) = &mut self.video
            && video.rtp.ssrc == ssrc
        {
            let outgoing = video.selector.retransmit(now, wire, feed.video())?;
            video.rtp.send(now, link, &outgoing);
            return Some(outgoing.packet.payload.len());
        }
        let audio = self.audio.as_mut()?;
        if audio.rtp.ssrc != ssrc {
            return None;
        }
        let next = SeqNo(audio.next? - audio.offset);
        let sequence = next.latest_before(wire)?;
        audio.send(now, feed, sequence.0 + audio.offset, link)
    }

    #[inline]
    pub(super) fn report(&mut self, now: Mono, unix: Duration, feed: &Feed, out: &mut Vec<u8>) {
        if !self.reports.is_due(now) {
            return;
        }
        let unix = self.report_clock.time(unix, feed.stream.clock(Audio));
        if let Some(audio) = &mut self.audio
            && audio.rtp.has_sent()
            && let Some((ntp, time)) = feed.stream.clock(Audio).sender_report(now, unix)
        {
            audio.rtp.report(now, (ntp, time.wrapping_ticks(Audio.clock_rate())), out);
            self.reports.reported(now);
        }
        if let Some(video) = &mut self.video
            && video.rtp.has_sent()
            && let Some(clocks) = video.selector.sender_report(now, unix, feed.video())
        {
            video.rtp.report(now, clocks, out);
            self.reports.reported(now);
        }
    }

    pub(super) fn awaits_keyframe(&self) -> bool {
        self.video.as_ref().is_some_and(|video| !video.selector.has_started())
    }

    /// The viewer's current rendition, if there is a choice.
    pub(in crate::protocols::webrtc::gateway) fn rendition(&self, feed: &Feed) -> Option<Rendition> {
        let rendition = self.video.as_ref()?.selector.rendition()?;
        let has_choice = rendition != Rendition::Source || feed.renditions.choices().len() > 1;
        has_choice.then_some(rendition)
    }

    pub(in crate::protocols::webrtc::gateway) fn needs_renditions(&self, feed: &Feed) -> bool {
        self.video.as_ref().is_some_and(|video| video.selector.needs_renditions(feed.video()))
    }

    pub(in crate::protocols::webrtc::gateway) fn twcc_feedback(
        &mut self,
        now: Mono,
        feed: &Feed,
        feedback: &TransportFeedback<'_>,
    ) {
        if let Some(video) = &mut self.video {
            video.selector.feedback(now, feedback.arrivals(), feed.video());
        }
    }

    /// Handles a report block. Only that of video counts, or of audio in a stream without video. `age` is the time since the viewer's POST.
    pub(in crate::protocols::webrtc::gateway) fn measure(
        &mut self,
        now: Mono,
        feed: &Feed,
        age: Duration,
        loss: &Loss,
    ) -> Quality {
        let sent_video = self.video.as_mut().filter(|video| video.rtp.has_sent());
        match (sent_video, &mut self.audio) {
            (Some(video), _) if video.rtp.ssrc == Ssrc(loss.ssrc) => {
                video.selector.receiver_report(now, loss.fraction, feed.video());
                video.rtp.meter.take(now, age, Video, loss)
            }
            (None, Some(audio)) if audio.rtp.ssrc == Ssrc(loss.ssrc) => audio.rtp.meter.take(now, age, Audio, loss),
            _ => Quality::default(),
        }
    }
}
