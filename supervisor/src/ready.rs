//! Readiness checks for children. Each is one short attempt, which the supervisor repeats until a deadline.

use std::{
    fmt,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
};
use tokio_postgres::{Client, NoTls};

/// Short, because a server on loopback either responds at once or has not started.
pub(crate) const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// More than Redis's one-line replies to `AUTH` and a command.
const REPLY_BYTES_MAX: u64 = 1_024;

/// A readiness condition.
#[derive(Clone)]
pub enum Ready {
    /// The process has started, which is enough for a one-off command.
    Running,
    /// A session can be opened.
    Postgres { url: String },
    /// PING is answered with PONG.
    Redis { address: SocketAddr, password: String },
    /// `GET` answers 200.
    Http { url: String },
    /// `GET` answers 200, with a certificate from the CA in the PEM file `root`.
    Https { url: String, root: PathBuf },
    /// `GET` answers with SRS's JSON and `"code": 0`.
    Srs {
        /// `/api/v1/versions` of the node.
        url: String,
    },
}

impl fmt::Debug for Ready {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Running => f.write_str("its start"),
            Self::Postgres { .. } => f.write_str("a PostgreSQL session"),
            Self::Redis { address, .. } => write!(f, "PONG from {address}"),
            Self::Http { url } | Self::Https { url, .. } => write!(f, "200 from {url}"),
            Self::Srs { url } => write!(f, "code 0 from {url}"),
        }
    }
}

impl Ready {
    pub async fn probe(&self) -> Result<(), String> {
        let probe = async {
            match self {
                Self::Running => Ok(()),
                Self::Postgres { url } => connect(url).await.map(|_| ()).map_err(|error| error.to_string()),
                Self::Redis { address, password } => redis(*address, password).await,
                Self::Http { url } => http(client_for(url)?, url).await.map(|_| ()),
                Self::Https { url, root } => http(client_trusting(root)?, url).await.map(|_| ()),
                Self::Srs { url } => srs(url).await,
            }
        };
        tokio::time::timeout(CHECK_TIMEOUT, probe)
            .await
            .unwrap_or_else(|_| Err(format!("no answer in {CHECK_TIMEOUT:?}")))
    }
}

/// Connects to PostgreSQL. The connection's task ends when the client is dropped.
pub async fn connect(url: &str) -> Result<Client, tokio_postgres::Error> {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(async move {
        // The client's own calls report what went wrong.
        drop(connection.await);
    });
    Ok(client)
}

async fn redis(address: SocketAddr, password: &str) -> Result<(), String> {
    let reply = ask_redis(address, password, "PING").await?;
    if reply == "+PONG" { Ok(()) } else { Err(format!("it answered {reply:?}")) }
}

/// Sends an inline command, and returns the first line of its reply.
pub(crate) async fn ask_redis(address: SocketAddr, password: &str, command: &str) -> Result<String, String> {
    let exchange = async {
        let mut socket = TcpStream::connect(address).await?;
        socket.write_all(format!("AUTH {password}\r\n{command}\r\n").as_bytes()).await?;
        let mut replies = BufReader::new(socket.take(REPLY_BYTES_MAX)).lines();
        match replies.next_line().await? {
            Some(reply) if reply == "+OK" => replies.next_line().await,
            refusal => Ok::<_, std::io::Error>(refusal),
        }
    };
    let reply = exchange.await.map_err(|error| error.to_string())?;
    reply.ok_or_else(|| "it closed the connection".to_owned())
}

async fn http(client: reqwest::Client, url: &str) -> Result<bytes::Bytes, String> {
    let response = client.get(url).send().await.map_err(|error| root_cause(&error))?;
    let status = response.status();
    let body = response.bytes().await.map_err(|error| root_cause(&error))?;
    if status == reqwest::StatusCode::OK {
        Ok(body)
    } else {
        Err(format!("{status}: {}", String::from_utf8_lossy(&body).chars().take(200).collect::<String>()))
    }
}

async fn srs(url: &str) -> Result<(), String> {
    let body = http(client(), url).await?;
    let value: serde_json::Value = serde_json::from_slice(&body).map_err(|error| error.to_string())?;
    if value["code"] == 0 { Ok(()) } else { Err(format!("it answered {value}")) }
}

/// Nothing is pooled: SRS holds a connection open and then serves two sessions as one client.
/// It speaks plain HTTP, so it need not parse the system's root certificates.
fn client() -> reqwest::Client {
    reqwest::Client::builder()
        .tls_certs_only([])
        .no_proxy()
        .pool_max_idle_per_host(0)
        .build()
        .expect("a client without certificates of its own can always be built")
}

/// Anything but a local service may use TLS, or redirect to it.
fn client_for(url: &str) -> Result<reqwest::Client, String> {
    if url.starts_with("http://127.0.0.1:") {
        return Ok(client());
    }
    reqwest::Client::builder().no_proxy().build().map_err(|error| root_cause(&error))
}

fn client_trusting(root: &Path) -> Result<reqwest::Client, String> {
    let pem = std::fs::read(root).map_err(|error| format!("{}: {error}", root.display()))?;
    let root = reqwest::Certificate::from_pem(&pem).map_err(|error| root_cause(&error))?;
    reqwest::Client::builder().no_proxy().tls_certs_only([root]).build().map_err(|error| root_cause(&error))
}

/// The innermost error: `reqwest`'s own text only says that sending failed.
pub fn root_cause(error: &dyn std::error::Error) -> String {
    let mut inner = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    inner.to_string()
}
