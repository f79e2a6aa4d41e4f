//! Locates the cluster's executables, and reports missing packages.

use crate::config::{Config, Media, is_executable};
use std::path::{Path, PathBuf};

/// Where Debian keeps one folder per PostgreSQL version.
const DEBIAN_POSTGRES: &str = "/usr/lib/postgresql";
/// The oldest supported major version of SRS.
const SRS_MAJOR_MIN: u32 = 5;
/// Executables that contain the built-in media node: that of a checkout, and that of an installation. The production image has neither.
const BUILTIN_NODES: [&str; 2] = ["keystone-dev", "keystone-devnode"];
/// The names under which an edge loads libsrt.
const LIBSRT_SONAMES: [&str; 2] = ["libsrt.so.1.5", "libsrt-gnutls.so.1.5"];
pub(crate) const GET_SRS: &str =
    "Install SRS v7.0-r0 from https://github.com/ossrs/srs (docs/server.md) and put `srs` on the PATH, or set SRS_BIN";
pub(crate) const GET_KEYSTONE: &str =
    "In a checkout, run `make build web`; with `cargo install`, add `--features standalone`";

/// A required program is missing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ToolError {
    #[error("not installed: {}. On Debian or Ubuntu, run `sudo apt install {}`", programs.join(", "), packages.join(" "))]
    Missing { programs: Vec<&'static str>, packages: Vec<&'static str> },
    /// One of Keystone's own executables.
    #[error("{program} is not in {} (KEYSTONE_BIN_DIR). {GET_KEYSTONE}", dir.display())]
    NotBuilt { program: &'static str, dir: PathBuf },
    #[error("no media node found: {why}, and the built-in node is not in {}. {GET_SRS}. {GET_KEYSTONE}", dir.display())]
    NoMediaNode { why: String, dir: PathBuf },
    /// SRS was requested explicitly.
    #[error("SRS {SRS_MAJOR_MIN} or later not found: {why}. {GET_SRS}. To run without SRS, use --media builtin")]
    NoSrs { why: String },
    #[error("--public requires SRS {SRS_MAJOR_MIN} or later: {why}. {GET_SRS}")]
    PublicNeedsSrs { why: String },
}

/// Merges failed lookups into one error with one install command.
pub(crate) fn require_all(lookups: impl IntoIterator<Item = Result<PathBuf, ToolError>>) -> Result<(), ToolError> {
    let mut programs = Vec::new();
    let mut packages = Vec::new();
    for error in lookups.into_iter().filter_map(Result::err) {
        let ToolError::Missing { programs: names, packages: providers } = error else { return Err(error) };
        programs.extend(names);
        packages.extend(providers);
    }
    if programs.is_empty() { Ok(()) } else { Err(ToolError::Missing { programs, packages }) }
}

/// The media node that a cluster runs, and why that one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MediaChoice {
    Srs {
        program: PathBuf,
        /// The output of `-v`.
        version: String,
    },
    Builtin {
        /// The executable that contains it.
        program: PathBuf,
        /// Why SRS is not used.
        why: String,
    },
}

impl std::fmt::Display for MediaChoice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Srs { version, .. } => write!(f, "SRS {version}"),
            Self::Builtin { .. } => f.write_str("the built-in node"),
        }
    }
}

/// PostgreSQL's folder of programs: Debian's newest, or else the one on the PATH if it has `initdb`.
pub fn postgres_bin(config: &Config) -> Result<PathBuf, ToolError> {
    let mut debian: Vec<(u32, PathBuf)> = std::fs::read_dir(DEBIAN_POSTGRES)
        .into_iter()
        .flatten()
        .filter_map(|entry| {
            let path = entry.ok()?.path();
            Some((path.file_name()?.to_str()?.parse().ok()?, path.join("bin")))
        })
        .filter(|(_, bin)| is_executable(&bin.join("postgres")))
        .collect();
    debian.sort();
    let on_path =
        || Some(config.on_path("postgres")?.parent()?.to_path_buf()).filter(|bin| is_executable(&bin.join("initdb")));
    debian
        .pop()
        .map(|(_, bin)| bin)
        .or_else(on_path)
        .ok_or_else(|| ToolError::Missing { programs: vec!["PostgreSQL"], packages: vec!["postgresql"] })
}

/// A program on the PATH or in the folders that a user's PATH often lacks.
pub fn system(config: &Config, program: &'static str, package: &'static str) -> Result<PathBuf, ToolError> {
    let elsewhere = || {
        ["/usr/sbin", "/usr/bin", "/sbin", "/bin"].iter().map(|d| Path::new(d).join(program)).find(|f| is_executable(f))
    };
    config
        .on_path(program)
        .or_else(elsewhere)
        .ok_or_else(|| ToolError::Missing { programs: vec![program], packages: vec![package] })
}

/// libsrt in the dynamic linker's cache. `None` on a system without such a cache, where the edge reports a missing library itself.
pub(crate) fn libsrt(config: &Config) -> Option<Result<PathBuf, ToolError>> {
    let ldconfig = system(config, "ldconfig", "libc-bin").ok()?;
    let listed = std::process::Command::new(ldconfig).arg("-p").output().ok().filter(|out| out.status.success())?;
    Some(libsrt_in(&String::from_utf8_lossy(&listed.stdout)))
}

/// Reads the `SONAME (ABI) => PATH` lines of `ldconfig -p`.
fn libsrt_in(cache: &str) -> Result<PathBuf, ToolError> {
    cache
        .lines()
        .filter(|line| line.split_whitespace().next().is_some_and(|name| LIBSRT_SONAMES.contains(&name)))
        .find_map(|line| Some(line.split_once(" => ")?.1.into()))
        .ok_or_else(|| ToolError::Missing { programs: vec!["libsrt 1.5"], packages: vec!["libsrt1.5-openssl"] })
}

/// One of Keystone's executables. `cargo install` installs them with the prefix `keystone-`.
pub fn ours(config: &Config, program: &'static str) -> Result<PathBuf, ToolError> {
    let dir = config.bin_dir.clone().or_else(beside_us).unwrap_or_default();
    let files = [dir.join(program), dir.join(format!("keystone-{program}"))];
    files.into_iter().find(|file| is_executable(file)).ok_or(ToolError::NotBuilt { program, dir })
}

fn builtin_node(config: &Config) -> Result<PathBuf, ToolError> {
    let [checkout, installed] = BUILTIN_NODES;
    ours(config, checkout).or_else(|_| ours(config, installed))
}

/// Test programs are one folder deeper than the binaries.
fn beside_us() -> Option<PathBuf> {
    let dir = std::env::current_exe().ok()?.parent()?.to_path_buf();
    if dir.ends_with("deps") { dir.parent().map(Path::to_path_buf) } else { Some(dir) }
}

/// Picks the media node: `SRS_BIN`, then `srs` on the PATH, if it is new enough; else the built-in one, unless SRS was insisted on.
///
/// # Errors
/// [`ToolError::NoSrs`] when SRS was asked for (by `media` or by `SRS_BIN`) and there is none, [`ToolError::NoMediaNode`] or
/// [`ToolError::NotBuilt`] when the built-in node is not there either.
pub fn media(config: &Config, media: Media) -> Result<MediaChoice, ToolError> {
    if media == Media::Builtin {
        return Ok(MediaChoice::Builtin { program: builtin_node(config)?, why: "requested".to_owned() });
    }
    match srs(config) {
        Ok(choice) => Ok(choice),
        Err(why) if media == Media::Srs || config.srs_bin.is_some() => Err(ToolError::NoSrs { why }),
        Err(why) => match builtin_node(config) {
            Ok(program) => Ok(MediaChoice::Builtin { program, why }),
            Err(ToolError::NotBuilt { dir, .. }) => Err(ToolError::NoMediaNode { why, dir }),
            Err(other) => Err(other),
        },
    }
}

/// A usable SRS, or the reason why there is none.
pub(crate) fn srs(config: &Config) -> Result<MediaChoice, String> {
    match (&config.srs_bin, config.on_path("srs")) {
        (Some(named), _) => probe(named).map_err(|why| format!("SRS_BIN={}: {why}", named.display())),
        (None, Some(program)) => probe(&program).map_err(|why| format!("{}: {why}", program.display())),
        (None, None) => Err("there is no `srs` on the PATH".to_owned()),
    }
}

fn probe(program: &Path) -> Result<MediaChoice, String> {
    // An SRS built with the address sanitizer reports leaks at exit and then looks as if it had failed.
    let output = std::process::Command::new(program)
        .arg("-v")
        .env("ASAN_OPTIONS", "detect_leaks=0")
        .output()
        .map_err(|error| format!("cannot be run ({error})"))?;
    let output =
        String::from_utf8_lossy(if output.stdout.is_empty() { &output.stderr } else { &output.stdout }).into_owned();
    let version = version_in(&output).ok_or("does not say its version with -v")?;
    match version.split('.').next().and_then(|major| major.parse::<u32>().ok()) {
        Some(major) if major >= SRS_MAJOR_MIN => Ok(MediaChoice::Srs { program: program.to_path_buf(), version }),
        _ => Err(format!("is version {version}")),
    }
}

/// The first word of the form `digits.digits.digits`.
fn version_in(text: &str) -> Option<String> {
    text.split(|c: char| !c.is_ascii_digit() && c != '.')
        .find(|candidate| {
            candidate.split('.').count() == 3 && candidate.split('.').all(|part| part.parse::<u32>().is_ok())
        })
        .map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    fn program(dir: &Path, name: &str, says: &str) -> PathBuf {
        let file = dir.join(name);
        std::fs::write(&file, format!("#!/bin/sh\necho '{says}'\n")).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o755)).unwrap();
        file
    }

    /// An `srs` on the PATH, in a folder of its own where our programs would be too.
    fn fake_srs(says: &str) -> (PathBuf, Config) {
        let dir = std::env::temp_dir().join(format!("keystone-srs-{}-{}", std::process::id(), says.len()));
        std::fs::create_dir_all(&dir).unwrap();
        (program(&dir, "srs", says), Config { path: vec![dir.clone()], bin_dir: Some(dir), ..Config::default() })
    }

    #[test]
    fn a_version_is_read_from_either_form() {
        assert_eq!(version_in("5.0.216\n").as_deref(), Some("5.0.216"));
        assert_eq!(version_in("SRS/6.0.157(Hang) 2024").as_deref(), Some("6.0.157"));
        assert_eq!(version_in("1.2"), None);
    }

    #[test]
    fn auto_uses_a_recent_srs_and_explains_skipping_an_old_one() {
        let (file, config) = fake_srs("5.0.200");
        assert_eq!(media(&config, Media::Auto), Ok(MediaChoice::Srs { program: file, version: "5.0.200".into() }));
        let (old, config) = fake_srs("SRS 4.0.271");
        let stand_in = program(old.parent().unwrap(), "keystone-devnode", "");
        let Ok(MediaChoice::Builtin { program, why }) = media(&config, Media::Auto) else { panic!("another choice") };
        assert!(program == stand_in && why.contains("4.0.271"), "{why}");
        assert!(matches!(media(&config, Media::Srs), Err(ToolError::NoSrs { .. })));
    }

    /// As in the production image, which has neither.
    #[test]
    fn without_any_media_node_the_error_explains_how_to_get_one() {
        let dir = std::env::temp_dir();
        let config = Config { bin_dir: Some(dir.join("no-such-folder")), ..Config::default() };
        let error = media(&config, Media::Auto).unwrap_err().to_string();
        for part in ["there is no `srs` on the PATH", "ossrs/srs", "no-such-folder", "SRS_BIN", "make build"] {
            assert!(error.contains(part), "{part}: {error}");
        }
    }

    #[test]
    fn a_missing_srs_bin_is_an_error_even_in_auto() {
        let config = Config { srs_bin: Some("/nowhere/srs".into()), ..Config::default() };
        assert!(matches!(media(&config, Media::Auto), Err(ToolError::NoSrs { .. })));
    }

    #[test]
    fn either_build_of_libsrt_1_5_is_accepted() {
        let cache = |name: &str| format!("1 libs found in cache\n\t{name} (libc6,x86-64) => /lib/{name}\n");
        for name in LIBSRT_SONAMES {
            assert_eq!(libsrt_in(&cache(name)), Ok(Path::new("/lib").join(name)));
        }
        for name in ["libsrt.so.1.4", "libsrt.so", "libsrtp2.so.1"] {
            let error = libsrt_in(&cache(name)).unwrap_err().to_string();
            assert!(error.ends_with("`sudo apt install libsrt1.5-openssl`"), "{error}");
        }
    }

    #[test]
    fn missing_programs_share_one_install_command() {
        let wanted = [("no-such-a", "pkg-a"), ("sh", "dash"), ("no-such-b", "pkg-b")];
        let error = require_all(wanted.map(|(name, package)| system(&Config::default(), name, package))).unwrap_err();
        assert_eq!(
            error.to_string(),
            "not installed: no-such-a, no-such-b. On Debian or Ubuntu, run `sudo apt install pkg-a pkg-b`"
        );
    }
}
