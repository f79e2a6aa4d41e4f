//! `keystone ladder STREAM`: the renditions that a stream is transcoded to.

use super::{
    client::{ApiClient, ClientError},
    read::text,
    shown::CommandOutput,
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
    let settings: Stream = client.parse(&settings).await?;
    if let Some(own) = settings.ladder {
        return Ok(CommandOutput::line(line(stream, &own, ""), json!({ "ladder": own, "default": false })));
    }
    let ladder = client.read::<Site>("/v1/site").await?.default_ladder;
    Ok(CommandOutput::line(line(stream, &ladder, DEFAULT_MARK), json!({ "ladder": ladder, "default": true })))
}

fn line(stream: &str, ladder: &[Rendition], mark: &str) -> String {
    let names = if ladder.is_empty() { "none".to_owned() } else { text(&ladder) };
    format!("{stream}: {names}{mark}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_where_the_ladder_comes_from() {
        let ladder: Vec<Rendition> = serde_json::from_value(json!(["720p", "240p"])).unwrap();
        assert_eq!(line("cam1", &ladder, DEFAULT_MARK), "cam1: 720p, 240p (default)");
        assert_eq!(line("cam1", &[], ""), "cam1: none");
    }
}
