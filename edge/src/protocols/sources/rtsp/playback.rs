//! Receives the packets of an RTSP session after PLAY, and keeps the session alive.

use super::{connection::Connection, ports::Ports};
use crate::protocols::sources::{
    error::Error,
    segments::TransportStream,
    sink::{Item, Sink},
};
use media::Demuxed;
use proto::wire::rtp::is_rtcp;
use pull::{
    rtp::{Output, Receiver},
    rtsp::Incoming,
};
use std::{future::poll_fn, task::Poll, time::Duration};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, timeout};

const FIRST_PACKET_TIMEOUT: Duration = Duration::from_secs(18);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Where a track's RTP and RTCP arrive.
pub(super) enum Route {
    Channels([u16; 2]),
    Ports(Box<Ports>),
}

pub(super) struct Playback {
    connection: Connection,
    /// Media by UDP can outlast the connection.
    is_connected: bool,
    is_udp: bool,
    routes: Vec<Route>,
    receiver: Receiver,
    output: Output,
    has_media: bool,
    keep_alives: Interval,
    scratch: Vec<u8>,
    started: Instant,
}

fn ports(routes: &mut [Route]) -> impl Iterator<Item = (usize, &mut Ports)> {
    routes
        .iter_mut()
        .enumerate()
        .filter_map(|(track, route)| if let Route::Ports(ports) = route { Some((track, &mut **ports)) } else { None })
}

impl Playback {
    pub(super) fn new(connection: Connection, routes: Vec<Route>, receiver: Receiver, has_other_tracks: bool) -> Self {
        let is_udp = matches!(routes.first(), Some(Route::Ports(_)));
        let started = Instant::now();
        let interval =
            connection.session.keep_alive_interval().min(if is_udp { REPORT_INTERVAL } else { Duration::MAX });
        let mut keep_alives = interval_at(started + interval, interval);
        let mut output = Output::default();
        keep_alives.set_missed_tick_behavior(MissedTickBehavior::Delay);
        output.items.extend(receiver.video().map(Demuxed::Track));
        if has_other_tracks {
            output.items.push(Demuxed::OtherTrack);
        }
        Self {
            connection,
            is_connected: true,
            is_udp,
            routes,
            receiver,
            output,
            has_media: false,
            keep_alives,
            scratch: Vec::new(),
            started,
        }
    }

    pub(super) fn may_change_to_udp(&self) -> bool {
        !self.is_udp && !self.connection.is_secure()
    }

    /// Waits for the first RTP packet.
    pub(super) async fn with_media(mut self) -> Result<Self, Error> {
        let wait = async {
            self.process().await?;
            while !self.has_media {
                self.wait().await?;
                self.process().await?;
            }
            Ok(())
        };
        timeout(FIRST_PACKET_TIMEOUT, wait).await.unwrap_or(Err(Error::NoPackets)).map(|()| self)
    }

    pub(super) async fn run(&mut self, sink: &mut Sink) -> Result<(), Error> {
        let mut stream = None::<Box<TransportStream>>;
        let mut urgency = None;
        loop {
            if self.receiver.needs_arrival_times() != urgency.is_some() {
                urgency = if urgency.is_some() { None } else { sink.urgency() };
            }
            sink.send_all(self.output.items.drain(..).map(Item::Demuxed)).await?;
            if !self.output.transport_stream.is_empty() {
                sink.send_all(stream.get_or_insert_default().push(&self.output.transport_stream)?).await?;
                self.output.transport_stream.clear();
            }
            self.wait().await?;
            self.process().await?;
        }
    }

    async fn wait(&mut self) -> Result<(), Error> {
        let datagrams = poll_fn(|context| {
            let read = ports(&mut self.routes)
                .map(|(_, ports)| ports.poll(context, self.started.elapsed(), &mut self.scratch));
            if read.filter(|has_read| *has_read).count() > 0 { Poll::Ready(()) } else { Poll::Pending }
        });
        let result = tokio::select! {
            result = self.connection.fill(), if self.is_connected => result,
            () = datagrams => Ok(()),
            _ = self.keep_alives.tick() => Box::pin(self.keep_alive()).await,
        };
        self.is_connected &= result.is_ok();
        if self.is_udp { Ok(()) } else { result }
    }

    async fn keep_alive(&mut self) -> Result<(), Error> {
        for (_, ports) in ports(&mut self.routes) {
            ports.report().await;
        }
        self.connection.session.begin();
        let request = self.connection.session.keep_alive(&self.connection.session_url);
        if self.is_connected { self.connection.send(&request).await } else { Ok(()) }
    }

    /// Handles all that has arrived.
    async fn process(&mut self) -> Result<(), Error> {
        let now = self.started.elapsed();
        let mut receive = |track, packet: &[u8]| {
            self.has_media |= !is_rtcp(packet);
            self.receiver.push(now, track, packet, &mut self.output)
        };
        for (track, ports) in ports(&mut self.routes) {
            ports.drain(|packet| receive(Some(track), packet))?;
        }
        while let Some(incoming) = self.connection.pop()? {
            match incoming {
                Incoming::Packet(channel, packet) => {
                    let is_its = |route: &Route| matches!(route, Route::Channels(channels) if channels.contains(&channel.into()));
                    receive(self.routes.iter().position(is_its), &packet)?;
                }
                Incoming::Message(message) => {
                    if let Some(text) = self.connection.session.react(&message, &self.connection.session_url) {
                        self.connection.send(&text).await?;
                    }
                }
            }
        }
        Ok(())
    }
}
