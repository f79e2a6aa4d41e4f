//! Checks that the documentation matches the code.
use crate::helpers::{Test, send};
use control::{
    http::Right,
    routes::{Row, table},
};
use kit::settings::{ReadBy, names};
use reqwest::Method;
use std::{collections::BTreeSet, fmt::Write as _};

const RIGHTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/rights.md");
const ERRORS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/errors.md");

fn rights() -> String {
    let mut text = String::from(
        "# Who may do what\n\nMade from the route table in `control/src/routes.rs`; a test compares the two.\n\
         `owner`: the owner and [managers](access.md#managers) of the stream in the path, and admins. `node`: the media node in the path, by its secret. `internal`: an\n\
         edge of this cluster. Anyone else gets 401 or 403, or 404 if the existence of the resource is private.\n\n\
         `GET /v1/streams` tells everybody of public streams, and `GET /v1/streams/{stream}` also of unlisted ones. `live.node` and `live.session`\n\
         are for managers, by `GET /v1/streams/{stream}` or `?owner=`.\n\n\
         | Method | Path | Who |\n|---|---|---|\n",
    );
    for Row { method, path, right, .. } in table() {
        writeln!(text, "| {method} | `{path}` | {} |", right.as_str()).unwrap();
    }
    text
}

#[test]
fn the_rights_page_matches_the_route_table() {
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(RIGHTS, rights()).unwrap();
    }
    let page = std::fs::read_to_string(RIGHTS).unwrap_or_default();
    assert!(page == rights(), "docs/rights.md does not match the route table: run this test with UPDATE_DOCS=1");
}

#[test]
fn the_errors_page_lists_every_code_with_its_status() {
    let page = std::fs::read_to_string(ERRORS).unwrap_or_default();
    let own = page.split("\n## edge-gateway\n").next().unwrap_or_default();
    let listed: BTreeSet<(String, String)> = own
        .lines()
        .filter_map(|line| {
            let mut cells = line.strip_prefix("| `")?.split(" | ");
            let code = cells.next()?;
            let status = cells.next()?;
            Some((status.to_owned(), code.trim_end_matches('`').to_owned()))
        })
        .collect();
    let rows = control::error::ApiError::ROWS.iter();
    let wanted: BTreeSet<_> = rows.map(|row| (row.status.as_u16().to_string(), row.code.to_owned())).collect();
    let missing: Vec<_> = wanted.difference(&listed).collect();
    let old: Vec<_> = listed.difference(&wanted).collect();
    assert!(missing.is_empty() && old.is_empty(), "docs/errors.md lacks {missing:?} and has {old:?} too many");
}

#[test]
fn the_catalog_lists_every_setting() {
    let sources = [
        include_str!("../../src/config.rs"),
        include_str!("../../src/config/mail.rs"),
        include_str!("../../src/config/oidc.rs"),
        include_str!("../../src/config/site.rs"),
        include_str!("../../../kit/src/kv/redis.rs"),
    ];
    let read: BTreeSet<String> = sources
        .iter()
        .flat_map(|source| source.split("#[cfg(test)]").next().unwrap().split('"'))
        .filter(|text| text.len() > 5 && text.bytes().all(|b| b.is_ascii_uppercase() || b == b'_'))
        .map(str::to_owned)
        .collect();
    let listed = |reader| names(&[reader]).map(str::to_owned).collect::<BTreeSet<_>>();
    let shared = listed(ReadBy::Both);
    let mut own = listed(ReadBy::Control);
    // Documented with the command line, because only `keystone up` sets it.
    own.extend(listed(ReadBy::Cli).take("KEYSTONE_LOCAL_TOKEN"));
    let missing: Vec<_> = read.iter().filter(|name| !shared.contains(*name) && !own.contains(*name)).collect();
    let old: Vec<_> = own.iter().filter(|name| !read.contains(*name)).collect();
    assert!(
        read.len() > 15 && missing.is_empty() && old.is_empty(),
        "the settings catalog lacks {missing:?} and has {old:?} too many"
    );
}

#[test]
fn every_public_route_is_described() {
    let api = control::http::openapi::describe("/api");
    let public = |row: &Row| row.path.starts_with("/v1/") && !matches!(row.right, Right::Node | Right::Internal);
    let rows: BTreeSet<(String, String)> = table()
        .iter()
        .filter(|row| public(row))
        .map(|row| (row.path.to_owned(), row.method.as_str().to_lowercase()))
        .collect();
    let described: BTreeSet<(String, String)> = api["paths"]
        .as_object()
        .unwrap()
        .iter()
        .flat_map(|(path, methods)| methods.as_object().unwrap().keys().map(|method| (path.clone(), method.clone())))
        .collect();
    assert_eq!(rows, described);
    let operations =
        api["paths"].as_object().unwrap().values().flat_map(|methods| methods.as_object().unwrap().values());
    let mut names: Vec<_> = operations.clone().map(|operation| operation["operationId"].as_str().unwrap()).collect();
    names.sort_unstable();
    let count = names.len();
    names.dedup();
    assert_eq!(names.len(), count, "two operations have the same name");
    assert!(names.iter().all(|name| !name.contains(' ')), "{names:?}");
    for operation in operations {
        let mut responses = operation["responses"].as_object().unwrap().values();
        assert!(responses.all(|response| response["description"].is_string()), "{operation}");
        let summary = operation["summary"].as_str().unwrap();
        assert!(summary.len() <= 60 && !summary.contains(". "), "details belong in the description: {summary}");
        let failure = &operation["responses"]["default"]["content"]["application/problem+json"]["schema"]["$ref"];
        assert_eq!(failure, "#/components/schemas/Problem", "{operation}");
    }
}

/// The web UI's types are generated from this copy.
#[test]
fn the_web_uis_openapi_copy_is_current() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../web/openapi.json");
    let copy: serde_json::Value = serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
    let now = control::http::openapi::describe("/api");
    assert!(copy == now, "web/openapi.json is out of date: run make web-types");
}

/// Calls every route anonymously, as a user and as an admin.
#[actix_web::test]
async fn every_route_enforces_its_declared_right() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let eve = control.user("eve").await;
    let root = control.admin("root").await;
    let stream = control.stream(&ann, "public").await.stream.id;
    for row in table() {
        let path = row.path.replace("{stream}", stream.as_str()).replace("{node}", "n1").replace("{file:.*}", "");
        let path = path
            .replace("{secret}", "wrong-secret")
            .replace("{token}", "x")
            .replace("{session}", "x")
            .replace("{id}", "x")
            .replace("{handle}", "x");
        let method = Method::from_bytes(row.method.as_str().as_bytes()).unwrap();
        let ask = async |who| {
            let request = crate::helpers::signed(control.request(method.clone(), &path), who);
            let request = request.timeout(std::time::Duration::from_secs(5));
            // An event stream never ends, so read only its headers.
            request.send().await.unwrap().status().as_u16()
        };
        let stranger = ask(None).await;
        match row.right {
            Right::Anyone => assert!(!(path.starts_with("/v1/streams") && stranger == 403), "{row:?}: {stranger}"),
            Right::User => assert_eq!(stranger, 401, "{row:?}"),
            Right::Owner => {
                assert_eq!(stranger, 401, "{row:?}");
                let eve = ask(Some(&eve)).await;
                assert!(matches!(eve, 403 | 404), "{row:?}: {eve}");
            }
            Right::Admin => {
                assert_eq!((stranger, ask(Some(&eve)).await), (401, 403), "{row:?}");
                assert_ne!(ask(Some(&root)).await, 403, "{row:?}");
            }
            Right::Node => assert_eq!((stranger, ask(Some(&root)).await), (403, 403), "{row:?}"),
            Right::Internal => assert_eq!((stranger, ask(Some(&root)).await), (401, 401), "{row:?}"),
        }
    }
    send(control.request(Method::POST, "/v1/hooks/srs/n9/node-one-secret")).await.is_problem(403, "node-unknown");
    test.stop().await;
}
