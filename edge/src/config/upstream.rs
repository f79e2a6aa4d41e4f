//! The grammar of `SRS_UPSTREAM`: `http://host:1985[?id=&rtmp=&http=&rtc=&srt=&weight=&zone=&region=],…`.

use super::UPSTREAMS_MAX;
use proto::{NodeId, node::parse_endpoint};
use std::collections::BTreeMap;
use url::Url;

/// Largest weight of a node; the ring gives each unit its own points.
const WEIGHT_MAX: u32 = 100;
/// The parameter also kept unencrypted callers out, so it must not be dropped as a mere typing error.
const SRT_ENCRYPTED_REMOVED: &str = "srt_encrypted no longer exists. If it was 1, set EDGE_SRT_PASSPHRASE to the node's passphrase \
    and EDGE_SRT_REQUIRE_ENCRYPTION=true on every edge. Then remove the parameter";

/// One media node as the operator named it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upstream {
    /// Origin of its HTTP API, e.g. `http://10.0.0.5:1985/`.
    pub api: Url,
    /// Its `server_id`; learnt from `/api/v1/versions` when absent.
    pub id: Option<NodeId>,
    /// Share of streams against other nodes, 1 to [`WEIGHT_MAX`]; default 1.
    pub weight: u32,
    /// Its zone. An edge with the same `EDGE_ZONE` prefers it for new streams.
    pub zone: Option<String>,
    pub region: Option<String>,
    /// Its other ports by name (`rtmp`, `http`, `rtc`, `srt`), `host:port` or `port`.
    pub endpoints: BTreeMap<&'static str, String>,
}

impl Upstream {
    /// The `host:port` of one of its other ports. `None` if the setting has an invalid value for it.
    pub fn address(&self, name: &str, default_port: u16) -> Option<String> {
        match self.endpoints.get(name) {
            Some(value) => self.resolve(value),
            None => self.resolve(&default_port.to_string()),
        }
    }

    /// The ports whose values are invalid. They are logged, and do not prevent startup.
    pub fn invalid_ports(&self) -> impl Iterator<Item = &'static str> {
        self.endpoints.iter().filter(|(_, value)| self.resolve(value).is_none()).map(|(name, _)| *name)
    }

    /// A port alone belongs to the host of the API.
    fn resolve(&self, value: &str) -> Option<String> {
        let is_port = value.bytes().all(|byte| byte.is_ascii_digit());
        let address = if is_port { format!("{}:{value}", self.api.host_str()?) } else { value.to_owned() };
        parse_endpoint(&address).is_some().then_some(address)
    }
}

/// Reads the whole list. An error names the entry, counted from 1, and never its value.
pub(super) fn parse_list(text: &str) -> Result<Vec<Upstream>, String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).filter(|part| !part.is_empty()).collect();
    if parts.is_empty() {
        return Err("names no node".to_owned());
    }
    if parts.len() > UPSTREAMS_MAX {
        return Err(format!("names {} nodes, at most {UPSTREAMS_MAX} are allowed", parts.len()));
    }
    let mut list: Vec<Upstream> = Vec::with_capacity(parts.len());
    for (index, part) in parts.into_iter().enumerate() {
        let one = parse(part).map_err(|why| format!("entry {}: {why}", index + 1))?;
        if list.iter().any(|seen| seen.api == one.api || (one.id.is_some() && seen.id == one.id)) {
            return Err(format!("entry {} repeats an earlier one's id or address", index + 1));
        }
        list.push(one);
    }
    Ok(list)
}

fn parse(text: &str) -> Result<Upstream, String> {
    const URL: &str = "must be like http://host:1985 with an optional ?id=..";
    let mut api: Url = text.parse().map_err(|_| URL)?;
    let plain = api.path() == "/" && api.fragment().is_none() && api.username().is_empty() && api.password().is_none();
    if api.scheme() != "http" || api.host().is_none() || !plain {
        return Err(URL.to_owned());
    }
    let query = api.clone();
    api.set_query(None);
    let mut node = Upstream { api, id: None, weight: 1, zone: None, region: None, endpoints: BTreeMap::new() };
    for (name, value) in query.query_pairs() {
        match &*name {
            "id" => node.id = Some(NodeId::parse(&value).map_err(|error| error.to_string())?),
            "weight" => node.weight = weight(&value).ok_or_else(|| format!("weight must be 1 to {WEIGHT_MAX}"))?,
            "zone" => node.zone = Some(value.into_owned()),
            "region" => node.region = Some(value.into_owned()),
            "srt_encrypted" => return Err(SRT_ENCRYPTED_REMOVED.to_owned()),
            name => {
                let Some(port) = ["rtmp", "http", "rtc", "srt"].into_iter().find(|port| *port == name) else {
                    return Err("parameters are id, rtmp, http, rtc, srt, weight, zone, region".to_owned());
                };
                node.endpoints.insert(port, value.into_owned());
            }
        }
    }
    Ok(node)
}

fn weight(text: &str) -> Option<u32> {
    text.parse().ok().filter(|weight| (1..=WEIGHT_MAX).contains(weight))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_with_and_without_parameters_reads() {
        let list = parse_list("http://10.0.0.5:1985?id=n1&rtmp=1935&weight=3&zone=a, http://10.0.0.6:1985").unwrap();
        assert_eq!(list.len(), 2);
        assert_eq!(list[0].id.as_ref().unwrap().as_str(), "n1");
        assert_eq!(list[0].api.as_str(), "http://10.0.0.5:1985/");
        assert_eq!((list[0].weight, list[1].weight), (3, 1));
        assert_eq!(list[0].endpoints.get("rtmp").map(String::as_str), Some("1935"));
        assert_eq!(list[1].id, None);
    }

    #[test]
    fn an_invalid_port_has_no_address_and_is_named() {
        let list = parse_list("http://a:1985?rtmp=19x5&srt=70000&http=b:81,http://c:1985?rtmp=1936").unwrap();
        assert_eq!(list[0].invalid_ports().collect::<Vec<_>>(), ["rtmp", "srt"]);
        assert_eq!(list[0].address("rtmp", 1935), None);
        assert_eq!(list[0].address("http", 8080).unwrap(), "b:81");
        assert_eq!(list[0].address("rtc", 8000).unwrap(), "a:8000");
        assert_eq!(list[1].invalid_ports().count(), 0);
        assert_eq!(list[1].address("rtmp", 1935).unwrap(), "c:1936");
    }

    #[test]
    fn mistakes_say_which_entry() {
        let bad = |text: &str| parse_list(&format!("http://a:1985,{text}")).unwrap_err();
        assert_eq!(parse_list(" , "), Err("names no node".to_owned()));
        for url in ["https://b:1985", "http://b:1985/api", "http://u:p@b:1985"] {
            assert!(bad(url).starts_with("entry 2: must be like http://"), "{url}");
        }
        assert_eq!(bad("http://b:1985?weight=0"), "entry 2: weight must be 1 to 100");
        assert!(bad("http://b:1985?wieght=1").starts_with("entry 2: parameters are"));
        assert!(bad("http://b:1985?srt_encrypted=1").contains("EDGE_SRT_REQUIRE_ENCRYPTION=true"));
        assert_eq!(bad("http://a:1985?id=x"), "entry 2 repeats an earlier one's id or address");
        assert!(bad("http://b:1985?id=a.b").starts_with("entry 2: "));
        let many = (0..65).map(|n| format!("http://h{n}:1985")).collect::<Vec<_>>().join(",");
        assert_eq!(parse_list(&many), Err("names 65 nodes, at most 64 are allowed".to_owned()));
    }
}
