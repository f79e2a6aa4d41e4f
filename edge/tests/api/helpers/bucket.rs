//! An S3 bucket in memory that can hang, or refuse reads or deletions.

use super::wire::{self, Reply, Request};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

const METADATA: &str = "x-amz-meta-entry";

#[derive(Default)]
pub(crate) struct BucketState {
    /// The request that put each object.
    pub(crate) objects: BTreeMap<String, Request>,
    pub(crate) puts: usize,
    pub(crate) drops_metadata: bool,
    pub(crate) hangs: bool,
    pub(crate) refuses_deletes: bool,
    /// It refuses to read the objects whose keys contain this.
    pub(crate) unreadable: Option<&'static str>,
}

pub(crate) struct Bucket {
    endpoint: String,
    state: Arc<Mutex<BucketState>>,
}

impl Bucket {
    pub(crate) async fn start() -> Self {
        let state = Arc::new(Mutex::new(BucketState::default()));
        let shared = state.clone();
        let address = wire::serve(move |request| shared.lock().unwrap().respond(request)).await;
        Self { endpoint: format!("http://{address}"), state }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, BucketState> {
        self.state.lock().unwrap()
    }

    pub(crate) fn settings(&self) -> [(&str, &str); 6] {
        [
            ("RECORDINGS_URL", "s3://bucket"),
            ("AWS_ENDPOINT_URL", &self.endpoint),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_REGION", "us-east-1"),
        ]
    }
}

impl BucketState {
    fn respond(&mut self, request: Request) -> Reply {
        let ok = |body: Vec<u8>| Reply::Http(200, vec![("ETag", "\"1\"".to_owned())], body);
        let refuse = |status| Reply::Http(status, Vec::new(), Vec::new());
        let key = request.path.trim_start_matches("/bucket").trim_start_matches('/').to_owned();
        match request.method.as_str() {
            _ if self.hangs => Reply::Hang,
            "PUT" => {
                self.puts += usize::from(!key.starts_with(".keystone"));
                self.objects.insert(key, request);
                ok(Vec::new())
            }
            "GET" if key.is_empty() => {
                let prefix = request.param("prefix").unwrap_or_default().replace("%2F", "/");
                let after = request.param("start-after").unwrap_or_default().replace("%2F", "/");
                let modified = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
                let mut xml = String::new();
                for (key, put) in self.objects.iter().filter(|(key, _)| key.starts_with(&prefix) && **key > after) {
                    xml += &format!("<Contents><Key>{key}</Key><Size>{}</Size>{modified}</Contents>", put.body.len());
                }
                ok(format!("<ListBucketResult>{xml}</ListBucketResult>").into())
            }
            "GET" if self.unreadable.is_some_and(|part| key.contains(part)) => refuse(403),
            "GET" | "HEAD" => {
                let Some(put) = self.objects.get(&key) else { return refuse(404) };
                let metadata =
                    put.headers.get(METADATA).filter(|_| !self.drops_metadata).map(|value| (METADATA, value.clone()));
                Reply::Http(200, metadata.into_iter().chain([("ETag", "\"1\"".to_owned())]).collect(), put.body.clone())
            }
            "POST" if !self.refuses_deletes => {
                let body = String::from_utf8(request.body).unwrap();
                self.objects.retain(|key, _| !body.contains(&format!("<Key>{key}</Key>")));
                let objects = &body[body.find("<Object>").unwrap()..body.find("</Delete>").unwrap()];
                ok(format!("<DeleteResult>{}</DeleteResult>", objects.replace("Object>", "Deleted>")).into())
            }
            _ => refuse(403),
        }
    }
}
