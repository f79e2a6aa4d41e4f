//! Reads settings from environment variables, and reports all errors together.

use secrecy::SecretString;
use std::{collections::BTreeMap, fmt, str::FromStr};

/// Source of variables; tests pass a map, `main` passes the process environment.
pub struct Env {
    vars: BTreeMap<String, String>,
    mistakes: Vec<String>,
}

impl fmt::Debug for Env {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Env").field("names", &self.vars.keys()).field("mistakes", &self.mistakes).finish()
    }
}

/// All configuration errors, one per line. Values are never shown: they may be secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvError(Vec<String>);

impl EnvError {
    pub fn lines(&self) -> &[String] {
        &self.0
    }
}

impl fmt::Display for EnvError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("\n"))
    }
}

impl std::error::Error for EnvError {}

/// Settings that hold a secret. Each can be read from a file instead, whose path is in `NAME_FILE`.
pub const SECRETS: [&str; 14] = [
    "DATABASE_URL",
    "DATABASE_URL_DIRECT",
    "EDGE_SECRET",
    "EDGE_SECRET_PREVIOUS",
    "EDGE_SRT_PASSPHRASE",
    "JWT_SECRET",
    "JWT_SECRET_PREVIOUS",
    "NODES_BOOTSTRAP",
    "OIDC_CLIENT_SECRET",
    "REDIS_PASSWORD",
    "REDIS_SENTINEL_PASSWORD",
    "REDIS_URL",
    "SMTP_URL",
    "TURN_SECRET",
];

/// Loads the `NAME_FILE` secrets into `vars`, without trailing whitespace. Returns one line per error.
pub fn read_secret_files(vars: &mut BTreeMap<String, String>) -> Vec<String> {
    let mut mistakes = Vec::new();
    for name in SECRETS {
        let by_file = format!("{name}_FILE");
        let Some(path) = vars.remove(&by_file).filter(|path| !path.is_empty()) else { continue };
        match std::fs::read_to_string(path) {
            _ if vars.contains_key(name) => mistakes.push(format!("{by_file}: {name} is set, too; set one of them")),
            Ok(text) => {
                let text = text.trim_end();
                // Key material is used byte for byte: data sealed under it would not open after a clean-up.
                let is_key = name.starts_with("JWT_SECRET") || name.starts_with("EDGE_SECRET");
                let value = unquoted(text);
                if !value.is_empty() {
                    vars.insert(name.to_owned(), if is_key { text } else { value }.to_owned());
                }
            }
            Err(error) => mistakes.push(format!("{by_file}: cannot be read: {error}")),
        }
    }
    mistakes
}

/// A file's text without a byte order mark and enclosing quotes.
pub fn unquoted(text: &str) -> &str {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(text)
}

/// The default of `RECORDINGS_MIN_FREE_MB`, in bytes: 1 GiB, or a tenth of a smaller disk.
pub fn default_min_free_bytes(disk_bytes: u64) -> u64 {
    (disk_bytes / 10).min(1 << 30)
}

/// The exit code for wrong settings (`EX_USAGE` of sysexits).
pub const EXIT_CODE: u8 = 64;

impl Env {
    /// Uses only the given variables. An empty one counts as unset, because Compose passes unset variables that way.
    pub fn new(vars: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut vars = vars.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        let mistakes = read_secret_files(&mut vars);
        Self { vars, mistakes }
    }

    /// Uses the process environment, ignoring variables that are not UTF-8.
    pub fn of_process() -> Self {
        Self::new(
            std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?))),
        )
    }

    pub fn text(&self, name: &'static str) -> Option<String> {
        self.vars.get(name).cloned()
    }

    /// All variables whose names begin with one of `prefixes`.
    pub fn starting_with(&self, prefixes: &[&str]) -> Vec<(String, String)> {
        let wanted = |name: &str| prefixes.iter().any(|prefix| name.starts_with(prefix));
        self.vars.iter().filter(|(name, _)| wanted(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// Reads `name` if set. A parse error is recorded for [`Env::finish`], so its message must not contain the value.
    pub fn optional<T>(&mut self, name: &'static str) -> Option<T>
    where
        T: FromStr,
        T::Err: fmt::Display,
    {
        self.read(name, |raw| raw.parse().map_err(|e: T::Err| e.to_string()))
    }

    /// Reads `name`, or `default` when it is absent or malformed.
    pub fn or<T>(&mut self, name: &'static str, default: T) -> T
    where
        T: FromStr,
        T::Err: fmt::Display,
    {
        self.optional(name).unwrap_or(default)
    }

    /// Reads `name` through `parse` if set.
    pub fn read<T>(&mut self, name: &'static str, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
        match parse(self.vars.get(name)?) {
            Ok(value) => Some(value),
            Err(why) => {
                self.mistake(name, &why);
                None
            }
        }
    }

    /// Reads a comma-separated list; empty when absent.
    pub fn list<T>(&mut self, name: &'static str) -> Vec<T>
    where
        T: FromStr,
        T::Err: fmt::Display,
    {
        self.read(name, |raw| {
            let parts = raw.split(',').map(str::trim).filter(|part| !part.is_empty());
            parts.map(|part| part.parse().map_err(|e: T::Err| e.to_string())).collect()
        })
        .unwrap_or_default()
    }

    /// Reads a required string, and records an error if it is unset.
    pub fn required(&mut self, name: &'static str, what: &str) -> String {
        let value = self.text(name);
        if value.is_none() {
            self.mistake(name, &format!("is not set; it must be {what}"));
        }
        value.unwrap_or_default()
    }

    pub fn secret(&self, name: &'static str) -> Option<SecretString> {
        self.text(name).map(SecretString::from)
    }

    pub fn mistake(&mut self, name: &'static str, why: &str) {
        self.mistakes.push(format!("{name}: {why}"));
    }

    pub fn finish<T>(self, value: T) -> Result<T, EnvError> {
        if self.mistakes.is_empty() { Ok(value) } else { Err(EnvError(self.mistakes)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn env(vars: &[(&str, &str)]) -> Env {
        Env::new(vars.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())))
    }

    #[test]
    fn reports_every_bad_variable_and_no_value() {
        let mut env = env(&[("A", "hunter2"), ("B", "hunter3")]);
        let a: u16 = env.or("A", 1);
        let b: bool = env.or("B", true);
        let c = env.required("C", "a URL");
        let error = env.finish((a, b, c)).unwrap_err();
        assert_eq!(error.lines().len(), 3);
        assert!(error.to_string().contains("C: is not set; it must be a URL"));
        assert!(!error.to_string().contains("hunter"), "a value is shown");
    }

    #[test]
    fn a_secret_can_be_read_from_a_file() {
        let file = std::env::temp_dir().join(format!("keystone-secret-{}", std::process::id()));
        std::fs::write(&file, "hunter2\n").unwrap();
        let path = file.to_str().unwrap();
        let read = env(&[("JWT_SECRET_FILE", path)]);
        assert_eq!(read.text("JWT_SECRET").as_deref(), Some("hunter2"));
        let both = env(&[("JWT_SECRET_FILE", path), ("JWT_SECRET", "hunter3"), ("EDGE_SECRET_FILE", "/nowhere")]);
        std::fs::remove_file(&file).unwrap();
        let error = both.finish(()).unwrap_err();
        assert_eq!(error.lines().len(), 2, "{error}");
        assert!(!error.to_string().contains("hunter"), "a value is shown");
    }

    #[test]
    fn empty_counts_as_absent_and_lists_are_trimmed() {
        let mut env = env(&[("A", ""), ("L", "1, 2,,3")]);
        assert_eq!(env.optional::<u8>("A"), None);
        assert_eq!(env.list::<u8>("L"), [1, 2, 3]);
        assert_eq!(env.list::<u8>("M"), [0_u8; 0]);
        assert!(env.finish(()).is_ok());
    }
}
