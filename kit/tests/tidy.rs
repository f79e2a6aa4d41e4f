//! Rules about the tree itself, as an ordinary test: sizes, packed statements, purity of cores, module cycles and links.
#![expect(clippy::unwrap_used, reason = "an unreadable checkout should fail the test")]
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// Longest source file, in lines, inline tests not counted (CONTRIBUTING.md).
const LINES_MAX: usize = 400;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// Every file of the working tree that git tracks or would track.
fn files() -> Vec<PathBuf> {
    let out = Command::new("git")
        .args(["ls-files", "--cached", "--others", "--exclude-standard"])
        .current_dir(root())
        .output()
        .expect("git is on the PATH");
    assert!(out.status.success(), "git ls-files failed: run this inside a checkout");
    let text = String::from_utf8(out.stdout).unwrap();
    text.lines().map(PathBuf::from).filter(|path| root().join(path).is_file()).collect()
}

fn read(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(root().join(path)).unwrap()).into_owned()
}

/// The programs in the top-level `tests/` folder follow the rules for source code.
fn is_test(path: &Path) -> bool {
    path.components().skip(1).any(|c| ["tests", "benches", "fuzz", "testing"].iter().any(|t| c.as_os_str() == *t))
}

fn ends_with(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|e| e == extension)
}

/// The file without its inline test modules.
fn without_tests(text: &str) -> &str {
    text.split("#[cfg(test)]\nmod ").next().unwrap_or(text)
}

#[test]
fn source_files_stay_short() {
    let long: Vec<_> = files()
        .into_iter()
        .filter(|path| (ends_with(path, "rs") || ends_with(path, "ts") || ends_with(path, "tsx")) && !is_test(path))
        .map(|path| (without_tests(&read(&path)).lines().count(), path))
        .filter(|(lines, _)| *lines > LINES_MAX)
        .collect();
    assert!(long.is_empty(), "over {LINES_MAX} lines; split by responsibility: {long:#?}");
}

/// The length of the group in brackets that `bytes` starts with. They may run forwards or backwards.
fn group_len(bytes: impl Iterator<Item = u8>) -> Option<usize> {
    let mut depth = 0;
    for (at, byte) in bytes.enumerate() {
        match byte {
            b'(' | b'[' => depth += 1,
            b')' | b']' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return (at > 0).then_some(at + 1);
        }
    }
    None
}

/// Whether the text before an `=` ends with a tuple or array of places.
fn sets_several(before: &str) -> bool {
    let Some(len) = group_len(before.bytes().rev()) else { return false };
    let (start, places) = before.split_at(before.len() - len);
    let lead = start.rsplit('\n').next().unwrap_or_default().trim();
    let starts_statement = matches!(lead, "" | "let") || lead.ends_with("=>") || lead.ends_with('|');
    let is_type_of_places = lead.ends_with("):") || lead.ends_with("]:");
    places.contains(',') && (starts_statement || is_type_of_places)
}

/// Whether the expression after an `=` only lists values. One that is mapped, or matched with `else`, does more.
fn lists_values(after: &str) -> bool {
    let after = after.trim_start();
    match group_len(after.bytes()) {
        Some(len) => after[len..].trim_start().starts_with([';', ',', ')', '}']),
        None => after.starts_with("Default::default()"),
    }
}

/// The numbers of the lines that build a tuple or array only to take it apart.
fn packed_lines(text: &str) -> Vec<usize> {
    let mut lines = Vec::new();
    for (at, sign) in text.match_indices(" =") {
        let before = &text[..at];
        if sets_several(before) && lists_values(&text[at + sign.len()..]) {
            lines.push(before.lines().count());
        }
    }
    lines
}

#[test]
fn packed_statements_are_told_from_destructuring() {
    for (left, right, is_packed) in [
        ("let (a, mut b)", " (x(1), y);", true),
        ("let [a, b]", "\n    [x, y];", true),
        ("let (a, b): (u8, u8)", " (1, 2);", true),
        ("let (a, b)", " Default::default();", true),
        ("(self.a, b)", " (x, y);", true),
        ("update(|it| (it.a, it.b)", " (x, y));", true),
        ("None => (a, b)", " (x, y),", true),
        ("let (a, b)", " pair();", false),
        ("let [a, b]", " [x, y].map(f);", false),
        ("let (Some(a), Some(b))", " (x, y) else { return };", false),
        ("let pair: (u8, u8)", " (1, 2);", false),
        ("*cell(a, b)", " (x, y);", false),
    ] {
        let text = format!("{left} ={right}");
        assert_eq!(packed_lines(&text).len(), usize::from(is_packed), "{text}");
    }
}

#[test]
fn bindings_and_assignments_are_not_packed() {
    let mut found = Vec::new();
    for path in files().into_iter().filter(|path| ends_with(path, "rs")) {
        for line in packed_lines(&read(&path)) {
            found.push(format!("{}:{line}", path.display()));
        }
    }
    assert!(found.is_empty(), "write one statement for each value:\n{}", found.join("\n"));
}

/// Crates and modules that take time, bytes and randomness as inputs.
fn is_core(path: &Path) -> bool {
    let text = path.to_string_lossy();
    text.starts_with("proto/src/")
        || text.starts_with("edge/audio/src/")
        || text.starts_with("edge/media/src/")
        || text.starts_with("edge/pull/src/")
        || text.starts_with("placement/src/")
        || text.starts_with("control/cluster/src/")
        || text.starts_with("control/gossip/src/")
        || text.contains("/domain/")
        || text.contains("/core/")
        || path.file_name().is_some_and(|name| name == "core.rs")
}

#[test]
fn cores_do_no_io() {
    const FORBIDDEN: [&str; 14] = [
        "tokio",
        "tokio::net",
        "tokio::fs",
        "actix",
        "reqwest",
        "fred::",
        "std::fs",
        "std::env",
        "std::net::Tcp",
        "std::net::Udp",
        "std::time::Instant",
        "Instant::now",
        "SystemTime",
        "kit::random",
    ];
    let mut found = Vec::new();
    for path in files().into_iter().filter(|path| ends_with(path, "rs") && is_core(path)) {
        for (number, line) in without_tests(&read(&path)).lines().enumerate() {
            let code = line.split("//").next().unwrap_or_default();
            // This crate needs timers and tasks. Its Cargo.toml keeps stores and HTTP out.
            let may_wait = path.starts_with("control/cluster");
            let forbidden = FORBIDDEN.iter().filter(|term| !(may_wait && **term == "tokio"));
            if let Some(term) = forbidden.into_iter().find(|term| code.contains(**term)) {
                found.push(format!("{}:{}: {term}", path.display(), number + 1));
            }
        }
    }
    assert!(found.is_empty(), "I/O in a pure module:\n{}", found.join("\n"));
}

#[test]
fn the_edge_starts_processes_in_one_place() {
    let starts_processes = |path: &PathBuf| {
        let text = read(path);
        let mut imports = without_tests(&text).split("process::").skip(1);
        imports.any(|rest| first_names(rest, &[]).iter().any(|name| name == "Command"))
    };
    let found: Vec<_> =
        files().into_iter().filter(|path| path.starts_with("edge/src")).filter(starts_processes).collect();
    assert_eq!(found, [Path::new("edge/src/pipeline/ffmpeg.rs")], "only that module confines its children");
}

/// The dependencies between a crate's top-level modules.
type Uses = BTreeMap<String, BTreeSet<String>>;

/// Crates that still have module cycles, and the modules involved. The list may only get shorter.
const KNOWN_CYCLES: [(&str, &str); 3] = [
    ("tests/trials", "chaos cli hostile matrix"),
    ("control/gossip", "census codec core entry merge repair table"),
    ("tests/sim", "check control edge exec forward net redis srs world"),
];

/// These folders of the edge only group modules. The rules apply to the modules in them.
const EDGE_FOLDERS: [&str; 5] = ["clients", "coordination", "net", "pipeline", "protocols"];

/// The first segment of the path after `crate::`, or of each path in a group, that is none of `folders`.
fn first_names(paths: &str, folders: &[&str]) -> Vec<String> {
    let paths = paths.trim_start();
    let Some(group) = paths.strip_prefix('{') else {
        return match paths.split_once("::") {
            Some((folder, rest)) if folders.contains(&folder) => first_names(rest, folders),
            _ => vec![paths.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()],
        };
    };
    let mut found = first_names(group, folders);
    let mut depth = 0;
    for (at, letter) in group.char_indices() {
        match letter {
            '}' if depth == 0 => break,
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => found.extend(first_names(&group[at + 1..], folders)),
            _ => {}
        }
    }
    found
}

fn uses(krate: &Path) -> Uses {
    let mut uses = Uses::new();
    let folders: &[&str] = if krate == Path::new("edge") { &EDGE_FOLDERS } else { &[] };
    let is_code = |path: &PathBuf| ends_with(path, "rs") && !is_test(path) && !path.ends_with("tests.rs");
    for path in files().into_iter().filter(is_code) {
        let Ok(inside) = path.strip_prefix(krate.join("src")) else { continue };
        let inside = inside.with_extension("");
        let mut names: Vec<_> = inside.iter().map(|name| name.to_string_lossy().into_owned()).collect();
        if names.len() > 1 && folders.contains(&names[0].as_str()) {
            names.remove(0);
        }
        if ["lib", "main", "bin"].contains(&names[0].as_str()) || inside.to_string_lossy().ends_with("_tests") {
            continue;
        }
        let text = read(&path);
        let code: Vec<_> = without_tests(&text).lines().filter_map(|line| line.split("//").next()).collect();
        let code = code.join("\n");
        let used = uses.entry(names[0].clone()).or_default();
        for root in ["crate::".to_owned(), "super::".repeat(names.len())] {
            used.extend(code.split(&root).skip(1).flat_map(|paths| first_names(paths, folders)));
        }
        used.remove(&names[0]);
    }
    let modules: BTreeSet<_> = uses.keys().cloned().collect();
    uses.values_mut().for_each(|used| used.retain(|name| modules.contains(name)));
    uses
}

#[test]
fn protocols_import_no_other_protocol_and_the_core_imports_none() {
    const PROTOCOLS: [&str; 4] = ["hls", "rtmp", "srt", "webrtc"];
    const CORE: [&str; 8] =
        ["buffer", "ingest", "playback", "renditions", "stream", "subscription", "transcode", "upstream"];
    let uses = uses(Path::new("edge"));
    for module in PROTOCOLS.into_iter().chain(CORE) {
        let imported: Vec<_> = PROTOCOLS.into_iter().filter(|protocol| uses[module].contains(*protocol)).collect();
        assert!(imported.is_empty(), "{module} imports {imported:?}");
    }
}

#[test]
fn flv_tags_stay_at_the_borders_of_the_edge() {
    const BORDERS: [&str; 10] = [
        "media/src/format/flv",
        "media/src/transcode/",
        "src/net/chunk_stream",
        "src/pipeline/ingest/flv.rs",
        "src/protocols/outputs/rtmp.rs",
        "src/pipeline/playback/flv.rs",
        "src/protocols/rtmp/",
        "src/protocols/sources/",
        "src/pipeline/transcode/",
        "src/pipeline/upstream/node.rs",
    ];
    let is_inside = |path: &PathBuf| {
        let name = path.to_string_lossy();
        (name.starts_with("edge/src/") || name.starts_with("edge/media/src/"))
            && ends_with(path, "rs")
            && !is_test(path)
            && !path.ends_with("tests.rs")
            && !BORDERS.iter().any(|border| name["edge/".len()..].starts_with(border))
    };
    let has_tags = |path: &PathBuf| {
        let text = read(path);
        let code = without_tests(&text);
        code.contains("flv") && code.split(|c: char| !c.is_alphanumeric()).any(|word| word == "Tag")
    };
    let found: Vec<_> = files().into_iter().filter(is_inside).filter(has_tags).collect();
    assert!(found.is_empty(), "these should take frames: {found:?}");
}

/// The shortest dependency cycle through `module`.
fn shortest_cycle(uses: &Uses, module: &str) -> Option<String> {
    let mut ways = VecDeque::from([vec![module]]);
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop_front() {
        for next in &uses[*way.last()?] {
            let longer = [way.as_slice(), &[next.as_str()]].concat();
            if next == module {
                return Some(longer.join(" -> "));
            }
            if seen.insert(next) {
                ways.push_back(longer);
            }
        }
    }
    None
}

#[test]
fn modules_have_no_cycles() {
    let mut wrong = Vec::new();
    for manifest in files().into_iter().filter(|path| path.ends_with("Cargo.toml")) {
        let krate = manifest.parent().unwrap();
        let uses = uses(krate);
        let known = KNOWN_CYCLES.iter().find(|(name, _)| krate == Path::new(name)).map_or("", |(_, modules)| modules);
        let known: BTreeSet<_> = known.split_whitespace().collect();
        for module in uses.keys().map(String::as_str).chain(known.iter().copied()).collect::<BTreeSet<_>>() {
            match uses.get(module).and_then(|_| shortest_cycle(&uses, module)) {
                Some(way) if !known.contains(module) => wrong.push(format!("{}: {way}", krate.display())),
                None if known.contains(module) => {
                    wrong.push(format!(
                        "{}: {module} is no longer in a cycle; remove it from the list",
                        krate.display()
                    ));
                }
                Some(_) | None => {}
            }
        }
    }
    assert!(wrong.is_empty(), "module cycles; merge the modules or extract what they share:\n{}", wrong.join("\n"));
}

#[test]
fn documents_link_to_files_that_exist() {
    let mut broken = Vec::new();
    for path in files().into_iter().filter(|path| ends_with(path, "md")) {
        let text = read(&path);
        for target in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let file = target.split('#').next().unwrap_or_default();
            if file.is_empty() || file.contains("://") || file.starts_with("mailto:") {
                continue;
            }
            if !root().join(&path).parent().unwrap().join(file).exists() {
                broken.push(format!("{}: {target}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn no_file_contains_a_machine_specific_path() {
    // Written in pieces so that this file does not find itself.
    let words = [concat!("/wo", "rk/"), concat!("/home", "/runner"), concat!("/root", "/.cargo")];
    let binary = ["png", "jpg", "ico", "woff2", "lock", "h264", "opus", "bin"];
    let mut found = Vec::new();
    for path in files().into_iter().filter(|path| !binary.iter().any(|e| ends_with(path, e))) {
        let text = read(&path);
        for term in words.iter().filter(|term| text.contains(**term)) {
            found.push(format!("{}: {term}", path.display()));
        }
    }
    assert!(found.is_empty(), "machine-specific paths:\n{}", found.join("\n"));
}

#[test]
fn every_variable_is_documented() {
    let docs = read(Path::new("docs/config.md"));
    let mut missing = Vec::new();
    for path in
        files().into_iter().filter(|path| path.to_string_lossy().contains("src/config") && ends_with(path, "rs"))
    {
        let text = read(&path);
        for name in without_tests(&text).split('"').skip(1).step_by(2).filter(|term| is_variable(term)) {
            if !docs.contains(&format!("`{name}`")) {
                missing.push(format!("{}: {name}", path.display()));
            }
        }
    }
    assert!(missing.is_empty(), "docs/config.md lacks:\n{}", missing.join("\n"));
}

fn is_variable(term: &str) -> bool {
    term.len() > 4
        && term.contains('_')
        && term.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_')
}

#[test]
fn every_package_has_the_newest_version_of_the_changelog() {
    let version = env!("CARGO_PKG_VERSION");
    let changelog = read(Path::new("CHANGELOG.md"));
    let newest = changelog.lines().find_map(|line| line.strip_prefix("## ")?.split(' ').next());
    assert_eq!(newest, Some(version));
    for (path, text) in [
        ("web/package.json", format!("\"version\": \"{version}\"")),
        ("web/rtc/package.json", format!("\"version\": \"{version}\"")),
        ("web/rtc/README.md", format!("keystone-rtc-{version}.tgz")),
        ("docs/webrtc.md", format!("keystone-rtc-{version}.tgz")),
        ("deploy/k8s/overlays/production/kustomization.yaml", format!("newTag: {version}")),
        ("deploy/k8s/overlays/single-region/kustomization.yaml", format!("newTag: {version}")),
        ("deploy/k8s/overlays/staging/kustomization.yaml", format!("newTag: {version}")),
    ] {
        assert!(read(Path::new(path)).contains(&text), "{path} lacks {text}");
    }
}
