//! Limits the files that ffmpeg can open, with Landlock. It gets programs, libraries, fonts and its GPU, and nothing where data or secrets are kept.
//!
//! Landlock also hides the memory, environment and descriptors of all other processes, even from root.

use landlock::{
    ABI, Access as _, AccessFs, CompatLevel, Compatible as _, Ruleset, RulesetAttr as _, RulesetCreated,
    RulesetCreatedAttr as _, RulesetError, path_beneath_rules,
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// An older kernel enforces the rights that it knows, which include reading and writing.
const VERSION: ABI = ABI::V5;

/// Not all of `/usr` or `/opt`, where some systems keep settings and databases.
const SYSTEM: [&str; 22] = [
    "/bin",
    "/lib",
    "/lib64",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/share",
    "/usr/local/bin",
    "/usr/local/lib",
    "/usr/local/lib64",
    "/usr/local/share/fonts",
    "/nix/store",
    "/home/linuxbrew/.linuxbrew/Cellar",
    "/etc/ld.so.cache",
    "/etc/fonts",
    "/var/cache/fontconfig",
    "/dev/urandom",
    "/proc/cpuinfo",
    "/proc/meminfo",
    "/sys/devices/system/cpu",
    "/sys/devices/system/node",
];
/// Its files list the loader's further folders, such as those of GPU drivers.
const LOADER_SETTINGS: &str = "/etc/ld.so.conf.d";
/// Where drivers look for their devices.
const HARDWARE: [&str; 7] =
    ["/proc", "/sys/bus", "/sys/class", "/sys/dev", "/sys/devices", "/sys/module", "/etc/OpenCL"];
/// How the names of GPUs and video codecs in `/dev` begin.
const DEVICES: [&str; 10] =
    ["dri", "nvidia", "nvhost", "nvmap", "kfd", "dxg", "video", "dma_heap", "mpp_service", "rga"];

/// What one ffmpeg may open besides the system's files.
#[derive(Debug, Default)]
pub(super) struct Files {
    readable: Vec<PathBuf>,
    /// `EDGE_FFMPEG_PATHS`.
    granted: Vec<PathBuf>,
}

/// False if the kernel lacks Landlock, or a container's filter denies it.
pub(crate) fn has_landlock() -> bool {
    let required = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    required.handle_access(AccessFs::ReadFile).and_then(Ruleset::create).is_ok()
}

impl Files {
    /// `library_path` is the value of `LD_LIBRARY_PATH`.
    pub(super) fn new(program: &Path, library_path: &str, granted: &[PathBuf]) -> io::Result<Self> {
        let program = program.canonicalize()?;
        // A shared build has its libraries in `lib`, beside the program or beside its `bin`.
        let prefix =
            program.parent().and_then(|folder| if folder.ends_with("bin") { folder.parent() } else { Some(folder) });
        let mut readable: Vec<_> =
            prefix.iter().flat_map(|prefix| [prefix.join("lib"), prefix.join("lib64")]).collect();
        // To the loader, an empty entry is the working directory, which may hold the data folder.
        readable.extend(std::env::split_paths(library_path).filter(|folder| folder.is_absolute()));
        readable.push(program);
        Ok(Self { readable, granted: granted.to_vec() })
    }

    /// Restricts the calling thread, and the programs that it starts.
    pub(super) fn restrict_thread(&self, uses_hardware: bool) -> io::Result<()> {
        if self.granted.iter().any(|path| path == Path::new("/")) {
            return Ok(());
        }
        if !has_landlock() {
            return Err(io::Error::other(
                "Landlock is unavailable, so ffmpeg could read every secret (docs/transcoding.md)",
            ));
        }
        let restricted = self.rules(uses_hardware).and_then(RulesetCreated::restrict_self);
        restricted.map(drop).map_err(|error| io::Error::other(format!("cannot apply the Landlock rules: {error}")))
    }

    /// Paths that do not exist are skipped.
    fn rules(&self, uses_hardware: bool) -> Result<RulesetCreated, RulesetError> {
        let read = AccessFs::from_read(VERSION);
        let write = AccessFs::ReadFile | AccessFs::WriteFile | AccessFs::Truncate;
        let rules = Ruleset::default()
            .handle_access(AccessFs::from_all(VERSION))?
            .create()?
            .add_rules(path_beneath_rules(SYSTEM, read))?
            .add_rules(path_beneath_rules(loader_folders(), read))?
            .add_rules(path_beneath_rules(&self.readable, read))?
            .add_rules(path_beneath_rules(["/dev/null"], write))?
            .add_rules(path_beneath_rules(&self.granted, AccessFs::from_all(VERSION)))?;
        if !uses_hardware {
            return Ok(rules);
        }
        // CUDA fails unless it can name its threads in `/proc/self`, which a rule cannot name before the process exists. Root could write
        // the kernel's settings in `/proc`.
        let thread_names = (!rustix::process::geteuid().is_root()).then_some("/proc");
        rules
            .add_rules(path_beneath_rules(HARDWARE, read))?
            .add_rules(path_beneath_rules(["/dev"], AccessFs::ReadDir))?
            .add_rules(path_beneath_rules(devices(), write | AccessFs::IoctlDev))?
            .add_rules(path_beneath_rules(thread_names, write))
    }
}

fn entries(folder: &str) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}

fn loader_folders() -> Vec<PathBuf> {
    let settings: Vec<_> = entries(LOADER_SETTINGS).filter_map(|file| fs::read_to_string(file.path()).ok()).collect();
    let lines = settings.iter().flat_map(|text| text.lines());
    lines.map(|line| PathBuf::from(line.trim())).filter(|folder| folder.is_absolute()).collect()
}

fn devices() -> impl Iterator<Item = PathBuf> {
    let is_wanted = |name: &str| DEVICES.iter().any(|prefix| name.starts_with(prefix));
    entries("/dev").filter(move |entry| entry.file_name().to_str().is_some_and(is_wanted)).map(|entry| entry.path())
}
