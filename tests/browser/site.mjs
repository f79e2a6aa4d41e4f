/** What another company has: an account, used through the API, and a web server on another origin. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { PASSWORD } from "./browser.mjs";

/** Returns a function that calls the API, with this token if there is one. */
export function apiAs(base, token) {
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  return async (method, path, body) => {
    const response = await fetch(`${base}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, `${path}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  };
}

/** Registers an account, and returns a function that calls the API as that account. */
export async function account(base) {
  const api = apiAs(base);
  const login = { email: `${randomUUID()}@example.com`, password: PASSWORD };
  await api("POST", "auth/register", login);
  const { access_token } = await api("POST", "auth/login", login);
  return Object.assign(apiAs(base, access_token), { email: login.email });
}

/** Serves one page until the browser closes, and returns its URL. Playwright's routes would bypass CORS preflights. */
export async function serve(browser, html, headers = {}) {
  const server = createServer((_, response) =>
    response.writeHead(200, { "Content-Type": "text/html", ...headers }).end(html),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  browser.on("disconnected", () => server.close());
  return `http://company.localhost:${server.address().port}/`;
}

/** Waits until the video inside `player`, a locator, has decoded more frames of its current source. */
export async function decodes(player, frames = 15) {
  const video = await player.locator("video").elementHandle();
  await player.page().waitForFunction(
    ([element, count, seen]) => {
      const now = element.getVideoPlaybackQuality().totalVideoFrames;
      seen.from = Math.min(seen.from ?? now, now);
      return element.videoWidth > 0 && now - seen.from >= count;
    },
    [video, frames, await player.page().evaluateHandle(() => ({}))],
    { polling: 100 },
  );
}
