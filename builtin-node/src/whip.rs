//! `POST` and `DELETE` of `/rtc/v1/whip/` and `/rtc/v1/whep/`, as in SRS 5.
//!
//! Publishing creates the session and takes the name before `on_publish`; a rejected publisher keeps the name until it
//! times out. Playback sends `on_play` before it creates the session. Failures get no response.
//!
//! Source: SRS 5.0.216 `srs_app_rtc_api.cpp`.

use super::{
    command::{Command, Joining},
    http::{Call, HandlerResult, Hangup, empty, reply},
    query::{Query, stream_url},
    registry::{Client, Kind, Subject},
    shared::Node,
};
use hyper::{
    Method, StatusCode,
    header::{self, HeaderValue},
};
use proto::{session::Role, srs::hook::Action, wire::sdp::Offer};
use std::time::Instant;
use str0m::{Candidate, IceCreds, Rtc, change::SdpOffer};

/// Lengths SRS allows for `ice-ufrag` and `ice-pwd` in a query.
const UFRAG_LENGTH: std::ops::RangeInclusive<usize> = 4..=32;
const PWD_LENGTH: std::ops::RangeInclusive<usize> = 22..=32;

pub(crate) async fn handle(node: Node, call: Call) -> HandlerResult {
    let query = Query::parse(&call.query);
    if call.method == Method::DELETE {
        return delete(&node, &query).await;
    }
    let role = if call.path.ends_with("/whep/") { Role::Play } else { Role::Publish };
    let refused = |error: &dyn std::fmt::Display| {
        tracing::info!(%error, "offer rejected");
        Hangup
    };
    // Validates by SRS's rules. SRS does not report the reason either.
    let inspected = Offer::inspect(&call.body, role).map_err(|error| refused(&error))?;
    let remote_ufrag = inspected.ufrag();
    // So that the answer is DTLS-passive, like SRS's.
    let sdp = String::from_utf8_lossy(&call.body).replace("a=setup:actpass", "a=setup:active");
    let offer = SdpOffer::from_sdp_string(&sdp).map_err(|error| refused(&error))?;
    let creds = credentials(&node, &query, remote_ufrag)?;
    let session = format!("{}:{remote_ufrag}", creds.ufrag);
    let mut rtc = rtc(&node, creds)?;
    let answer = rtc.sdp_api().accept_offer(offer).map_err(|error| refused(&error))?;
    let client = client(&node, &call, &query, role, session.clone());
    let location = location(&query, &client);
    let joining = Joining {
        client_id: client.subject.client_id.clone(),
        url: client.subject.url.clone(),
        role,
        session,
        rtc,
        traffic: std::sync::Arc::clone(&client.traffic),
        kicked: client.cancel.clone(),
    };
    admit(&node, client, role).await?;
    node.sfu.send(Command::Join(Box::new(joining))).await.map_err(|_| Hangup)?;
    let mut response = reply(StatusCode::CREATED, "application/sdp", answer.to_sdp_string())?;
    response.headers_mut().insert(header::LOCATION, location.map_err(|_| Hangup)?);
    Ok(response)
}

/// Registers the client and sends its hook. The order depends on the role.
async fn admit(node: &Node, client: Client, role: Role) -> Result<(), Hangup> {
    let subject = client.subject.clone();
    match role {
        Role::Play => {
            if !node.hooks.ask(Action::OnPlay, &subject).await {
                return Err(Hangup);
            }
            node.registry().add(client).map_err(|_| Hangup)
        }
        Role::Publish => {
            {
                let mut registry = node.registry();
                if registry.is_taken(&subject.url) {
                    return Err(Hangup);
                }
                registry.add(client).map_err(|_| Hangup)?;
                registry.take(&subject.client_id).map_err(|_| Hangup)?;
            }
            if node.hooks.ask(Action::OnPublish, &subject).await {
                return Ok(());
            }
            let until = node.now().saturating_add(node.session_timeout);
            node.registry().refuse(&subject.client_id, until);
            Err(Hangup)
        }
    }
}

/// `DELETE` requires the session's token, and succeeds if the session no longer exists.
async fn delete(node: &Node, query: &Query) -> HandlerResult {
    let token = query.get("token").ok_or(Hangup)?;
    let session = query.get("session").ok_or(Hangup)?;
    let found = {
        let registry = node.registry();
        registry.by_session(session).map(|client| (client.subject.client_id.clone(), client.delete_token == token))
    };
    match found {
        Some((_, false)) => Err(Hangup),
        Some((client_id, true)) => {
            node.drop_rtc(&client_id).await;
            Ok(empty())
        }
        None => Ok(empty()),
    }
}

/// The gateway's ICE credentials, else random ones. As in SRS, a ufrag is replaced if its pair is already in use.
fn credentials(node: &Node, query: &Query, remote_ufrag: &str) -> Result<IceCreds, Hangup> {
    let ufrag = query.get("ice-ufrag");
    let pass = query.get("ice-pwd");
    let wrong = ufrag.is_some_and(|value| !UFRAG_LENGTH.contains(&value.len()))
        || pass.is_some_and(|value| !PWD_LENGTH.contains(&value.len()));
    if wrong {
        return Err(Hangup);
    }
    let wanted = ufrag.filter(|ufrag| node.registry().by_session(&format!("{ufrag}:{remote_ufrag}")).is_none());
    Ok(IceCreds {
        ufrag: wanted.map_or_else(|| kit::random::letters(8), str::to_owned),
        pass: pass.map_or_else(|| kit::random::letters(32), str::to_owned),
    })
}

fn rtc(node: &Node, creds: IceCreds) -> Result<Rtc, Hangup> {
    let mut rtc = Rtc::builder()
        .set_ice_lite(true)
        .set_local_ice_credentials(creds)
        .set_dtls_cert(node.certificate.0.clone())
        .clear_codecs()
        .enable_opus(true, false)
        .enable_h264(true)
        .build(Instant::now());
    let candidate = Candidate::host(node.endpoints.rtc, "udp").map_err(|_| Hangup)?;
    rtc.add_local_candidate(candidate).ok_or(Hangup)?;
    Ok(rtc)
}

fn client(node: &Node, call: &Call, query: &Query, role: Role, session: String) -> Client {
    let app = query.app().to_owned();
    let stream = query.stream().to_owned();
    let url = stream_url(&app, &stream);
    let subject = Subject {
        client_id: kit::random::letters(8),
        ip: call.ip(),
        app,
        stream,
        tc_url: String::new(),
        page_url: String::new(),
        param: call.query.clone(),
        url,
    };
    let kind = if role == Role::Publish { Kind::RtcPublish } else { Kind::RtcPlay };
    let mut client = Client::new(subject, kind, node.now());
    client.session = session;
    client.delete_token = kit::random::letters(9);
    client
}

/// Path only, always `/rtc/v1/whip/`, nothing escaped.
fn location(query: &Query, client: &Client) -> Result<HeaderValue, header::InvalidHeaderValue> {
    let app = query.app();
    let stream = query.stream();
    HeaderValue::try_from(format!(
        "/rtc/v1/whip/?action=delete&token={}&app={app}&stream={stream}&session={}",
        client.delete_token, client.session
    ))
}
