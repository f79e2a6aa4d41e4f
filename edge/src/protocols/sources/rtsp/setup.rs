//! Sets up an RTSP session with the requests OPTIONS, DESCRIBE, SETUP and PLAY.
//!
//! Each has a fallback for cameras that refuse it: another form of the URL, the first track alone, or another
//! [`Delivery`]. A [`Failure`] says which attempt comes next.

use super::{
    connection::{Connection, check},
    playback::{Playback, Route},
    ports::Ports,
};
use crate::{net::outbound::Outbound, protocols::sources::error::Error};
use pull::{
    auth::Login,
    rtp::{Receiver, Selection},
    rtsp::{Message, Transport, Urls, redirect},
    sdp::Description,
};
use std::time::Duration;
use tokio::time::timeout;
use url::Url;

const REDIRECTS_MAX: usize = 5;
/// Some cameras need OPTIONS first, and others never answer it.
const OPTIONS_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    Tcp,
    Udp,
    Multicast,
}

pub(super) struct Target<'a> {
    pub(super) outbound: &'a Outbound,
    pub(super) url: Url,
    pub(super) login: Option<&'a Login>,
}

enum Failure {
    Redirect(String),
    /// Another delivery may work.
    Delivery(Error),
    /// The first track alone may work.
    Audio(Error),
    Final(Error),
}

impl Failure {
    fn or_retry(self, retry: fn(Error) -> Self) -> Self {
        match self {
            Self::Final(error) if error.is_transient() => retry(error),
            Self::Redirect(_) | Self::Delivery(_) | Self::Audio(_) | Self::Final(_) => self,
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Final(error)
    }
}

/// Passes on any response but a redirect.
fn unless_redirect(response: Message) -> Result<Message, Failure> {
    if matches!(response.status(), Some(300..400))
        && let Some(to) = response.header("Location")
    {
        return Err(Failure::Redirect(to.to_owned()));
    }
    Ok(response)
}

/// Tries each URL until one is accepted, and returns that too.
async fn request(
    connection: &mut Connection,
    method: &str,
    urls: Vec<String>,
    header: Option<(&str, &str)>,
) -> Result<(Message, String), Failure> {
    let mut first_error = None;
    for url in urls {
        let response = match connection.request(method, &url, header).await {
            Ok(response) => unless_redirect(response)?,
            Err(error) => return Err(first_error.unwrap_or(error).into()),
        };
        let blames_url = !matches!(response.status(), Some(453 | 457 | 461 | 503));
        match check(method, response) {
            Ok(response) => return Ok((response, url)),
            Err(error) if blames_url => first_error = first_error.or(Some(error)),
            Err(error) => return Err(error.into()),
        }
    }
    Err(first_error.unwrap_or(Error::Address).into())
}

impl Target<'_> {
    /// Each attempt has a new connection, because cameras get confused by a refused request.
    pub(super) async fn play(&self, mut deliveries: &[Delivery]) -> Result<Playback, Error> {
        let mut url = self.url.clone();
        let mut login = self.login.cloned();
        let mut redirects = 0;
        let mut tracks_max = usize::MAX;
        let mut first_error = None;
        // Only TCP is encrypted.
        while let Some((delivery, others)) = deliveries.split_first()
            && (*delivery == Delivery::Tcp || url.scheme() == "rtsp")
        {
            let connection = Connection::open(self.outbound, url.clone(), login.clone()).await?;
            match Box::pin(self.attempt(connection, *delivery, tracks_max)).await {
                Ok(playback) => return Ok(playback),
                Err(Failure::Redirect(_)) if redirects == REDIRECTS_MAX => {
                    return Err(Error::Refused("camera", "too many redirects".to_owned()));
                }
                Err(Failure::Redirect(to)) => {
                    (url, login) =
                        redirect(&url, login, &to).ok_or(Error::Unsupported("a redirect to another protocol"))?;
                    redirects += 1;
                }
                Err(Failure::Audio(error)) => {
                    tracks_max = 1;
                    first_error = first_error.or(Some(error));
                }
                Err(Failure::Delivery(error)) => {
                    deliveries = others;
                    tracks_max = usize::MAX;
                    first_error = first_error.or(Some(error));
                }
                Err(Failure::Final(Error::NoLogin(_))) if self.login.is_some() => {
                    return Err(Error::Unsupported(
                        "a redirect to another host that needs the password; use that host's address",
                    ));
                }
                Err(Failure::Final(error)) => return Err(error),
            }
        }
        Err(first_error.unwrap_or(Error::NoPackets))
    }

    async fn attempt(
        &self,
        mut connection: Connection,
        delivery: Delivery,
        tracks_max: usize,
    ) -> Result<Playback, Failure> {
        let (urls, selection) = describe(&mut connection).await?;
        let mut routes = Vec::new();
        let mut tracks = Vec::new();
        for (number, media) in (0..).zip(&selection.tracks).take(tracks_max) {
            match self.setup(&mut connection, urls.track(&media.control), delivery, number).await {
                Ok(route) => {
                    routes.push(route);
                    tracks.push(media);
                }
                Err(failure) if number == 0 => return Err(failure.or_retry(Failure::Delivery)),
                Err(_) => {}
            }
        }
        // Some cameras need a range, and others refuse it.
        let played = match request(&mut connection, "PLAY", urls.session(), Some(("Range", "npt=0.000-"))).await {
            Err(Failure::Final(error)) if error.is_transient() => {
                request(&mut connection, "PLAY", urls.session(), None).await.or(Err(error.into()))
            }
            played => played,
        };
        let retry = if selection.tracks.len().min(tracks_max) > 1 { Failure::Audio } else { Failure::Delivery };
        let (response, url) = played.map_err(|failure| failure.or_retry(retry))?;
        let mut receiver = Receiver::default();
        connection.session_url = url;
        tracks.iter().for_each(|media| receiver.add(media, response.start_of(&media.control)));
        let has_other_tracks = selection.has_others || tracks.len() < selection.tracks.len();
        Ok(Playback::new(connection, routes, receiver, has_other_tracks))
    }

    async fn setup(
        &self,
        connection: &mut Connection,
        urls: Vec<String>,
        delivery: Delivery,
        number: u16,
    ) -> Result<Route, Failure> {
        let [local, camera] = connection.addresses;
        let channels = [2 * number, 2 * number + 1];
        let ports = match delivery {
            Delivery::Udp => Some(Ports::bind(local.ip()).map_err(Error::Udp)?),
            Delivery::Tcp | Delivery::Multicast => None,
        };
        let header = match &ports {
            Some((_, port)) => format!("RTP/AVP;unicast;client_port={port}-{}", port + 1),
            None if delivery == Delivery::Multicast => "RTP/AVP;multicast".to_owned(),
            None => format!("RTP/AVP/TCP;unicast;interleaved={}-{}", channels[0], channels[1]),
        };
        let (response, _) = request(connection, "SETUP", urls, Some(("Transport", &header))).await?;
        let transport = Transport::of(&response);
        Ok(match (transport.channels, transport.group, ports) {
            (Some(channels), _, None) => Route::Channels(channels),
            (_, Some(group), _) if !connection.is_secure() => {
                Route::Ports(Box::new(Ports::join(self.outbound, group, local.ip()).await?))
            }
            (_, _, Some((ports, _))) => {
                Route::Ports(Box::new(ports.open_to(self.outbound, camera.ip(), &transport).await))
            }
            _ => Route::Channels(channels),
        })
    }
}

async fn describe(connection: &mut Connection) -> Result<(Urls, Selection), Failure> {
    let url = connection.url.to_string();
    match timeout(OPTIONS_TIMEOUT, connection.request("OPTIONS", &url, None)).await {
        Ok(Ok(response)) => connection.session.options(&unless_redirect(response)?),
        Ok(Err(Error::Request(..))) | Err(_) => connection.reconnect().await?,
        Ok(Err(error)) => return Err(error.into()),
    }
    let (response, _) = request(connection, "DESCRIBE", vec![url], Some(("Accept", "application/sdp"))).await?;
    let description = Description::parse(&response.body);
    let selection = Selection::of(&description).map_err(|codec| codec.map_or(Error::NoTracks, Error::Codec))?;
    Ok((Urls::new(&connection.url, &response, &description), selection))
}
