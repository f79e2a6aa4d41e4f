//! An RTMP server with Adobe's login. It sends no `NetStream.Play.Start`.

use crate::{
    files::Files,
    server::{PASSWORD, Server, Socket, USER},
};
use anyhow::{Context as _, ensure};
use data_encoding::BASE64;
use md5::{Digest as _, Md5};
use std::{net::SocketAddr, sync::Arc};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const HANDSHAKE_LEN: usize = 1_536;
const CHUNK_LEN: usize = 128;
const COMMAND: u8 = 20;
const SALT: &str = "c2Fs+A==";
const CHALLENGE: &str = "Y2hh/A==";

/// Plays the `flv` of [`Files`] at any path, on the loopback interface.
#[derive(Debug)]
pub struct RtmpServer(Server);

impl RtmpServer {
    pub async fn start(files: Arc<Files>) -> anyhow::Result<Self> {
        Server::start(([127, 0, 0, 1], 0).into(), None, move |socket, _| serve(socket, files.clone())).await.map(Self)
    }

    pub const fn address(&self) -> SocketAddr {
        self.0.address
    }
}

/// An AMF0 string. A property's name lacks the first byte.
fn text(text: &str) -> Vec<u8> {
    [&[2], &(text.len() as u64).to_be_bytes()[6..], text.as_bytes()].concat()
}

fn message(kind: u8, timestamp: &[u8], body: &[u8]) -> Vec<u8> {
    let chunks = body.chunks(CHUNK_LEN).collect::<Vec<_>>().join(&0xC3);
    [&[3], timestamp, &(body.len() as u64).to_be_bytes()[5..], &[kind, u8::from(kind != COMMAND), 0, 0, 0], &chunks]
        .concat()
}

/// Waits for a command, and returns its transaction ID.
async fn expect(socket: &mut impl Socket, name: &str) -> anyhow::Result<[u8; 9]> {
    let mut seen = Vec::new();
    let mut transaction = [0; 9];
    while !seen.ends_with(&text(name)) {
        seen.push(socket.read_u8().await?);
    }
    socket.read_exact(&mut transaction).await?;
    Ok(transaction)
}

fn refusal(connect: &str) -> Option<String> {
    let field = |name| connect.split(['?', '&', '\0']).find_map(|field| field.strip_prefix(name));
    let hash = |text: String| BASE64.encode(&Md5::digest(text));
    let secret = hash(format!("{USER}{SALT}{PASSWORD}"));
    match (field("user="), field("challenge=").zip(field("response="))) {
        (None, _) => Some("[ AccessManager.Reject ] : [ code=403 need auth; authmod=adobe ] : ".to_owned()),
        (Some(user), None) => Some(format!(
            "[ authmod=adobe ] : ?reason=needauth&user={user}&salt={SALT}&challenge={CHALLENGE}&opaque={CHALLENGE}"
        )),
        (_, Some((own, response))) if response == hash(format!("{secret}{CHALLENGE}{own}")) => None,
        _ => Some("[ authmod=adobe ] : ?reason=authfailed".to_owned()),
    }
}

async fn serve(mut socket: Box<dyn Socket>, files: Arc<Files>) -> anyhow::Result<()> {
    let mut hello = vec![0; 1 + HANDSHAKE_LEN];
    let mut connect = Vec::new();
    socket.read_exact(&mut hello).await?;
    socket.write_all(&[&[3], &[0; HANDSHAKE_LEN][..], &hello[1..]].concat()).await?;
    let transaction = expect(&mut socket, "connect").await?;
    while !connect.ends_with(&[0, 0, 9]) {
        ensure!(socket.read_buf(&mut connect).await? > 0, "the client has left");
        connect.retain(|byte| *byte != 0xC3);
    }
    let command = |name, transaction: &[u8], value: &[u8]| {
        message(COMMAND, &[0; 3], &[&text(name), transaction, &[5], value].concat())
    };
    if let Some(description) = refusal(&String::from_utf8_lossy(&connect)) {
        let fields = [("level", "error"), ("code", "NetConnection.Connect.Rejected"), ("description", &description)];
        let fields = fields.map(|(name, value)| [&text(name)[1..], &text(value)].concat()).concat();
        return Ok(socket.write_all(&command("_error", &transaction, &[&[3], &*fields, &[0, 0, 9]].concat())).await?);
    }
    socket.write_all(&command("_result", &transaction, &[5])).await?;
    let transaction = expect(&mut socket, "createStream").await?;
    socket.write_all(&command("_result", &transaction, &[&[0], &1_f64.to_be_bytes()[..]].concat())).await?;
    expect(&mut socket, "play").await?;
    let mut tags = &files.get("flv").context("no FLV file")?[13..];
    while let [kind, a, b, c, ..] = *tags {
        let end = 11 + u32::from_be_bytes([0, a, b, c]) as usize;
        socket.write_all(&message(kind, &tags[4..7], &tags[11..end])).await?;
        tags = &tags[end + 4..];
    }
    socket.shutdown().await?;
    tokio::io::copy(&mut socket, &mut tokio::io::sink()).await?;
    Ok(())
}
