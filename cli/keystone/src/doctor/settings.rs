//! The settings that the services have: from `--env-file`, else from the folder of `keystone up`, over the environment.

use crate::cli::Doctor;
use kit::env::read_secret_files;
use local::{config::Config, services::DOCTOR_FILE};
use std::{collections::BTreeMap, path::Path};

/// Settings by name. `folder` is the data directory, if the cluster may be one of `keystone up`.
pub(super) fn read(args: &Doctor, config: &Config, folder: Option<&Path>) -> anyhow::Result<BTreeMap<String, String>> {
    let mut settings = config.services.clone();
    if let Some(file) = &args.env_file {
        let text = std::fs::read_to_string(file).map_err(|error| anyhow::anyhow!("{}: {error}", file.display()))?;
        settings.extend(parse(&text));
    } else if let Some(text) = folder.and_then(|folder| std::fs::read_to_string(folder.join(DOCTOR_FILE)).ok()) {
        // The shell's environment does not apply to a cluster that has its own settings.
        settings = parse(&text);
    }
    let mistakes = read_secret_files(&mut settings);
    anyhow::ensure!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    Ok(settings)
}

/// `NAME=value` lines; quotes around a value, comments and `export` are taken off.
fn parse(text: &str) -> BTreeMap<String, String> {
    let line = |line: &str| {
        let (name, value) = line.trim().strip_prefix("export ").unwrap_or(line.trim()).split_once('=')?;
        if name.starts_with('#') {
            return None;
        }
        let value = value.trim();
        let bare = ['"', '\''].iter().find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
        Some((name.trim().to_owned(), bare.unwrap_or(value).to_owned()))
    };
    text.trim_start_matches('\u{feff}').split(['\r', '\n']).filter_map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_a_bom_and_any_line_ending() {
        assert_eq!(parse("\u{feff}A=1\r\nB=2\rC=3"), parse("A=1\nB=2\nC=3\n"));
    }

    #[test]
    fn lines_are_read_as_shells_and_compose_write_them() {
        let read = parse("# x\nA=1\nexport B='two words'\n#C=3\n D=\"4\"\nE=\nnonsense\nF=a=b\n");
        let wanted = [("A", "1"), ("B", "two words"), ("D", "4"), ("E", ""), ("F", "a=b")];
        assert_eq!(read, wanted.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
    }
}
