//! Prometheus beside a local cluster, with the alert rules of `deploy/prometheus/`, and Grafana with the dashboards of `deploy/grafana/` where
//! it is installed.

use crate::{
    child::Spec,
    config::Config,
    data::{DataError, at},
    plan::{ClusterError, Plan},
    ports::on_loopback,
    ready::Ready,
    template::fill,
    tools,
};
use std::path::{Path, PathBuf};

const TEMPLATE: &str = include_str!("../../deploy/prometheus/prometheus.local.yml");
const RULES: &str = include_str!("../../deploy/prometheus/rules.yml");
const DASHBOARDS: [(&str, &str); 5] = [
    ("keystone-overview.json", include_str!("../../deploy/grafana/keystone-overview.json")),
    ("keystone-node.json", include_str!("../../deploy/grafana/keystone-node.json")),
    ("keystone-edge.json", include_str!("../../deploy/grafana/keystone-edge.json")),
    ("keystone-stream.json", include_str!("../../deploy/grafana/keystone-stream.json")),
    ("keystone-control.json", include_str!("../../deploy/grafana/keystone-control.json")),
];
/// Where Debian packages install Grafana's web files.
const GRAFANA_HOME: &str = "/usr/share/grafana";

/// Writes the configurations, and returns the specifications of Prometheus and, if installed, Grafana.
pub fn specs(plan: &Plan, config: &Config) -> Result<Vec<Spec>, ClusterError> {
    let program = tools::system(config, "prometheus", "prometheus")?;
    let spec = plan.spec("prometheus");
    let ports = plan.ports;
    let shape = plan.options.shape;
    let services = [
        ("CONTROLS", on_loopback(shape.controls, |i| ports.control(i), ", ")),
        ("EDGES", on_loopback(shape.edges, |i| ports.edge_http(i), ", ")),
        ("DRILL", on_loopback(1, |_| ports.drill(), ", ")),
        ("ORIGIN", plan.site_origin()),
    ];
    write(&spec.dir.join("prometheus.yml"), &fill(TEMPLATE, &services).map_err(DataError::from)?)?;
    write(&spec.dir.join("nodes.json"), &nodes(plan))?;
    write(&spec.dir.join("rules.yml"), RULES)?;
    let listen = format!("127.0.0.1:{}", plan.ports.prometheus());
    let address = format!("--web.listen-address={listen}");
    let args =
        ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--storage.tsdb.retention.time=2d", &address];
    let args = args.map(Into::into).into();
    let mut specs =
        vec![Spec { program, args, ready: Ready::Http { url: format!("http://{listen}/-/ready") }, ..spec }];
    if let Ok(program) = tools::system(config, "grafana-server", "grafana") {
        specs.push(grafana(plan, program)?);
    }
    Ok(specs)
}

/// The media nodes, each with its id as a label, as Prometheus reads them from a file.
fn nodes(plan: &Plan) -> String {
    let node = |k: u16| {
        let target = format!("127.0.0.1:{}", plan.ports.node_api(k));
        serde_json::json!({"targets": [target], "labels": {"node": crate::node::id(k)}})
    };
    serde_json::Value::from((0..plan.options.shape.nodes).map(node).collect::<Vec<_>>()).to_string()
}

/// Without sign-in, on loopback; the dashboards are read from their folder.
fn grafana(plan: &Plan, program: PathBuf) -> Result<Spec, ClusterError> {
    let mut spec = plan.spec("grafana");
    let dir = spec.dir.clone();
    let provisioning = dir.join("provisioning");
    let shown = dir.join("dashboards");
    for (name, text) in DASHBOARDS {
        write(&shown.join(name), text)?;
    }
    let source = format!(
        "apiVersion: 1\ndatasources:\n  - {{ name: Prometheus, type: prometheus, access: proxy, isDefault: true, url: 'http://127.0.0.1:{}' }}\n",
        plan.ports.prometheus()
    );
    write(&provisioning.join("datasources/prometheus.yml"), &source)?;
    let provider = format!(
        "apiVersion: 1\nproviders:\n  - {{ name: Keystone, type: file, options: {{ path: '{}' }} }}\n",
        shown.display()
    );
    write(&provisioning.join("dashboards/keystone.yml"), &provider)?;
    let port = plan.ports.grafana();
    let settings = [
        ("GF_SERVER_HTTP_ADDR", "127.0.0.1".to_owned()),
        ("GF_SERVER_HTTP_PORT", port.to_string()),
        ("GF_PATHS_DATA", dir.display().to_string()),
        ("GF_PATHS_PROVISIONING", provisioning.display().to_string()),
        ("GF_AUTH_ANONYMOUS_ENABLED", "true".to_owned()),
        ("GF_ANALYTICS_REPORTING_ENABLED", "false".to_owned()),
        ("GF_ANALYTICS_CHECK_FOR_UPDATES", "false".to_owned()),
    ];
    spec.env.extend(settings.map(|(name, value)| (name.into(), value.into())));
    Ok(Spec {
        program,
        args: vec!["--homepath".into(), GRAFANA_HOME.into()],
        ready: Ready::Http { url: format!("http://127.0.0.1:{port}/api/health") },
        ..spec
    })
}

fn write(file: &Path, text: &str) -> Result<(), DataError> {
    std::fs::create_dir_all(file.parent().unwrap_or(file)).map_err(at(file))?;
    std::fs::write(file, text).map_err(at(file))
}
