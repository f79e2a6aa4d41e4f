//! `keystone ladder STREAM`: the renditions that a stream is transcoded to.

use super::{
    client::{ApiClient, ClientError},
    shown::CommandOutput,
    view::{View, field},
};
use crate::cli::Ladder;
use proto::api::{Rendition, Site, Stream};
use serde_json::json;

/// Follows a ladder that is the installation's, and not the stream's own.
const DEFAULT_MARK: &str = " (default)";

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
    let settings = View::<Stream>::new(&settings);
    if let Some(own) = field!(settings.ladder?).present() {
        return Ok(CommandOutput::line(line(stream, own, ""), json!({ "ladder": own.json(), "default": false })));
    }
    let site = client.get("/v1/site").await?;
    let site = View::<Site>::new(&site);
    let ladder = field!(site.default_ladder);
    Ok(CommandOutput::line(line(stream, ladder, DEFAULT_MARK), json!({ "ladder": ladder.json(), "default": true })))
}

fn line(stream: &str, ladder: View<'_, Vec<Rendition>>, mark: &str) -> String {
    let names = if ladder.is_empty() { "none".to_owned() } else { ladder.text() };
    format!("{stream}: {names}{mark}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_where_the_ladder_comes_from() {
        assert_eq!(line("cam1", View::new(&json!(["720p", "240p"])), DEFAULT_MARK), "cam1: 720p, 240p (default)");
        assert_eq!(line("cam1", View::new(&json!([])), ""), "cam1: none");
    }
}
