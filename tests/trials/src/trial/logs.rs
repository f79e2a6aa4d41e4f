//! Finds what no process may ever log.

use std::{fs, path::Path};

/// A panic of any Rust program, and control-api's internal error as text and as JSON. An outage gets 502 to 504 instead.
const MARKS: [&str; 3] = ["panicked at ", "status=500", "\"status\":500"];

/// The first such line of each log in `folder` and below.
pub(super) fn faults(folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            found.extend(faults(&path));
        } else if path.extension().is_some_and(|extension| extension == "log") {
            let fault = fs::read(&path).map_or_else(|error| Some(error.to_string()), |log| first_fault(&log));
            found.extend(fault.map(|line| format!("{}: {line}", path.display())));
        }
    }
    found
}

fn first_fault(log: &[u8]) -> Option<String> {
    let log = String::from_utf8_lossy(log);
    log.lines().find(|line| MARKS.iter().any(|mark| line.contains(mark))).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use crate::trial::Scratch;
    use std::fs;

    #[test]
    fn a_panic_or_an_internal_error_in_a_log_fails_the_test() {
        for (log, fails) in [
            ("ERROR request failed status=503\n", false),
            ("ERROR request failed status=500 code=\"internal\"\n", true),
            ("started\nthread 'main' (7) panicked at edge/src/main.rs:1:1:\n", true),
        ] {
            let dir = Scratch::new("logs");
            let path = dir.path().to_owned();
            fs::create_dir(path.join("log")).unwrap();
            fs::write(path.join("log/edge-0.log"), log).unwrap();
            assert_eq!(std::panic::catch_unwind(|| drop(dir)).is_err(), fails, "{log}");
            assert_eq!(fs::remove_dir_all(path).is_ok(), fails, "the logs of a failure are kept");
        }
    }
}
