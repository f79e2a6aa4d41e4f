//! `keystone ladder STREAM`: the renditions that a stream is transcoded to.

use super::{
    client::{ApiClient, ClientError},
    read::text,
    shown::CommandOutput,
};
use crate::cli::Ladder;
use serde_json::{Value, json};

pub(crate) async fn run(
    client: &mut ApiClient,
    stream: &str,
    set: Option<Ladder>,
) -> Result<CommandOutput, ClientError> {
    let path = format!("/v1/streams/{stream}");
    let settings = match set {
        None => client.get(&path).await?,
        Some(Ladder::Default) => client.patch(&path, &json!({ "ladder": null })).await?,
        Some(Ladder::Own(names)) => client.patch(&path, &json!({ "ladder": names })).await?,
    };
    let report = match settings["ladder"].as_array() {
        None => json!({ "ladder": client.get("/v1/site").await?["default_ladder"], "default": true }),
        Some(own) => json!({ "ladder": own, "default": false }),
    };
    Ok(CommandOutput::line(line(stream, &report), report))
}

fn line(stream: &str, report: &Value) -> String {
    let names = if report["ladder"][0].is_null() { "none".to_owned() } else { text(report, &["/ladder"]) };
    let source = if report["default"] == true { " (default)" } else { "" };
    format!("{stream}: {names}{source}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_where_the_ladder_comes_from() {
        assert_eq!(line("cam1", &json!({ "ladder": ["720p", "240p"], "default": true })), "cam1: 720p, 240p (default)");
        assert_eq!(line("cam1", &json!({ "ladder": [], "default": false })), "cam1: none");
    }
}
