//! Requests whose body comes late or never, or is refused while it is being sent.

use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
};

/// A request of which only the head has been sent.
pub(super) struct Begun(TcpStream);

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) status: u16,
    /// Of a problem document; otherwise empty.
    pub(super) code: String,
    pub(super) has_retry_after: bool,
}

/// `route` is a method and a path. Without a `length`, the body is chunked.
pub(super) async fn begin(url: &str, route: &str, bearer: &str, length: Option<usize>) -> Begun {
    let mut socket = TcpStream::connect(url.trim_start_matches("http://")).await.unwrap();
    let framing = length.map_or("Transfer-Encoding: chunked".to_owned(), |length| format!("Content-Length: {length}"));
    let head = format!(
        "{route} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {bearer}\r\nContent-Type: application/json\r\n{framing}\r\n\r\n"
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    Begun(socket)
}

impl Begun {
    /// Sends `body` until the answer comes. The body of a successful answer stays unread.
    pub(super) async fn finish(&mut self, body: &[u8]) -> Answer {
        let (reader, mut writer) = self.0.split();
        let write = async {
            // The server may close the connection after an early answer.
            writer.write_all(body).await.ok();
            std::future::pending().await
        };
        let read = async {
            let mut reader = BufReader::new(reader);
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                assert_ne!(reader.read_line(&mut head).await.unwrap(), 0, "no answer");
            }
            let header = |name| head.lines().find_map(|line| line.strip_prefix(name));
            let status = head.split(' ').nth(1).unwrap().parse().unwrap();
            let mut code = String::new();
            if header("content-type: ") == Some("application/problem+json") {
                let mut problem = vec![0; header("content-length: ").unwrap().parse().unwrap()];
                reader.read_exact(&mut problem).await.unwrap();
                let problem: serde_json::Value = serde_json::from_slice(&problem).expect(&head);
                code.push_str(problem["code"].as_str().unwrap());
            }
            Answer { status, code, has_retry_after: header("retry-after: ").is_some() }
        };
        tokio::select! {
            answer = read => answer,
            never = write => never,
        }
    }
}
