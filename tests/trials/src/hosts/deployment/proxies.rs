//! What stands in front of the edges: Caddy, `HAProxy` and coturn.

use super::{CERTIFICATE, Deployment, KEY, SHIPPED_ADDRESSES, SITE, replace};
use crate::{hosts::network::Host, matrix::ffmpeg};
use std::fs;
use supervisor::{child::Spec, ready::Ready, secrets::random_text};

impl Deployment {
    /// The shipped files name the edges' private addresses.
    async fn caddyfile(&self, args: &str) -> anyhow::Result<String> {
        let script = self.root.join("deploy/systemd/caddyfile.sh");
        Ok(String::from_utf8(ffmpeg::run(&mut ffmpeg::program(script, args)).await?)?)
    }

    fn caddy(&self, name: &str, caddyfile: &str) -> anyhow::Result<Spec> {
        let file = format!("/run/{name}.Caddyfile");
        fs::write(&file, caddyfile)?;
        Ok(self.spec(name, &self.programs.caddy, &format!("run --adapter caddyfile --config {file}"), ""))
    }

    pub(super) async fn start_hook_proxy(&mut self, node: Host) -> anyhow::Result<()> {
        let caddy = self.caddy(&hook_proxy(node), &self.caddyfile("hooks").await?)?;
        self.run(node, Spec { ready: Ready::Running, ..caddy }).await
    }

    pub(in crate::hosts) async fn kill_hook_proxy(&mut self, node: Host) -> anyhow::Result<()> {
        self.services.retain(|(_, spec)| spec.name != hook_proxy(node));
        Ok(self.supervisor.kill(&hook_proxy(node)).await.map(drop)?)
    }

    pub(super) async fn start_balancer(&mut self) -> anyhow::Result<()> {
        let web = self.programs.web.display().to_string();
        // With a certificate of its own, Caddy asks no authority for one.
        let site = format!("{SITE} {{");
        let with_tls = format!("{SITE} {{\ntls {CERTIFICATE} {KEY}");
        let caddyfile = replace(self.caddyfile("").await?, &[("/usr/share/keystone/web", &web), (&site, &with_tls)])?;
        let ready = Ready::Http { url: format!("https://{SITE}/api/healthz") };
        self.run(Host::Balancer, Spec { ready, ..self.caddy("caddy", &caddyfile)? }).await?;

        fs::write("/run/haproxy.cfg", self.shipped("haproxy.cfg", &[])?)?;
        let haproxy = self.spec("haproxy", &self.programs.haproxy, "-db -f /run/haproxy.cfg", "");
        self.run(Host::Balancer, Spec { ready: Ready::Running, ..haproxy }).await
    }

    /// Starts coturn, and returns the edges' settings for it.
    pub(in crate::hosts) async fn start_turn(&mut self) -> anyhow::Result<String> {
        let secret = random_text();
        let [first, second] = Host::EDGES.map(Host::public);
        let changes = [
            (SHIPPED_ADDRESSES[1], &*format!("{first}\nallowed-peer-ip={second}")),
            ("=SECRET", &format!("={secret}")),
            ("/etc/coturn/cert.pem", CERTIFICATE),
            ("/etc/coturn/key.pem", KEY),
        ];
        fs::write("/run/turnserver.conf", self.shipped("../turnserver.conf", &changes)?)?;
        let args = "-c /run/turnserver.conf --pidfile /run/turnserver.pid --userdb /run/turndb";
        self.run(Host::Turn, Spec { ready: Ready::Running, ..self.spec("coturn", &self.programs.coturn, args, "") })
            .await?;
        Ok(format!("TURN_URLS=turns:{}:443?transport=tcp\nTURN_SECRET={secret}", Host::Turn.public()))
    }
}

fn hook_proxy(node: Host) -> String {
    format!("{}-hooks", node.name())
}
