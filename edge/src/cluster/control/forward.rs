//! Builds the requests that control-api forwards to another edge, if this one cannot reach it.

use super::{Control, TRIED_MAX};
use proto::internal::{FORWARD_PATH, ForwardRequest, bearer};
use reqwest::RequestBuilder;

impl Control {
    /// The request for each control-api, in the order in which to try them.
    pub(crate) fn forwards(&self, request: &ForwardRequest) -> Vec<RequestBuilder> {
        let Some(secrets) = self.replica.secrets() else { return Vec::new() };
        let bearer = bearer(&secrets.keyring.current, &self.edge, kit::clock::unix());
        let urls = self.origins().into_iter().take(TRIED_MAX).filter_map(|origin| origin.join(FORWARD_PATH).ok());
        urls.map(|url| self.http.post(url).bearer_auth(&bearer).json(request)).collect()
    }
}
