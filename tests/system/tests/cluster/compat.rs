//! Compatibility with releases (tests/compat/README.md).

use crate::support::{program, repository};
use std::process::Command;

fn check(what: &str) {
    let script = repository().join("tests/compat/check.py");
    let status = Command::new("python3").arg(script).arg(what).arg(program("keystone").parent().unwrap()).status();
    assert!(status.unwrap().success(), "the {what} check failed");
}

#[test]
fn released_names_still_exist() {
    check("surface");
}

#[test]
fn cluster_upgrades_from_released_data() {
    check("upgrade");
}
