//! The limits within a file.

use crate::helpers::{Test, send, signed};
use control::domain::source::list::{self, ListError};
use proto::wire::subtitles::{self, CAPTIONS_MAX, Error, Fault};
use reqwest::Method;

#[test]
fn a_file_of_tiny_captions_ends_at_the_limit() {
    let file = "0:0-->0:1\na\n".repeat(CAPTIONS_MAX + 2);
    assert_eq!(subtitles::parse(&file).err(), Some(Error { line: 2 * CAPTIONS_MAX + 1, fault: Fault::TooMany }));
}

#[test]
fn a_camera_list_may_be_as_wide_as_a_spreadsheet() {
    let file = |columns: usize, empty| {
        let header = format!("name{},url{}{}", ".".repeat(80_000), ",x".repeat(columns - 2), ",".repeat(empty));
        format!("{header}\nDoor,rtsp://door.example.com/1{}\n", ",".repeat(empty))
    };
    assert!(list::parse(file(16_384, 40_000).as_bytes()).unwrap().rows[0].camera.is_ok());
    assert_eq!(list::parse(file(16_385, 0).as_bytes()).err(), Some(ListError::TooWide));
    let wide_row = format!("name,url\nDoor,rtsp://door.example.com/1{}x\n", ",".repeat(40_000));
    let row = list::parse(wide_row.as_bytes()).unwrap().rows.remove(0);
    assert!(row.camera.unwrap_err().starts_with("it has more cells"));
}

#[actix_web::test]
async fn a_refused_import_names_only_its_first_errors() {
    let test = Test::start().await;
    let root = test.control.admin("root").await;
    let request = signed(test.control.request(Method::POST, "/v1/sources:import"), Some(&root));
    let response = send(request.body(format!("name,url\n{}", "a,b\n".repeat(1_000)))).await.is(400);
    let detail = response.body["detail"].as_str().unwrap();
    assert_eq!(detail.matches("line ").count(), 100);
    assert!(detail.ends_with("the other 900"), "{detail}");
    test.stop().await;
}
