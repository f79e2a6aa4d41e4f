//! The authenticated API client. Its address and credentials come from the environment, a login profile, or the local
//! cluster's `admin.json`.

use super::{
    address::{bare_token, find_api},
    login::profile_file,
    profile::{ApiOrClient, Profile, TokenStatus},
    version,
};
use crate::cli::ApiArgs;
use proto::api::Page;
use reqwest::{Method, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::path::{Path, PathBuf};
use supervisor::{
    admin::{self, Admin},
    api::{Api, ApiError},
    config::Config,
};

/// Why a command failed. Each message includes a remedy.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No address or credentials are configured.
    #[error(
        "no cluster configured: sign in to one with `keystone login URL`, set KEYSTONE_API and KEYSTONE_TOKEN, or start one with `keystone up` and use the same --data"
    )]
    NoCluster,
    #[error("the cluster in {} has not started yet: start it with `keystone up` and the same --data", folder.display())]
    NotStarted { folder: PathBuf },
    /// Two clusters are configured, and neither was selected.
    #[error(
        "found both a local cluster in {} and a login to {api}: choose one with --data {} or --profile {}",
        folder.display(), folder.display(), super::profile::DEFAULT
    )]
    Ambiguous { folder: PathBuf, api: String },
    #[error("a profile name may contain only letters, digits, - and _")]
    ProfileName,
    #[error("cannot find the configuration directory: set HOME or XDG_CONFIG_HOME")]
    NoHome,
    /// Does not quote the address, which may contain a password.
    #[error("invalid cluster address: expected a URL without credentials, such as https://media.example")]
    Address,
    #[error("no Keystone API found at {address}: use the address of the web UI, such as https://media.example")]
    NoApi { address: String },
    #[error("KEYSTONE_TOKEN must be one access token or API key, without quotes, spaces or line breaks")]
    Token,
    #[error("this account needs a two-factor code: enter it at the prompt, or pipe it as the line after the password")]
    CodeNeeded,
    #[error("you are signed out{}: run `keystone login URL`", base.as_ref().map(|base| format!(" of {base}")).unwrap_or_default())]
    SignedOut { base: Option<String> },
    /// `KEYSTONE_TOKEN` is set without `KEYSTONE_API`.
    #[error(
        "KEYSTONE_TOKEN is set and KEYSTONE_API is not: set it to the cluster's address, such as https://media.example"
    )]
    NoAddress,
    #[error("KEYSTONE_API is set and KEYSTONE_TOKEN is not: set it to an API key, or run `keystone login URL`")]
    NoToken,
    #[error(
        "cannot connect to {base} ({why}): check the address, and start it with http:// if the cluster has no HTTPS"
    )]
    HttpsAssumed { base: String, why: String },
    /// A file cannot be read or written.
    #[error("{} can't be used: {why}", file.display())]
    File { file: PathBuf, why: String },
    #[error("cannot connect to {base} ({why}): check the address, and that the cluster is running")]
    Unreachable { base: String, why: String },
    #[error("the certificate of {base} has an unknown issuer: {UNKNOWN_ISSUER_REMEDY}")]
    UnknownIssuer { base: String },
    /// The token or password is no longer valid.
    #[error("{base} rejected the credentials: sign in with `keystone login`, or renew KEYSTONE_TOKEN")]
    Unknown { base: String },
    #[error(
        "this account may not do this. A stream's commands need its owner or a manager, and the cluster's are for administrators only: create one with `control-api admin create`"
    )]
    NotAdmin,
    /// control-api returned an error.
    #[error("{code}: {detail}")]
    Refused {
        /// The stable code of the problem document, or the status.
        code: String,
        detail: String,
        status: StatusCode,
        /// The error's entry in the manual: a URL, or a path while the web UI's origin is unknown.
        docs: Option<String>,
    },
    #[error("the download of {url} ended early ({why}), and nothing was saved: run the command again")]
    CutShort { url: String, why: String },
    /// A response cannot be read, and the server runs another minor version.
    #[error(
        "the cluster runs Keystone {server}, and this command is version {}: use a `keystone` of the cluster's minor version",
        version::OWN
    )]
    OtherVersion { server: String },
    /// The response does not match control-api's format.
    #[error("{0}")]
    UnexpectedResponse(String),
}

impl ClientError {
    /// Where the installation's manual explains this error, if the server said so.
    pub fn manual_link(&self) -> Option<&str> {
        if let Self::Refused { docs, .. } = self { docs.as_deref() } else { None }
    }

    /// Completes the link to the manual with the web UI's origin.
    pub(super) fn with_origin(mut self, origin: Option<&str>) -> Self {
        if let Self::Refused { docs: Some(link), .. } = &mut self
            && link.starts_with('/')
            && let Some(origin) = origin
        {
            link.insert_str(0, origin.trim_end_matches('/'));
        }
        self
    }
}

/// How to renew the access token. It expires after 15 min, and a drain can take longer.
#[derive(Debug)]
enum Renewal {
    Never,
    Admin(Admin),
    Profile(Profile),
}

/// The items of all pages of a list.
#[derive(Debug)]
pub(crate) struct List<T> {
    pub(crate) items: Vec<T>,
    /// The same items as they were sent, for `--json`.
    pub(crate) json: Value,
    /// There were more than the limit.
    pub(crate) is_truncated: bool,
}

/// An authenticated client of control-api.
#[derive(Debug)]
pub(crate) struct ApiClient {
    api: Api,
    base: String,
    again: Renewal,
    /// The data directory, if the cluster is on this machine.
    folder: PathBuf,
}

impl ApiClient {
    /// Finds the cluster and signs in.
    pub(crate) async fn open(args: &ApiArgs, config: &Config) -> Result<Self, ClientError> {
        let folder = folder(args, config);
        let (base, again) = match (&config.api, &config.token) {
            (Some(base), Some(token)) => {
                let token = bare_token(token)?;
                let base = find_api(base).await?;
                return Ok(Self { api: Api::new(&base).with_bearer(token), base, again: Renewal::Never, folder });
            }
            (None, Some(_)) => return Err(ClientError::NoAddress),
            (base, None) => match sign_in_of(args, config)? {
                Renewal::Admin(Admin { token: None, .. }) => return Err(ClientError::NotStarted { folder }),
                Renewal::Admin(admin) => match base {
                    Some(base) => {
                        let api = find_api(base).await?;
                        (api.clone(), Renewal::Admin(Admin { api, ..admin }))
                    }
                    None => (admin.api.clone(), Renewal::Admin(admin)),
                },
                Renewal::Profile(profile) => (profile.api.clone(), Renewal::Profile(profile)),
                Renewal::Never => return Err(ClientError::NoCluster),
            },
        };
        let mut client = Self { api: Api::new(&base), base, again, folder };
        client.sign_in(TokenStatus::Untried).await?;
        Ok(client)
    }

    /// The base of the API, before `/v1`.
    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    /// The origin of the web UI, if it is known.
    pub(crate) fn web_origin(&self) -> Option<&str> {
        match &self.again {
            Renewal::Admin(Admin { web: Some(origin), .. }) => Some(origin),
            Renewal::Admin(_) | Renewal::Profile(_) | Renewal::Never => self.base.strip_suffix("/api"),
        }
    }

    pub(crate) async fn put(&mut self, path: &str, body: &Value) -> Result<Value, ClientError> {
        self.ask(Method::PUT, path, Some(body)).await
    }

    pub(crate) async fn get(&mut self, path: &str) -> Result<Value, ClientError> {
        self.ask(Method::GET, path, None).await
    }

    pub(crate) async fn post(&mut self, path: &str, body: &Value) -> Result<Value, ClientError> {
        self.ask(Method::POST, path, Some(body)).await
    }

    pub(crate) async fn upload(&mut self, path: &str, csv: &[u8]) -> Result<Value, ClientError> {
        self.signed_in(async |api| api.upload(path, csv.to_vec()).await).await
    }

    pub(crate) async fn patch(&mut self, path: &str, body: &Value) -> Result<Value, ClientError> {
        self.ask(Method::PATCH, path, Some(body)).await
    }

    pub(crate) async fn delete(&mut self, path: &str) -> Result<(), ClientError> {
        self.ask(Method::DELETE, path, None).await.map(|_| ())
    }

    /// Gets a resource that `--json` does not print.
    pub(crate) async fn read<T: DeserializeOwned>(&mut self, path: &str) -> Result<T, ClientError> {
        let response = self.get(path).await?;
        self.parse(&response).await
    }

    /// Converts a response to its `proto` type. Only a failure makes a request, for the server's version.
    pub(crate) async fn parse<T: DeserializeOwned>(&self, response: &Value) -> Result<T, ClientError> {
        match T::deserialize(response) {
            Ok(parsed) => Ok(parsed),
            Err(error) => Err(version::explain_unreadable(&self.api, error.to_string()).await),
        }
    }

    /// Gets up to `limit` items of a list, page by page.
    pub(crate) async fn list<T: DeserializeOwned>(&mut self, path: &str, limit: usize) -> Result<List<T>, ClientError> {
        let mut page: Page<Value> = self.read(path).await?;
        let mut items = page.items;
        while items.len() <= limit
            && let Some(cursor) = page.next_cursor
        {
            page = self.read(&format!("{path}{}cursor={cursor}", query_separator(path))).await?;
            items.extend(page.items);
        }
        let is_truncated = items.len() > limit;
        items.truncate(limit);
        let json = Value::Array(items);
        Ok(List { items: self.parse(&json).await?, json, is_truncated })
    }

    async fn ask(&mut self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, ClientError> {
        self.signed_in(async |api| api.value(method.clone(), path, body).await).await
    }

    /// Repeats a request if the access token has expired.
    async fn signed_in(
        &mut self,
        request: impl AsyncFn(&Api) -> Result<Value, ApiError>,
    ) -> Result<Value, ClientError> {
        match request(&self.api).await {
            Err(ApiError::Status { status: StatusCode::UNAUTHORIZED, .. }) if !matches!(self.again, Renewal::Never) => {
                self.sign_in(TokenStatus::Refused).await?;
                request(&self.api).await.map_err(|error| self.explain(error))
            }
            result => result.map_err(|error| self.explain(error)),
        }
    }

    async fn sign_in(&mut self, token: TokenStatus) -> Result<(), ClientError> {
        let base = Some(self.base.clone());
        match &mut self.again {
            Renewal::Never => {}
            Renewal::Admin(admin) => {
                // A restarted cluster has a new token.
                if token == TokenStatus::Refused
                    && let Some(current) = read_admin(&self.folder)?
                {
                    admin.token = current.token;
                }
                self.api = admin.connect().await.map_err(|error| explain(&self.base, error))?;
            }
            Renewal::Profile(profile) => match profile.client(token).await {
                Ok(api) => self.api = api,
                Err(ApiOrClient::Api(ApiError::Status { status: StatusCode::UNAUTHORIZED, .. })) => {
                    return Err(ClientError::SignedOut { base });
                }
                Err(ApiOrClient::Api(ApiError::Body { why, .. })) => {
                    return Err(version::explain_unreadable(&self.api, why).await);
                }
                Err(ApiOrClient::Api(error)) => return Err(explain(&self.base, error)),
                Err(ApiOrClient::Client(error)) => return Err(error),
            },
        }
        Ok(())
    }

    fn explain(&self, error: ApiError) -> ClientError {
        explain(&self.base, error).with_origin(self.web_origin())
    }
}

pub(crate) const UNKNOWN_ISSUER_REMEDY: &str =
    "add a private CA to this machine's trust store, or append the intermediate certificates to the server's";

/// `error` is the text of a connection error's root cause.
pub(crate) fn is_unknown_issuer(error: &str) -> bool {
    error.contains("UnknownIssuer")
}

/// Converts a failed call into an error with a remedy.
pub(crate) fn explain(base: &str, error: ApiError) -> ClientError {
    match error {
        ApiError::Transport { why, .. } if is_unknown_issuer(&why) => {
            ClientError::UnknownIssuer { base: base.to_owned() }
        }
        ApiError::Transport { why, .. } => ClientError::Unreachable { base: base.to_owned(), why },
        ApiError::Status { status: StatusCode::UNAUTHORIZED, body, .. }
            if !["bad-login", "wrong-code"].iter().any(|code| body.contains(code)) =>
        {
            ClientError::Unknown { base: base.to_owned() }
        }
        ApiError::Status { status: StatusCode::FORBIDDEN, body, .. } if body.contains("\"forbidden\"") => {
            ClientError::NotAdmin
        }
        ApiError::Status { status, body, .. } => refused(status, &body).with_origin(base.strip_suffix("/api")),
        ApiError::Body { .. } => ClientError::UnexpectedResponse(error.to_string()),
    }
}

/// The credentials that were selected, or else the only ones available.
fn sign_in_of(args: &ApiArgs, config: &Config) -> Result<Renewal, ClientError> {
    let folder = folder(args, config);
    if args.data.is_some() {
        return read_admin(&folder)?.map(Renewal::Admin).ok_or(ClientError::NoCluster);
    }
    let named = args.profile.is_some() || config.profile.is_some();
    let profile = match profile_file(args, config) {
        Ok(file) => Profile::read(&file)?,
        Err(ClientError::NoHome) if !named => None,
        Err(error) => return Err(error),
    };
    if named {
        return profile.map(Renewal::Profile).ok_or(ClientError::SignedOut { base: None });
    }
    match (read_admin(&folder)?, profile) {
        (Some(admin), Some(profile)) if admin.api != profile.api => {
            Err(ClientError::Ambiguous { folder, api: profile.api })
        }
        (Some(admin), None) => Ok(Renewal::Admin(admin)),
        (_, Some(profile)) => Ok(Renewal::Profile(profile)),
        (None, None) if config.api.is_some() => Err(ClientError::NoToken),
        (None, None) => Err(ClientError::NoCluster),
    }
}

/// Whether commands go to a cluster of `keystone login` instead of one on this machine.
pub(crate) fn uses_profile(args: &ApiArgs, config: &Config) -> bool {
    config.token.is_none()
        && matches!(sign_in_of(args, config), Ok(Renewal::Profile(_)) | Err(ClientError::SignedOut { .. }))
}

fn query_separator(path: &str) -> char {
    if path.contains('?') { '&' } else { '?' }
}

/// Builds an error from a problem document.
pub(super) fn refused(status: StatusCode, body: &str) -> ClientError {
    let problem: Value = serde_json::from_str(body).unwrap_or_default();
    let text = |name: &str| problem[name].as_str().map(str::to_owned);
    let code = text("code").unwrap_or_else(|| status.to_string());
    let words = [text("detail"), text("title")].into_iter().flatten().next();
    ClientError::Refused { code, detail: words.unwrap_or_else(|| body.to_owned()), status, docs: text("docs") }
}

/// The data directory of the selected cluster.
pub(crate) fn folder(args: &ApiArgs, config: &Config) -> PathBuf {
    match (&args.data, std::env::current_dir()) {
        (Some(data), _) => data.clone(),
        (None, Ok(here)) => supervisor::paths::default_data_dir(&here, config),
        (None, Err(_)) => PathBuf::from(".keystone"),
    }
}

/// The administrator of a cluster that `keystone up` started; `None` when there is none.
fn read_admin(folder: &Path) -> Result<Option<Admin>, ClientError> {
    let file = folder.join(admin::FILE);
    match std::fs::read(&file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ClientError::File { file, why: error.to_string() }),
        // The reason could quote the password.
        Ok(bytes) => serde_json::from_slice(&bytes)
            .map(Some)
            .map_err(|_| ClientError::File { file, why: "it is damaged; `keystone up` writes it again".to_owned() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_to_the_manual_gets_an_origin_once_and_is_not_in_the_message() {
        let body = r#"{"code":"busy","detail":"wait","docs":"/docs/errors.html#control-busy"}"#;
        let error = refused(StatusCode::SERVICE_UNAVAILABLE, body).with_origin(Some("https://a.example"));
        let error = error.with_origin(Some("https://b.example"));
        assert_eq!(error.manual_link(), Some("https://a.example/docs/errors.html#control-busy"));
        assert_eq!(error.to_string(), "busy: wait");
        assert_eq!(refused(StatusCode::SERVICE_UNAVAILABLE, r#"{"code":"busy"}"#).manual_link(), None);
    }

    #[test]
    fn an_error_uses_the_text_of_the_problem_document() {
        let body = r#"{"code":"node-not-found","title":"No such node","detail":"there is no node x"}"#;
        assert_eq!(refused(StatusCode::NOT_FOUND, body).to_string(), "node-not-found: there is no node x");
        assert_eq!(refused(StatusCode::BAD_GATEWAY, "oops").to_string(), "502 Bad Gateway: oops");
    }

    #[test]
    fn a_private_ca_is_not_reported_as_a_stopped_cluster() {
        let why = "invalid peer certificate: UnknownIssuer".to_owned();
        let error = explain("https://a", ApiError::Transport { method: Method::GET, url: String::new(), why });
        assert!(error.to_string().contains("trust store"), "{error}");
    }

    #[test]
    fn a_missing_scope_is_distinguished_from_a_missing_role() {
        let explained = |body: &str| {
            let method = Method::GET;
            let url = String::new();
            let body = body.to_owned();
            explain("", ApiError::Status { method, url, status: StatusCode::FORBIDDEN, body }).to_string()
        };
        assert!(explained(r#"{"code":"forbidden"}"#).contains("administrators only"));
        let scope = r#"{"code":"scope-missing","detail":"this API key needs the scope webhooks:read"}"#;
        assert_eq!(explained(scope), "scope-missing: this API key needs the scope webhooks:read");
    }

    #[test]
    fn a_missing_or_damaged_file_gives_a_remedy_and_no_secret() {
        let dir = std::env::temp_dir().join(format!("keystone-door-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        assert!(read_admin(&dir).unwrap().is_none());
        std::fs::write(dir.join("admin.json"), r#"{"password":"hunter22"#).unwrap();
        let damaged = read_admin(&dir).unwrap_err().to_string();
        assert!(damaged.contains("damaged") && !damaged.contains("hunter22"), "{damaged}");
        std::fs::remove_dir_all(&dir).unwrap();
    }
}
