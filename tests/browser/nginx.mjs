/** A company's reverse proxy, configured as most guides suggest: `Host $host` drops the port. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { PATIENCE } from "./browser.mjs";

/** nginx connects from here, so that its address differs from the browser's. */
export const PROXY_ADDRESS = "127.0.0.2";
const POLL_MS = 50;

/** Serves the cluster at `site`. `start` runs a program until the scenario ends. */
export async function startNginx(start, { base, data }, site, directives = "") {
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path nginx-${name};`);
  const configuration = `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${folders.join(" ")}
      server {
        listen ${new URL(site).host};
        location / {
          proxy_pass ${base};
          ${directives}
          proxy_bind ${PROXY_ADDRESS};
          proxy_set_header Host $host;
          proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        }
      }
    }`;
  await writeFile(`${data}/nginx.conf`, configuration);
  start(existsSync("/usr/sbin/nginx") ? "/usr/sbin/nginx" : "nginx", "-p", data, "-c", "nginx.conf", "-e", "stderr");
  const deadline = Date.now() + PATIENCE;
  while (!(await fetch(site, { method: "HEAD" }).catch(() => undefined))) {
    assert(Date.now() < deadline, "nginx does not respond");
    await delay(POLL_MS);
  }
}
