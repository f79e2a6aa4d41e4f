//! Reads and checks a bucket's own variables, such as `AWS_ACCESS_KEY_ID` and `AWS_ENDPOINT_URL`.
//!
//! `object_store` takes them as they are. It panics at the first request if one does not fit into a URL or a header, and its
//! errors quote values.

use actix_web::http::Uri;
use kit::env::Env;
use object_store::{
    ObjectStoreScheme, aws::AmazonS3ConfigKey, azure::AzureConfigKey, gcp::GoogleConfigKey, parse_url_opts,
};
use url::Url;

/// The addresses of services other than the store, which hand out credentials.
const CREDENTIAL_ADDRESSES: [&str; 8] = [
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_ENDPOINT_URL_STS",
    "AWS_METADATA_ENDPOINT",
    "AZURE_AUTHORITY_HOST",
    "AZURE_FABRIC_TOKEN_SERVICE_URL",
    "AZURE_IDENTITY_ENDPOINT",
    "AZURE_MSI_ENDPOINT",
    "AZURE_STORAGE_AUTHORITY_HOST",
];
/// These become a part of a host name.
const HOST_PARTS: [&str; 3] = ["AWS_DEFAULT_REGION", "AWS_REGION", "AZURE_STORAGE_ACCOUNT_NAME"];
/// The ends of the names of those that hold JSON or PEM.
const DOCUMENTS: [&str; 2] = ["_SERVICE_ACCOUNT_KEY", "_PROXY_CA_CERTIFICATE"];
/// As `object_store` reads a boolean.
const TRUE: [&str; 5] = ["1", "true", "on", "yes", "y"];

type Variable = (String, String);

struct Provider {
    prefix: &'static str,
    /// Takes a name in lower case.
    reads: fn(&str) -> bool,
    /// The store's address. The first that is set counts.
    endpoints: &'static [&'static str],
    credentials: &'static str,
}

const AMAZON: Provider = Provider {
    prefix: "AWS_",
    reads: |name| name.parse::<AmazonS3ConfigKey>().is_ok(),
    endpoints: &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"],
    credentials: "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
};
const AZURE: Provider = Provider {
    prefix: "AZURE_",
    reads: |name| name.parse::<AzureConfigKey>().is_ok(),
    endpoints: &["AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT"],
    credentials: "AZURE_STORAGE_ACCOUNT_NAME and AZURE_STORAGE_ACCOUNT_KEY",
};
const GOOGLE: Provider = Provider {
    prefix: "GOOGLE_",
    reads: |name| name.parse::<GoogleConfigKey>().is_ok(),
    endpoints: &["GOOGLE_BASE_URL"],
    credentials: "GOOGLE_SERVICE_ACCOUNT",
};

/// The variables that the store at `url` uses, without surrounding whitespace.
pub(super) fn read(env: &mut Env, url: &Url) -> Vec<Variable> {
    let provider = match ObjectStoreScheme::parse(url) {
        Ok((ObjectStoreScheme::AmazonS3, _)) => AMAZON,
        Ok((ObjectStoreScheme::MicrosoftAzure, _)) => AZURE,
        Ok((ObjectStoreScheme::GoogleCloudStorage, _)) => GOOGLE,
        _ => return Vec::new(),
    };
    let all = env.starting_with(&[provider.prefix]).into_iter();
    let trimmed = all.map(|(name, value)| (name, value.trim().to_owned()));
    let is_used = |(name, value): &Variable| !value.is_empty() && (provider.reads)(&name.to_ascii_lowercase());
    let options = Vec::from_iter(trimmed.filter(is_used));

    let mut mistakes = Vec::from_iter(options.iter().filter_map(|(name, value)| provider.malformed(name, value)));
    mistakes.extend(provider.forbidden_http(&options));
    if mistakes.is_empty() {
        mistakes.extend(provider.refused(url, &options));
    }
    for mistake in mistakes {
        env.mistake("RECORDINGS_URL", &mistake);
    }
    options
}

impl Provider {
    fn malformed(&self, name: &str, value: &str) -> Option<String> {
        let is_address = self.endpoints.contains(&name) || CREDENTIAL_ADDRESSES.contains(&name);
        let is_document = DOCUMENTS.iter().any(|end| name.ends_with(end));
        let fits_host = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let rule = if is_address && !is_http_url(value) {
            "must be an address that starts with https:// or http://"
        } else if HOST_PARTS.contains(&name) && !value.chars().all(fits_host) {
            "must have only letters, digits and hyphens"
        } else if !is_document && value.contains(char::is_control) {
            "must be one line, without control characters"
        } else {
            return None;
        };
        Some(format!("{name} {rule}"))
    }

    fn forbidden_http(&self, options: &[Variable]) -> Option<String> {
        let get = |wanted: &str| Some(options.iter().find(|(name, _)| name == wanted)?.1.to_ascii_lowercase());
        let is_on = |name: &str| get(name).is_some_and(|value| TRUE.contains(&value.as_str()));
        let (name, endpoint) = self.endpoints.iter().find_map(|name| Some((name, get(name)?)))?;
        let switch = format!("{}ALLOW_HTTP", self.prefix);
        let is_allowed = is_on(&switch) || is_on("AZURE_STORAGE_USE_EMULATOR");
        (endpoint.starts_with("http://") && !is_allowed)
            .then(|| format!("{name} has no TLS; use https://, or set {switch}=true"))
    }

    /// Builds the client, which sends nothing. The variable at fault is the one without which that succeeds.
    fn refused(&self, url: &Url, options: &[Variable]) -> Option<String> {
        kit::tls::install_provider();
        let builds_without = |left_out: &str| {
            let others = options.iter().filter(|(name, _)| name != left_out);
            parse_url_opts(url, others.cloned()).is_ok()
        };
        if builds_without("") {
            return None;
        }
        let mut names = options.iter().map(|(name, _)| name);
        Some(match names.find(|name| builds_without(name)) {
            Some(name) => format!("{name} is invalid, names an unusable file, or does not go with the other settings"),
            None => format!("check {}, and the other {}* settings", self.credentials, self.prefix),
        })
    }
}

/// Both parsers see it: `Url` alone accepts spaces, and `Uri` alone accepts any port.
fn is_http_url(text: &str) -> bool {
    let has_scheme = text.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    has_scheme && text.is_ascii() && Url::parse(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const S3: [(&str, &str); 3] =
        [("AWS_ACCESS_KEY_ID", "id"), ("AWS_ENDPOINT_URL", "https://127.0.0.1:9"), ("AWS_SECRET_ACCESS_KEY", "key")];
    const BLOBS: [(&str, &str); 2] = [("AZURE_STORAGE_ACCOUNT_KEY", "a2V5"), ("AZURE_STORAGE_ACCOUNT_NAME", "account")];

    fn of(url: &str, changes: &[(&str, &str)]) -> Result<Vec<Variable>, String> {
        let all = S3.iter().chain(&BLOBS).chain(changes);
        let mut env = Env::new(all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        let options = read(&mut env, &url.parse().unwrap());
        env.finish(options).map_err(|error| error.to_string())
    }

    #[test]
    fn surrounding_whitespace_and_the_variables_of_other_programs_are_ignored() {
        let stray = [
            ("AWS_ACCESS_KEY_ID", "id\n"),
            ("AWS_ENDPOINT_URL", " https://127.0.0.1:9 "),
            ("AWS_SESSION_TOKEN", "\r\n"),
            ("AWS_PAGER", "a\nb"),
            ("AZURE_STORAGE_ACCOUNT_KEY", "a2V5\n"),
        ];
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        assert_eq!(of("s3://bucket", &stray).unwrap(), S3.map(owned));
        assert_eq!(of("az://container", &stray).unwrap(), BLOBS.map(owned));
        assert_eq!(of("file:///folder", &[("AWS_ENDPOINT_URL", "nowhere")]), Ok(Vec::new()));
    }

    #[test]
    fn a_mistake_names_its_variable_and_not_its_value() {
        for (url, name, value) in [
            ("s3://b", "AWS_ENDPOINT_URL", "hunter2.invalid:9000"),
            ("s3://b", "AWS_ENDPOINT_URL", "https://hunter2.invalid/a b"),
            ("s3://b", "AWS_ENDPOINT_URL", "https://hunter2.invalid:99999"),
            ("s3://b", "AWS_ENDPOINT_URL", "\"https://hunter2.invalid\""),
            ("s3://b", "AWS_ENDPOINT_URL_S3", "http://hunter2.invalid"),
            ("s3://b", "AWS_ENDPOINT_URL_STS", "hunter2.invalid"),
            ("s3://b", "AWS_ACCESS_KEY_ID", "hunter2\nhunter2"),
            ("s3://b", "AWS_SESSION_TOKEN", "hunter2\nhunter2"),
            ("s3://b", "AWS_REGION", "hunter2 west"),
            ("s3://b", "AWS_ALLOW_HTTP", "hunter2"),
            ("az://c", "AZURE_STORAGE_ENDPOINT", "hunter2.invalid:10000"),
            ("az://c", "AZURE_STORAGE_ENDPOINT", "http://hunter2.invalid"),
            ("az://c", "AZURE_STORAGE_ACCOUNT_NAME", "hunter2 x"),
            ("az://c", "AZURE_STORAGE_ACCOUNT_KEY", "hunter2!"),
            ("gs://b", "GOOGLE_BASE_URL", "hunter2.invalid"),
            ("gs://b", "GOOGLE_SERVICE_ACCOUNT", "/nowhere/hunter2"),
            ("gs://b", "GOOGLE_SERVICE_ACCOUNT_KEY", "{\n\"hunter2\""),
        ] {
            let why = of(url, &[(name, value)]).unwrap_err();
            assert!(why.contains(&format!("{name} ")) && !why.contains("hunter2"), "{name}={value}: {why}");
        }
    }

    #[test]
    fn a_store_without_tls_needs_consent() {
        let plain = ("AWS_ENDPOINT_URL", "http://127.0.0.1:9");
        assert!(of("s3://b", &[plain]).unwrap_err().contains("set AWS_ALLOW_HTTP=true"));
        assert!(of("s3://b", &[plain, ("AWS_ALLOW_HTTP", "True ")]).is_ok());
    }
}
