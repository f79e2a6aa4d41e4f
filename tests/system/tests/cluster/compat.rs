//! Compatibility with releases (tests/compat/README.md).

use crate::support::{program, repository};
use std::process::Command;

fn check(what: &str) {
    let mut command = Command::new("python3");
    command.arg(repository().join("tests/compat/check.py")).arg(what);
    command.arg(program("keystone").parent().unwrap());
    assert!(command.status().unwrap().success(), "the {what} check failed");
}

#[test]
fn released_names_still_exist() {
    check("surface");
}

#[test]
fn cluster_upgrades_from_released_data() {
    check("upgrade");
}

#[test]
fn released_data_survives_backup_and_restore() {
    check("restore");
}

#[test]
fn backups_of_releases_restore() {
    check("archive");
}

#[test]
fn schema_file_matches_the_migrations() {
    check("schema");
}
