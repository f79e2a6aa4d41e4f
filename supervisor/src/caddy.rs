//! Configures Caddy as the cluster's reverse proxy, from the template `deploy/Caddyfile.local`.

use crate::{
    authority,
    child::Spec,
    data::{DataError, at},
    plan::{Options, Plan},
    ports::{Ports, on_loopback},
    proxy,
    public::Public,
    ready::Ready,
    settings::Vars,
    template::{TemplateError, fill},
};
use std::{
    net::{IpAddr, Ipv4Addr},
    path::Path,
};

const TEMPLATE: &str = include_str!("../../deploy/Caddyfile.local");
/// Comments out the lines of the template that only `--https` uses.
const HTTPS_ONLY: &str = "#https ";
/// The retries of a request for an edge. A single edge gets 3 s to come back, as `handle_errors` gives to edges that fail their checks.
const RETRIES: &str = "lb_retries 4\n";
const SINGLE_EDGE_RETRIES: &str = "lb_retries 4\n\t\t\t\tlb_try_interval 750ms\n";
/// With the operator's own certificate, this replaces the site's `bind` line, which a public site does not need.
const TLS_DIRECTIVE: &str = r#"tls "{$KEYSTONE_TLS_CERT}" "{$KEYSTONE_TLS_KEY}""#;
/// The template's example, which `TRUSTED_PROXIES` replaces.
const NO_TRUSTED_PROXIES: &str = "# trusted_proxies 192.0.2.0/24";
const NO_REDIRECTS: &str = "auto_https disable_redirects";

/// Writes the Caddyfile. Caddy is ready when the API responds through it.
pub fn prepare(plan: &Plan, program: &Path) -> Result<Spec, DataError> {
    let mut spec = plan.spec("caddy");
    std::fs::create_dir_all(&spec.dir).map_err(at(&spec.dir))?;
    let file = spec.dir.join("Caddyfile");
    std::fs::write(&file, caddyfile(&plan.options, plan.ports, &plan.settings)?).map_err(at(&file))?;
    // A public server has such a CA only for a name like `localhost`, and offers it to nobody.
    if plan.options.public.is_none() {
        authority::remove_unconstrained(&plan.data)?;
    }
    if plan.options.https {
        authority::ensure(&plan.data)?;
    }
    // Caddy stores its certificates and last configuration in these folders.
    spec.env.extend(["XDG_DATA_HOME", "XDG_CONFIG_HOME"].map(|name| (name.into(), spec.dir.clone().into())));
    // For the certificate authority. Caddy never sends requests for loopback to a proxy.
    spec.env
        .extend(proxy::OUTGOING.into_iter().filter_map(|name| Some((name.into(), plan.settings.get(name)?.into()))));
    spec.args = ["run", "--config", "Caddyfile", "--adapter", "caddyfile"].map(Into::into).into();
    let url = match plan.options.public {
        // Port 80 may only redirect to HTTPS, whose certificate takes a while to issue.
        Some(_) => format!("http://127.0.0.1:{}/healthz", plan.ports.hooks()),
        None => format!("http://127.0.0.1:{}/api/healthz", plan.ports.caddy()),
    };
    let ready = match plan.options.https_origin(plan.ports) {
        Some(origin) => {
            Ready::Https { url: format!("{origin}/api/healthz"), root: authority::root_certificate(&plan.data) }
        }
        None => Ready::Http { url },
    };
    Ok(Spec { program: program.to_path_buf(), ready, ..spec })
}

fn caddyfile(options: &Options, ports: Ports, settings: &Vars) -> Result<String, TemplateError> {
    let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let others = if options.host == loopback { String::new() } else { format!(" {}", options.host) };
    let (site, bind) = match &options.public {
        Some(Public { listen: Some(at), .. }) => (format!("http://:{}", at.port()), format!("bind {}", at.ip())),
        Some(public) => (public.domain.clone().unwrap_or_else(|| ":80".to_owned()), String::new()),
        None => (format!("http://:{}", ports.caddy()), format!("bind {loopback}{others}")),
    };
    let (template, site) = match options.https_origin(ports) {
        Some(origin) => (TEMPLATE.replace(HTTPS_ONLY, ""), format!("{site}, {origin}")),
        None => (TEMPLATE.to_owned(), site),
    };
    let template = match options.public.as_ref().and_then(|public| public.certificate.as_ref()) {
        Some(own) => {
            let files = [("KEYSTONE_TLS_CERT", &own.chain), ("KEYSTONE_TLS_KEY", &own.key)];
            template.replace(
                "{$BIND}",
                &fill(TLS_DIRECTIVE, &files.map(|(name, path)| (name, path.display().to_string())))?,
            )
        }
        None => template,
    };
    let template = without_needless_checks(&template, options);
    let template = if needs_no_port_80(options) {
        template.replace(&format!("{HTTPS_ONLY}{NO_REDIRECTS}"), NO_REDIRECTS)
    } else {
        template
    };
    let trusted = settings.get("TRUSTED_PROXIES").map(|list| list.replace(',', " ")).unwrap_or_default();
    let template = if trusted.is_empty() {
        template
    } else {
        template.replace(NO_TRUSTED_PROXIES, "trusted_proxies {$TRUSTED_PROXIES}")
    };
    let edges = on_loopback(options.shape.edges, |i| ports.edge_http(i), " ");
    let mut origins =
        vec![proxy::site_origin(options.public.as_ref(), settings).unwrap_or_else(|| options.origin(ports))];
    let media = ["EDGE_BASE_URL", "HLS_BASE_URL"].into_iter().filter_map(|name| settings.get(name));
    origins.extend(media.filter_map(|url| reqwest::Url::parse(url).ok()).map(|url| url.origin().ascii_serialization()));
    origins.dedup();
    fill(
        &template,
        &[
            ("SITE", site),
            ("HOOK_PORT", ports.hooks().to_string()),
            ("HOOK_TAKERS", edges.clone()),
            ("BIND", bind),
            ("TRUSTED_PROXIES", trusted),
            ("CONTROLS", on_loopback(options.shape.controls, |i| ports.control(i), " ")),
            ("EDGES", edges),
            ("WEB_ROOT", options.web_root.to_string_lossy().into_owned()),
            ("ORIGIN", origins.join(" ")),
        ],
    )
}

/// A single upstream has no failover, so checking it would only cost CPU. Caddy checks no upstream without a `health_uri`.
fn without_needless_checks(template: &str, options: &Options) -> String {
    let is_needed = |line: &&str| match line.trim().strip_prefix("health_uri ") {
        Some("/healthz") => options.shape.controls > 1,
        Some(_) => options.shape.edges > 1,
        None => true,
    };
    let template: String = template.split_inclusive('\n').filter(is_needed).collect();
    if options.shape.edges == 1 { template.replace(RETRIES, SINGLE_EDGE_RETRIES) } else { template }
}

/// A site with its own port and certificate shares the machine with another web server.
fn needs_no_port_80(options: &Options) -> bool {
    options
        .public
        .as_ref()
        .is_some_and(|public| public.certificate.is_some() && public.host() != public.domain.as_deref())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options() -> Options {
        Options { web_root: "/a b/web/dist".into(), ..Options::in_repository(Path::new("/")) }
    }

    fn written(options: &Options) -> String {
        caddyfile(options, Ports::new(0).unwrap(), &Vars::new()).unwrap()
    }

    #[test]
    fn a_single_upstream_is_not_checked() {
        for (controls, edges, expected) in [(1, 1, [0, 0, 2]), (2, 1, [1, 0, 2]), (1, 2, [0, 4, 0])] {
            let mut options = options();
            options.shape.controls = controls;
            options.shape.edges = edges;
            let text = written(&options);
            let directives = ["health_uri /healthz", "health_uri /readyz", SINGLE_EDGE_RETRIES];
            assert_eq!(directives.map(|directive| text.matches(directive).count()), expected);
        }
    }

    #[test]
    fn every_process_is_an_upstream_and_private_routes_are_closed() {
        let text = written(&options());
        assert!(text.contains("reverse_proxy 127.0.0.1:8081 127.0.0.1:8181 {"), "{text}");
        assert!(text.contains("reverse_proxy 127.0.0.1:8082 127.0.0.1:8182 {"));
        assert!(text.contains("root * \"/a b/web/dist\""));
        assert!(text.contains("/api/v1/hooks/*") && text.contains("/api/internal/*"));
        assert!(text.contains("bind 127.0.0.1\n"));
        assert!(text.contains("connect-src 'self' http://127.0.0.1:8880;"), "{text}");
        let (_, hooks) =
            text.split_once("http://:8881 {\n\tbind 127.0.0.1\n").expect("hooks have an address on loopback");
        assert!(hooks.contains("reverse_proxy 127.0.0.1:8082 127.0.0.1:8182 {"), "{hooks}");
    }

    #[test]
    fn listens_on_the_given_host_and_on_loopback() {
        let host = "10.0.0.4".parse().unwrap();
        assert!(written(&Options { host, ..options() }).contains("bind 127.0.0.1 10.0.0.4\n"));
    }

    #[test]
    fn https_is_served_beside_http_and_leaves_the_trust_store_alone() {
        let text = written(&Options { host: "10.0.0.4".parse().unwrap(), https: true, ..options() });
        assert!(text.contains("\nhttp://:8880, https://10.0.0.4:8443 {\n"), "{text}");
        assert!(text.contains("\n\tlocal_certs\n\tskip_install_trust\n"), "{text}");
        assert!(!written(&options()).contains("\tlocal_certs"));
    }

    #[test]
    fn a_public_site_serves_its_domain_or_any_host() {
        let at = |domain: Option<&str>| {
            let public = Public { domain: domain.map(str::to_owned), ..Public::default() };
            written(&Options { public: Some(public), ..options() })
        };
        let named = at(Some("media.example"));
        let any = at(None);
        assert!(named.contains("\nmedia.example {\n") && named.contains("connect-src 'self' https://media.example;"));
        assert!(any.contains("\n:80 {\n") && !any.contains("bind 127.0.0.1\n\n"), "{any}");
    }

    #[test]
    fn content_security_policy_allows_the_cdn() {
        let settings = [("HLS_BASE_URL".to_owned(), "https://cdn.example/".to_owned())].into();
        let public = Public { domain: Some("media.example".to_owned()), ..Public::default() };
        let options = Options { public: Some(public), ..options() };
        let text = caddyfile(&options, Ports::new(0).unwrap(), &settings).unwrap();
        for directive in ["img-src 'self'", "media-src 'self' blob:", "connect-src 'self'"] {
            assert_eq!(text.matches(&format!("{directive} https://media.example https://cdn.example;")).count(), 2);
        }
    }

    #[test]
    fn behind_a_proxy_only_plain_http_is_served_and_only_that_proxy_is_trusted() {
        let settings = [("TRUSTED_PROXIES".to_owned(), "10.0.0.2,fd00::/8".to_owned())].into();
        let public =
            Public { domain: Some("media.example".into()), listen: "10.0.0.4:81".parse().ok(), ..Public::default() };
        let options = Options { public: Some(public), ..options() };
        let text = caddyfile(&options, Ports::new(0).unwrap(), &settings).unwrap();
        assert!(text.contains("\nhttp://:81 {\n\tbind 10.0.0.4\n"), "{text}");
        assert_eq!(text.matches("\ttrusted_proxies 10.0.0.2 fd00::/8\n").count(), 2);
        assert!(!written(&options).contains("\ttrusted_proxies"));
    }

    #[test]
    fn a_web_root_with_a_quote_is_refused() {
        let hostile = Options { web_root: "/a\"b".into(), ..options() };
        assert_eq!(
            caddyfile(&hostile, Ports::new(0).unwrap(), &Vars::new()),
            Err(TemplateError::Unsafe("WEB_ROOT".into()))
        );
    }
}
