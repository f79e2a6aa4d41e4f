//! Downloads to a temporary file, which is renamed once it is complete.

use super::{
    client::{ClientError, refused},
    read::size,
    shown::Progress,
};
use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use supervisor::{ready::root_cause, say};
use tokio::{
    fs::File,
    io::{AsyncReadExt as _, AsyncSeekExt as _, AsyncWriteExt as _},
};

/// Timeouts for connecting and for each read.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// Downloads `url` and returns its size. Only `force` replaces a file, which may be the last copy of a recording.
/// Progress is shown only on a terminal.
pub(super) async fn save(
    url: &str,
    token: &str,
    file: &Path,
    force: bool,
    progress: Progress,
) -> Result<u64, ClientError> {
    let failed = |error: &io::Error| ClientError::File { file: file.to_owned(), why: error.to_string() };
    if file.is_dir() {
        return Err(failed(&io::ErrorKind::IsADirectory.into()));
    }
    let check_free = || {
        if force || file.symlink_metadata().is_err() {
            return Ok(());
        }
        Err(failed(&io::Error::other("it already exists; choose another name, or add --force")))
    };
    check_free()?;
    let mut partial = file.as_os_str().to_owned();
    partial.push(".part");
    let partial = PathBuf::from(partial);
    let saved = tokio::select! {
        saved = write(url, token, &partial, progress) => saved,
        _ = tokio::signal::ctrl_c() => Err(cut_short(url, "Ctrl-C")),
    };
    if progress == Progress::Shown {
        say::status("");
    }
    // The file may have appeared during the download.
    let named = match saved.and_then(|bytes| check_free().map(|()| bytes)) {
        Ok(bytes) => tokio::fs::rename(&partial, file).await.map(|()| bytes).map_err(|error| failed(&error)),
        Err(error) => Err(error),
    };
    if named.is_err() {
        // It is not there if the download never began.
        drop(tokio::fs::remove_file(&partial).await);
    }
    named
}

async fn write(url: &str, token: &str, partial: &Path, progress: Progress) -> Result<u64, ClientError> {
    let ended = |error: reqwest::Error| cut_short(url, &root_cause(&error));
    let failed = |error: io::Error| ClientError::File { file: partial.to_owned(), why: error.to_string() };
    let http = reqwest::Client::builder().no_proxy().connect_timeout(CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT);
    let mut answer = http.build().map_err(ended)?.get(url).bearer_auth(token).send().await.map_err(ended)?;
    if !answer.status().is_success() {
        return Err(refused(answer.status(), &answer.text().await.unwrap_or_default()));
    }
    let mut file = File::create(partial).await.map_err(failed)?;
    let mut bytes = 0;
    let mut shown = String::new();
    while let Some(piece) = answer.chunk().await.map_err(ended)? {
        file.write_all(&piece).await.map_err(failed)?;
        bytes += piece.len() as u64;
        let now = size(bytes);
        if progress == Progress::Shown && now != shown {
            say::status(&now);
            shown = now;
        }
    }
    file.flush().await.map_err(failed)?;
    if is_complete(partial, bytes).await.map_err(failed)? {
        Ok(bytes)
    } else {
        Err(cut_short(url, "the MP4 is incomplete"))
    }
}

/// A proxy can turn a broken response into a clean end. A complete MP4 ends with a whole `mdat` box or, if it is fragmented, `mfra` box.
async fn is_complete(path: &Path, len: u64) -> io::Result<bool> {
    let mut file = File::open(path).await?;
    let mut offset = 0_u64;
    let mut last_kind = *b"mdat";
    while offset.saturating_add(16) <= len {
        file.seek(io::SeekFrom::Start(offset)).await?;
        let size = file.read_u32().await?;
        let kind = file.read_u32().await?.to_be_bytes();
        let size = if size == 1 { file.read_u64().await? } else { size.into() };
        offset = offset.saturating_add(size);
        if size < 8 || kind == last_kind {
            return Ok(offset == len);
        }
        if kind == *b"moof" {
            last_kind = *b"mfra";
        }
    }
    Ok(false)
}

fn cut_short(url: &str, why: &str) -> ClientError {
    ClientError::CutShort { url: url.to_owned(), why: why.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// Answers one request with these bytes, and closes the connection.
    async fn server(answer: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/a.mp4", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let mut client = listener.accept().await.unwrap().0;
            let mut request = vec![0; 4096];
            let len = client.read(&mut request).await.unwrap();
            assert!(String::from_utf8_lossy(&request[..len]).contains("authorization: Bearer secret"));
            client.write_all(answer.as_bytes()).await.unwrap();
        });
        url
    }

    #[tokio::test]
    async fn an_mp4_that_is_cut_anywhere_is_incomplete() {
        let file = std::env::temp_dir().join(format!("keystone-truncated-{}", std::process::id()));
        let plain = "\0\0\0\x08moov\0\0\0\x01mdat\0\0\0\0\0\0\0\x14data";
        let fragmented =
            "\0\0\0\x08moov\0\0\0\x08moof\0\0\0\x10mdatdatadata\0\0\0\x18mfra\0\0\0\x10mfro\0\0\0\0\0\0\0\x18";
        for mp4 in [plain, fragmented] {
            for len in 0..=mp4.len() {
                std::fs::write(&file, &mp4[..len]).unwrap();
                assert_eq!(is_complete(&file, len as u64).await.unwrap(), len == mp4.len(), "{len}");
            }
        }
        std::fs::remove_file(file).unwrap();
    }

    #[tokio::test]
    async fn only_a_whole_and_forced_download_replaces_the_file() {
        kit::tls::install_provider();
        let dir = std::env::temp_dir().join(format!("keystone-download-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let file = dir.join("a.mp4");
        std::fs::write(&file, "before").unwrap();
        let only = |text: &str| {
            assert_eq!(std::fs::read_to_string(&file).unwrap(), text);
            assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 1, "nothing is left beside it");
        };
        let head = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
        for (answer, why) in [
            (format!("{head}5\r\nhello\r\n"), "run the command again"),
            (format!("{head}0\r\n\r\n"), "the MP4 is incomplete"),
            (format!("{head}14\r\nfragments, no index.\r\n0\r\n\r\n"), "the MP4 is incomplete"),
            (
                "HTTP/1.1 404 Not Found\r\ncontent-length: 30\r\n\r\n{\"code\":\"recording-not-found\"}".to_owned(),
                "recording-not-found",
            ),
        ] {
            let failed = save(&server(answer.leak()).await, "secret", &file, true, Progress::Hidden)
                .await
                .unwrap_err()
                .to_string();
            assert!(failed.contains(why), "{failed}");
            only("before");
        }
        let mp4 = "\0\0\0\x18mdat16 bytes of data";
        let whole = format!("{head}18\r\n{mp4}\r\n0\r\n\r\n");
        let url = server(whole.clone().leak()).await;
        let refusal = save(&url, "secret", &file, false, Progress::Hidden).await.unwrap_err().to_string();
        assert!(refusal.contains("add --force"), "{refusal}");
        only("before");
        assert_eq!(save(&url, "secret", &file, true, Progress::Hidden).await.unwrap(), 24);
        only(mp4);
        std::fs::remove_file(&file).unwrap();
        save(&server(whole.leak()).await, "secret", &file, false, Progress::Hidden).await.unwrap();
        only(mp4);
        assert!(
            save("http://127.0.0.1:9", "secret", &dir, true, Progress::Hidden)
                .await
                .unwrap_err()
                .to_string()
                .contains("directory")
        );
        std::fs::remove_dir_all(&dir).unwrap();
    }
}
