use super::{Facts, Verdict, edge_storage, finding_of, storage, well};
use proto::api::{EdgeStorage, RecordingStorage, StorageProblem};

#[test]
fn storage_problems_name_their_remedy() {
    for (problem, segments_waiting, verdict, remedy) in [
        (Some(StorageProblem::StoreUnavailable), 9, Verdict::Fail, "credentials"),
        (Some(StorageProblem::StoreNotShared), 0, Verdict::Fail, "same bucket"),
        (Some(StorageProblem::SpoolUnwritable), 0, Verdict::Fail, "RECORDINGS_SPOOL"),
        (Some(StorageProblem::DiskFull), 0, Verdict::Fail, "free up"),
        (Some(StorageProblem::DeleteDenied), 0, Verdict::Fail, "permission"),
        (None, 1_000, Verdict::Warn, "bandwidth"),
        // Only one of the two edges reports.
        (None, 0, Verdict::Warn, "every edge"),
    ] {
        let edge = EdgeStorage { problem, segments_waiting, ..edge_storage() };
        let found = finding_of(&Facts { storage: Some(Ok(storage(vec![edge]))), ..well() }, "recordings");
        assert!(found.verdict == verdict && found.remedy.contains(remedy), "{found:?}");
    }
}

#[test]
fn an_edge_that_was_not_probed_is_a_warning() {
    let edges = vec![edge_storage(), EdgeStorage { probed: false, ..edge_storage() }];
    let found = finding_of(&Facts { storage: Some(Ok(storage(edges))), ..well() }, "recordings");
    assert!(found.verdict == Verdict::Warn && found.reason.contains("could not be asked"), "{found:?}");
}

#[test]
fn a_disk_that_fills_within_a_week_is_a_warning() {
    for (days_until_full, verdict) in [(Some(6), Verdict::Warn), (Some(7), Verdict::Ok), (None, Verdict::Ok)] {
        let disk = Some(proto::api::DiskForecast { days_held: 20, days_until_full });
        let found = finding_of(
            &Facts { storage: Some(Ok(RecordingStorage { disk, ..storage(Vec::new()) })), ..well() },
            "retention",
        );
        assert!(found.verdict == verdict && found.reason.contains("has room for 20 days"), "{found:?}");
    }
}
