//! Runs each test of `tests/operations/test_operations.py`.

use crate::support::{has_srs, program, repository};
use std::process::Command;

fn run(name: &str, needs_srs: bool) {
    let is_root = supervisor::users::our_uid() == 0;
    if !is_root && !Command::new("sudo").args(["-n", "true"]).output().is_ok_and(|sudo| sudo.status.success()) {
        return kit::testing::skipped(name, "needs root or sudo, for its namespaces and mounts");
    }
    if needs_srs && !has_srs() {
        return kit::testing::skipped(name, "needs SRS 5 or later, on the PATH or in SRS_BIN");
    }
    let mut command = Command::new(if is_root { "env" } else { "sudo" });
    if !is_root {
        command
            .args(["-n", "--preserve-env", "env"])
            .arg(format!("PATH={}", std::env::var_os("PATH").unwrap().display()));
    }
    command.args(["python3", "-B"]).arg(repository().join("tests/operations/test_operations.py"));
    command.arg(program("keystone").parent().unwrap()).arg(format!("Operations.test_{name}"));
    assert!(command.status().unwrap().success());
}

#[test]
fn folder() {
    run("folder", false);
}

#[test]
fn separate_disk() {
    run("separate_disk", false);
}

#[test]
fn bucket() {
    run("bucket", false);
}

#[test]
fn external_database() {
    run("external_database", true);
}

#[test]
fn own_certificate() {
    run("own_certificate", true);
}

#[test]
fn backup_leaves_room_for_recordings() {
    run("backup_leaves_room_for_recordings", false);
}

#[test]
fn restore_keeps_what_it_replaces() {
    run("restore_keeps_what_it_replaces", false);
}

#[test]
fn administration_needs_no_password() {
    run("administration_needs_no_password", false);
}

#[test]
fn registration() {
    run("registration", true);
}

#[test]
fn database_under_root() {
    run("database_under_root", false);
}

#[test]
fn local_ca() {
    run("local_ca", false);
}

#[test]
fn output_for_scripts() {
    run("output_for_scripts", false);
}
