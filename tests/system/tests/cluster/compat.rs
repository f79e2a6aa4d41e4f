//! Compatibility with releases (tests/compat/README.md).

use crate::support::{program, repository};
use std::{path::PathBuf, process::Command};

fn check(what: &str, previous_programs: Option<PathBuf>) {
    let mut command = Command::new("python3");
    command.arg(repository().join("tests/compat/check.py")).arg(what);
    command.arg(program("keystone").parent().unwrap()).args(previous_programs);
    assert!(command.status().unwrap().success(), "the {what} check failed");
}

#[test]
fn released_names_still_exist() {
    check("surface", None);
}

#[test]
fn cluster_upgrades_from_released_data() {
    check("upgrade", None);
}

#[test]
fn released_data_survives_backup_and_restore() {
    check("restore", None);
}

#[test]
fn previous_release_works_after_a_rollback() {
    let Some(folder) = std::env::var_os("KEYSTONE_PREVIOUS_BIN_DIR").filter(|folder| !folder.is_empty()) else {
        let why = "needs the previous release's programs in KEYSTONE_PREVIOUS_BIN_DIR";
        return kit::testing::skipped("previous_release_works_after_a_rollback", why);
    };
    check("rollback", Some(repository().join(folder)));
}
