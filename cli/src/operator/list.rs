//! Reads the file for `keystone users import` and `keystone streams import`, and reports its invalid rows.

use anyhow::Context as _;
use std::{io::Read as _, path::Path};

/// The limit of control-api.
const BYTES_MAX: u64 = 1024 * 1024;

/// `-` is standard input.
pub(super) fn read_list(file: &Path) -> anyhow::Result<Vec<u8>> {
    let mut list = Vec::new();
    let read = if file.as_os_str() == "-" {
        std::io::stdin().take(BYTES_MAX + 1).read_to_end(&mut list)
    } else {
        std::fs::File::open(file).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut list))
    };
    let length = read.with_context(|| format!("cannot read {}", file.display()))?;
    anyhow::ensure!(length as u64 <= BYTES_MAX, "the list is larger than 1 MiB");
    Ok(list)
}

/// Fails with every invalid row of a dry run. `rows` has the line and the error of each row.
pub(super) fn check_rows(rows: impl Iterator<Item = (u64, Option<String>)>) -> anyhow::Result<()> {
    let errors: String = rows.filter_map(|(line, error)| Some(format!("\n  line {line}: {}", error?))).collect();
    anyhow::ensure!(errors.is_empty(), "nothing was imported; correct these rows first:{errors}");
    Ok(())
}
