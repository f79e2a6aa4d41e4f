//! A client's event loop: one str0m session on one UDP socket.
//!
//! str0m wants each mutation followed by a full drain, so the loop is: drain, wait for one thing, do it.

use super::{
    h264::is_keyframe,
    source::{Frame, Running, Source},
    stats::{ConnectionState, Stats},
};
use std::{
    collections::HashMap,
    net::SocketAddr,
    pin::pin,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use str0m::{
    Event, IceConnectionState, Input, Output, Rtc, RtcError,
    format::Codec,
    media::{Frequency, KeyframeRequestKind, MediaData, MediaTime, Mid, Pt},
    net::{Protocol, Receive},
};
use tokio::{net::UdpSocket, sync::watch};
use tokio_util::sync::CancellationToken;

const DATAGRAM_BYTES_MAX: usize = 2_048;
const TICKS_PER_MS: i32 = 90;
/// A viewer that lost packets asks for a keyframe at most this often.
const KEYFRAME_REQUEST_INTERVAL: Duration = Duration::from_millis(500);

/// A viewer's timers also run with every packet. On their own they would wake it 30 times a second, which adds up in load tests.
const VIEWER_TIMER_INTERVAL: Duration = Duration::from_millis(250);

/// Gets each video frame, in Annex B.
pub(crate) type OnVideo = Box<dyn FnMut(&[u8]) + Send>;

pub(crate) struct Session {
    rtc: Rtc,
    /// Without `UDP_GRO`, like a browser's. On loopback, that would spare the sender the segmentation.
    socket: UdpSocket,
    local: SocketAddr,
    source: Option<Source>,
    running: Option<Running>,
    media: Media,
    stats: watch::Sender<Stats>,
    pub(crate) first_video: Arc<OnceLock<Vec<u8>>>,
    pub(crate) on_video: Option<OnVideo>,
    started: Instant,
}

/// The state of the offer's two tracks.
#[derive(Debug)]
pub(crate) struct Media {
    pub(crate) audio: Mid,
    pub(crate) video: Mid,
    pub(crate) keyframe_asked: Option<Instant>,
    /// Set for a viewer that only counts packets.
    pub(crate) numbers: Option<Numbers>,
    pub(crate) wraps_after: Duration,
}

/// The newest sequence number of each payload type, and its first timestamp.
#[derive(Debug, Default)]
pub(crate) struct Numbers(HashMap<u8, (u16, u32)>);

impl Numbers {
    /// Returns the change in the loss count, and the ticks since the payload type's first packet. `None` if truncated.
    fn take(&mut self, packet: &[u8]) -> Option<(i64, i32)> {
        let &[_, kind, high, low, t3, t2, t1, t0, ..] = packet else { return None };
        let number = u16::from_be_bytes([high, low]);
        let ticks = u32::from_be_bytes([t3, t2, t1, t0]);
        let Some((newest, began)) = self.0.get_mut(&(kind & 127)) else {
            self.0.insert(kind & 127, (number, ticks));
            return Some((0, 0));
        };
        let ahead = number.wrapping_sub(*newest).cast_signed();
        if ahead > 0 {
            *newest = number;
        }
        Some((i64::from(ahead.max(0)) - 1, ticks.wrapping_sub(*began).cast_signed()))
    }
}

/// RFC 5761: the rest is ICE, DTLS and RTCP.
fn is_rtp(packet: &[u8]) -> bool {
    matches!(packet, [first, kind, ..] if first >> 6 == 2 && !(192..=223).contains(kind))
}

/// What woke the loop.
enum Wake {
    Stop,
    Packet(usize, SocketAddr),
    Frame(Option<Frame>),
    Timer,
}

impl Session {
    pub(crate) fn new(
        rtc: Rtc,
        socket: UdpSocket,
        local: SocketAddr,
        media: Media,
        source: Option<Source>,
        stats: watch::Sender<Stats>,
        started: Instant,
    ) -> Self {
        Self {
            rtc,
            socket,
            local,
            source,
            running: None,
            media,
            stats,
            started,
            first_video: Arc::default(),
            on_video: None,
        }
    }

    /// Runs until the session ends. Returns the reason, unless it was stopped.
    pub(crate) async fn run(mut self, cancel: CancellationToken) -> Option<String> {
        let why = self.run_inner(&cancel).await;
        let state = if cancel.is_cancelled() { ConnectionState::Stopped } else { ConnectionState::Lost };
        self.stats.send_modify(|stats| stats.state = state);
        if state == ConnectionState::Stopped {
            return None;
        }
        tracing::debug!(reason = %why, "media session ended");
        Some(why)
    }

    async fn run_inner(&mut self, cancel: &CancellationToken) -> String {
        let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
        loop {
            let deadline = match self.drain() {
                Ok(Some(deadline)) => deadline,
                Ok(None) => return "the other side closed the session".into(),
                Err(error) => return error.to_string(),
            };
            if let Err(why) = self.start_source().await {
                return why;
            }
            let woken = self.wait(self.coalesced(deadline), &mut buffer, cancel).await;
            let done = match woken {
                Wake::Stop => {
                    self.close();
                    return "stopped".into();
                }
                Wake::Packet(len, from) => {
                    self.packet(buffer.get(..len).unwrap_or_default(), from).map_err(|error| error.to_string())
                }
                Wake::Frame(Some(Frame::End(why))) => return why,
                Wake::Frame(None) => return "the source ended".into(),
                Wake::Frame(Some(frame)) => {
                    self.send(frame).and_then(|()| self.packetize().map_err(|error| error.to_string()))
                }
                Wake::Timer => self.rtc.handle_input(Input::Timeout(Instant::now())).map_err(|error| error.to_string()),
            };
            if let Err(why) = done {
                return why;
            }
        }
    }

    /// str0m packetizes one written frame per timeout. Waiting frames come before the timer, so a backlog would never get one.
    fn packetize(&mut self) -> Result<(), RtcError> {
        self.drain()?;
        self.rtc.handle_input(Input::Timeout(Instant::now()))
    }

    fn coalesced(&self, deadline: Instant) -> Instant {
        let now = Instant::now();
        let is_playing = self.first_video.get().is_some();
        if is_playing && deadline > now { deadline.max(now + VIEWER_TIMER_INTERVAL) } else { deadline }
    }

    /// Waits for the next event. A light viewer's RTP packets are counted here and do not end the wait.
    async fn wait(&mut self, deadline: Instant, buffer: &mut [u8], cancel: &CancellationToken) -> Wake {
        let mut stopped = pin!(cancel.cancelled());
        let mut timer = pin!(tokio::time::sleep_until(deadline.into()));
        loop {
            let frame = async {
                match &mut self.running {
                    Some(running) => running.frames.recv().await,
                    None => std::future::pending().await,
                }
            };
            let woken = tokio::select! {
                // Stop first; then the network, so that feedback is seen before more is sent; media next.
                biased;
                () = &mut stopped => Wake::Stop,
                received = self.socket.recv_from(buffer) => match received {
                    Ok((len, from)) => Wake::Packet(len, from),
                    // An ICMP "port unreachable" of an earlier send shows up here; ICE decides whether it matters.
                    Err(_) => Wake::Timer,
                },
                frame = frame => Wake::Frame(frame),
                () = &mut timer => Wake::Timer,
            };
            match woken {
                Wake::Packet(len, _) if self.counts(buffer.get(..len).unwrap_or_default()) => {}
                woken @ (Wake::Stop | Wake::Packet(..) | Wake::Frame(_) | Wake::Timer) => return woken,
            }
        }
    }

    /// Counts a light viewer's RTP packet. Returns false for any other datagram.
    fn counts(&mut self, packet: &[u8]) -> bool {
        let is_media = self.rtc.is_connected() && is_rtp(packet);
        if !is_media {
            return false;
        }
        let Some(numbers) = self.media.numbers.as_mut() else { return false };
        let Some((missing, ticks)) = numbers.take(packet) else { return true };
        let now = i32::try_from(self.started.elapsed().as_millis()).unwrap_or(i32::MAX);
        self.stats.send_modify(|stats| {
            stats.datagrams += 1;
            stats.datagram_bytes += packet.len() as u64;
            stats.late_ms[1] = now - ticks / TICKS_PER_MS;
            stats.gaps = stats.gaps.saturating_add_signed(missing);
        });
        true
    }

    /// The encoder starts when the session is up, so that the first frame sent is a keyframe.
    async fn start_source(&mut self) -> Result<(), String> {
        if self.rtc.is_connected()
            && self.running.is_none()
            && let Some(source) = self.source.take()
        {
            self.running = Some(source.start().await.map_err(|error| error.to_string())?);
        }
        Ok(())
    }

    fn packet(&mut self, data: &[u8], source: SocketAddr) -> Result<(), RtcError> {
        self.stats.send_modify(|stats| {
            stats.datagrams += 1;
            stats.datagram_bytes += data.len() as u64;
        });
        let Ok(contents) = data.try_into() else { return Ok(()) };
        let receive = Receive { proto: Protocol::Udp, source, destination: self.local, contents };
        let input = Input::Receive(Instant::now(), receive);
        if self.rtc.accepts(&input) { self.rtc.handle_input(input) } else { Ok(()) }
    }

    /// Empties str0m's output; `None` when the session is over.
    fn drain(&mut self) -> Result<Option<Instant>, RtcError> {
        loop {
            if !self.rtc.is_alive() {
                return Ok(None);
            }
            match self.rtc.poll_output()? {
                Output::Timeout(deadline) => return Ok(Some(deadline)),
                Output::Transmit(packet) => {
                    // A full socket buffer is packet loss, which the protocols above repair.
                    if let Err(error) = self.socket.try_send_to(&packet.contents, packet.destination) {
                        tracing::trace!(%error, "datagram not sent");
                    }
                }
                Output::Event(event) => self.event(event),
            }
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "str0m adds events; those not named here do not concern a client"
    )]
    fn event(&mut self, event: Event) {
        match event {
            Event::Connected => {
                let after = self.started.elapsed();
                self.stats.send_modify(|stats| {
                    stats.state = ConnectionState::Connected;
                    stats.connected_after = Some(after);
                });
            }
            Event::MediaData(data) => self.received(&data),
            Event::IceConnectionStateChange(IceConnectionState::Disconnected) => self.rtc.disconnect(),
            _ => {}
        }
    }

    fn received(&mut self, data: &MediaData) {
        let bytes = u64::try_from(data.data.len()).unwrap_or(u64::MAX);
        let millis = |millis| i32::try_from(millis).unwrap_or(i32::MAX);
        let late = millis(self.started.elapsed().as_millis()) - millis(u128::from(data.time.as_micros()) / 1_000);
        if data.mid == self.media.audio {
            self.stats.send_modify(|stats| {
                stats.late_ms[0] = late;
                stats.frames_audio += 1;
                stats.bytes = stats.bytes.saturating_add(bytes);
            });
            return;
        }
        if let Some(on_video) = &mut self.on_video {
            on_video(&data.data);
        }
        self.first_video.get_or_init(|| data.data[..].to_vec());
        let keyframe = is_keyframe(&data.data);
        let after = self.started.elapsed();
        self.stats.send_modify(|stats| {
            stats.gaps += u64::from(!data.contiguous);
            match keyframe {
                Some(keyframe) => {
                    stats.late_ms[1] = late;
                    stats.frames_video += 1;
                    stats.keyframes += u64::from(keyframe);
                    if keyframe && let Some(tail) = data.data.last_chunk() {
                        stats.keyframe_tail = *tail;
                    }
                    stats.bytes = stats.bytes.saturating_add(bytes);
                    stats.first_frame_after.get_or_insert(after);
                }
                None => stats.frames_bad += 1,
            }
        });
        let asked = self.media.keyframe_asked;
        if !data.contiguous && asked.is_none_or(|at| at.elapsed() >= KEYFRAME_REQUEST_INTERVAL) {
            self.media.keyframe_asked = Some(Instant::now());
            if let Some(mut writer) = self.rtc.writer(data.mid)
                && let Err(error) = writer.request_keyframe(None, KeyframeRequestKind::Pli)
            {
                tracing::debug!(%error, "keyframe cannot be asked for");
            }
        }
    }

    fn send(&mut self, frame: Frame) -> Result<(), String> {
        let now = Instant::now();
        let time = |ticks: u64, rate: Frequency| {
            let until_wrap = self.media.wraps_after.as_secs() * u64::from(rate.get());
            MediaTime::new(ticks + (until_wrap.wrapping_neg() & u64::from(u32::MAX)), rate)
        };
        let (mid, codec, time, data, video) = match frame {
            Frame::Video { ticks, data } => {
                (self.media.video, Codec::H264, time(ticks, Frequency::NINETY_KHZ), data, true)
            }
            Frame::Audio { ticks, data } => {
                (self.media.audio, Codec::Opus, time(ticks, Frequency::FORTY_EIGHT_KHZ), data, false)
            }
            Frame::End(_) => return Ok(()),
        };
        let Some(pt) = self.payload_type(mid, codec) else {
            return Err(format!("the answer accepted no {codec:?}"));
        };
        let bytes = u64::try_from(data.len()).unwrap_or(u64::MAX);
        let key = video && is_keyframe(&data) == Some(true);
        let Some(writer) = self.rtc.writer(mid) else { return Ok(()) };
        writer.write(pt, now, time, data).map_err(|error| error.to_string())?;
        let after = self.started.elapsed();
        self.stats.send_modify(|stats| {
            stats.bytes = stats.bytes.saturating_add(bytes);
            if video {
                stats.frames_video += 1;
                stats.keyframes += u64::from(key);
                stats.first_frame_after.get_or_insert(after);
            } else {
                stats.frames_audio += 1;
            }
        });
        Ok(())
    }

    /// The answer's payload type for a codec; H.264 must be packetization-mode 1, since frames are fragmented.
    fn payload_type(&mut self, mid: Mid, codec: Codec) -> Option<Pt> {
        let writer = self.rtc.writer(mid)?;
        let mut fitting = writer.payload_params().filter(|params| {
            let spec = params.spec();
            spec.codec == codec && (codec != Codec::H264 || spec.format.packetization_mode == Some(1))
        });
        fitting.next().map(|params| params.pt())
    }

    /// Sends RTCP BYE and the DTLS alert, best effort.
    fn close(&mut self) {
        let closed = self.rtc.close().and_then(|()| self.drain().map(|_| ()));
        if let Err(error) = closed {
            tracing::debug!(%error, "goodbye not sent");
        }
    }
}
