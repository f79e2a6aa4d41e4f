//! The disk for recordings, which can be filled, and an S3 server on the clients' side.

use crate::{
    matrix::{ffmpeg, poll},
    scenarios::installation::{CLIENTS, shell},
};
use anyhow::Context as _;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    process::Child,
};

const DISK: &str = "/run/disk";
const BUCKETS: &str = "/run/buckets";
const S3_SERVER: &str = "127.0.0.1:9000";
const S3_KEY: &str = "month-of-cameras";
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// All PUT requests, and those of segments.
type Puts = Arc<[AtomicU32; 2]>;

pub(super) struct Storage {
    /// Where the store's files are.
    pub(super) folder: PathBuf,
    /// Separated by spaces.
    pub(super) settings: String,
    s3: Option<(Child, Puts)>,
}

impl Storage {
    pub(super) async fn start(uses_s3: bool, logs: &Path) -> anyhow::Result<Self> {
        let script = format!(
            "mkdir -p {DISK} {BUCKETS}/recordings; mount -t tmpfs -o size=512m,nr_inodes=1m disk {DISK}; mkdir -m 777 {DISK}/recordings"
        );
        shell(&script, &[]).await?;
        let spool = format!("RECORDINGS_SPOOL={DISK}/spool");
        if !uses_s3 {
            let settings = format!("{spool} RECORDINGS_URL=file://{DISK}/recordings");
            return Ok(Self { folder: Path::new(DISK).join("recordings"), settings, s3: None });
        }
        let args = format!("serve s3 --addr {S3_SERVER} --auth-key {S3_KEY},{S3_KEY} --dir-cache-time 1s {BUCKETS}");
        let server = ffmpeg::spawn(&mut ffmpeg::program("rclone", &args), &logs.join("rclone.log"))?;
        poll(START_TIMEOUT, async || TcpStream::connect(S3_SERVER).await.ok())
            .await
            .context("rclone does not serve S3")?;
        let listener = TcpListener::bind((CLIENTS, 0)).await?;
        let puts = Puts::default();
        let settings = format!(
            "{spool} RECORDINGS_URL=s3://recordings AWS_ENDPOINT_URL=http://{} AWS_ALLOW_HTTP=true AWS_REGION=us-east-1 \
             AWS_ACCESS_KEY_ID={S3_KEY} AWS_SECRET_ACCESS_KEY={S3_KEY}",
            listener.local_addr()?
        );
        let s3 = Some((server, puts.clone()));
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(client, puts.clone()));
            }
        });
        Ok(Self { folder: Path::new(BUCKETS).join("recordings"), settings, s3 })
    }

    /// Since the last call: all PUT requests, and those of segments. `None` for a folder.
    pub(super) fn take_puts(&self) -> Option<[u32; 2]> {
        self.s3.as_ref().map(|(_, puts)| puts.each_ref().map(|count| count.swap(0, Relaxed)))
    }

    /// The bytes of each of a stream's recordings.
    pub(super) fn sizes(&self, stream: &str) -> Vec<u64> {
        sizes(&self.folder.join(stream))
    }
}

fn sizes(folder: &Path) -> Vec<u64> {
    let size = |entry: fs::DirEntry| {
        let metadata = entry.metadata().ok()?;
        Some(if metadata.is_dir() { sizes(&entry.path()).iter().sum() } else { metadata.len() })
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(size).collect()
}

/// Another program takes the last byte of the disk, or frees its file.
pub(super) async fn set_full(is_full: bool) -> anyhow::Result<()> {
    shell(&format!("{}{DISK}/ballast", if is_full { "! head -c 512M /dev/zero >" } else { "rm " }), &[]).await
}

/// The client does not pipeline, so each request begins a read.
async fn forward(mut client: TcpStream, puts: Puts) -> std::io::Result<()> {
    let mut server = TcpStream::connect(S3_SERVER).await?;
    client.set_nodelay(true).and(server.set_nodelay(true))?;
    let (mut requests, mut to_client) = client.split();
    let (mut responses, mut to_server) = server.split();
    let upload = async {
        let mut buffer = vec![0; 64 * 1024];
        while let length @ 1.. = requests.read(&mut buffer).await? {
            if let Some(path) =
                buffer[..length].strip_prefix(b"PUT /").and_then(|rest| rest.split(|byte| *byte == b' ').next())
            {
                puts[0].fetch_add(1, Relaxed);
                puts[1].fetch_add(path.ends_with(b".m4s").into(), Relaxed);
            }
            to_server.write_all(&buffer[..length]).await?;
        }
        Ok(())
    };
    tokio::select! {
        result = upload => result,
        result = tokio::io::copy(&mut responses, &mut to_client) => result.map(drop),
    }
}
