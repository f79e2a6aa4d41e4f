//! `.env` in the repository: settings for services run from a terminal against `keystone up --deps-only`.

use crate::{
    data::{DataError, write_private},
    env_file::quoted,
    plan::Plan,
    services::{control, control_listen, edge, edge_listen, with_settings},
};
use std::path::Path;

/// Writes the file, mode 0600.
pub fn write(file: &Path, plan: &Plan) -> Result<(), DataError> {
    // Without Caddy the edge itself is the origin.
    let origin = format!("http://{}", std::net::SocketAddr::new(plan.options.host, plan.ports.edge_http(0)));
    let mut vars = [control(plan, &origin), edge(plan, &origin), edge_listen(plan, 0)].concat();
    vars.push(control_listen(plan, 0));
    // For the web page's development server, and for deploy/docker-compose.dev.yml.
    vars.push(("KEYSTONE_CONTROL", format!("http://127.0.0.1:{}", plan.ports.control(0))));
    vars.push(("KEYSTONE_EDGE", format!("http://127.0.0.1:{}", plan.ports.edge_http(0))));
    vars.push(("POSTGRES_PASSWORD", plan.postgres.password.clone()));
    write_private(file, render(&with_settings(plan, vars)).as_bytes())
}

/// One `NAME='value'` per line, for a shell's `. ./.env`. The first of two equal names wins.
fn render(vars: &[(String, String)]) -> String {
    let mut text = String::from("# Written by `make up` at each start; changes are lost.\n");
    let mut seen = std::collections::HashSet::new();
    for (name, value) in vars.iter().filter(|(name, _)| seen.insert(name)) {
        text.push_str(&format!("{name}={}\n", quoted(value)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_shell_quoted_and_names_are_unique() {
        let text = render(&[("A", "x?id=1&b"), ("A", "second"), ("B", "it's")].map(|(n, v)| (n.into(), v.into())));
        assert_eq!(text.lines().skip(1).collect::<Vec<_>>(), ["A='x?id=1&b'", "B='it'\\''s'"]);
    }
}
