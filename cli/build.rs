//! With the `standalone` feature, builds the web UI and embeds it: `cargo install` installs nothing but executables.

use std::{
    env,
    error::Error,
    fs, io,
    path::{Path, PathBuf},
    process::Command,
};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("OUT_DIR is not set")?);
    let expression = if cfg!(feature = "standalone") { build_web_ui(&out.join("dist"))? } else { "None".to_owned() };
    Ok(fs::write(out.join("web_ui.rs"), expression)?)
}

/// Builds into `dist` and returns an expression of type `Option<EmbeddedWebUi>`.
fn build_web_ui(dist: &Path) -> Result<String, Box<dyn Error>> {
    println!("cargo::rerun-if-changed=../web");
    println!("cargo::rerun-if-changed=../docs");
    if !Command::new("sh").arg("build-web.sh").arg(dist).status()?.success() {
        return Err("the web UI could not be built; see the messages above".into());
    }
    let mut entries = Vec::new();
    for file in files(dist)? {
        entries.push(format!("({:?}, include_bytes!({file:?}))", file.strip_prefix(dist)?));
    }
    entries.sort();
    Ok(format!("Some(EmbeddedWebUi(&[{}]))", entries.join(",\n")))
}

fn files(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        found.extend(if path.is_dir() { files(&path)? } else { vec![path] });
    }
    Ok(found)
}
