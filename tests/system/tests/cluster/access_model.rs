//! A brief run of the model-based test of access and retention (tests/access/README.md).

use crate::support::{program, repository};
use std::process::Command;

fn run(arguments: &[&str]) {
    let mut command = Command::new("python3");
    command.arg("-B").arg(repository().join("tests/access/run.py"));
    command.arg(program("keystone").parent().unwrap()).arg("--no-shrink").args(arguments);
    assert!(command.status().unwrap().success(), "Keystone disagrees with the model");
}

#[test]
fn seeded_sequences_agree_with_the_manual() {
    run(&["--sequences", "4", "--steps", "12"]);
}

#[test]
fn live_sequences_agree_with_the_manual() {
    run(&["--live", "--sequences", "1", "--steps", "8"]);
}

mod all_only {
    #[test]
    fn a_transfer_takes_a_private_programme_off_the_air() {
        let steps = super::repository().join("tests/access/transfer.txt");
        super::run(&["--live", "--replay", steps.to_str().unwrap()]);
    }

    #[test]
    fn limits_and_the_callback_agree_with_the_manual() {
        let steps = super::repository().join("tests/access/limits.txt");
        super::run(&["--live", "--callback", "--replay", steps.to_str().unwrap()]);
    }
}
