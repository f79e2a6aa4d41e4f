/**
 * Every page on a phone, upright and sideways, and on a desktop, light and dark: a picture of each, and axe's verdict on each. A violation,
 * something that no key leads to, a page wider than its window, or a page that shows a refusal fails the scenario.
 */
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { PATIENCE } from "./browser.mjs";

const AXE = await readFile(
  createRequire(new URL("../../web/", import.meta.url)).resolve("axe-core/axe.min.js"),
  "utf8",
);

export const SIZES = [
  ["390", { width: 390, height: 844 }],
  ["844", { width: 844, height: 390 }],
  ["1280", { width: 1280, height: 800 }],
];
const SCHEMES = ["light", "dark"];

/** What axe finds wrong with what the page shows now. */
export async function violations(page) {
  await page.evaluate(AXE);
  const result = await page.evaluate(() =>
    window.axe.run(document, { resultTypes: ["violations"], rules: { "video-caption": { enabled: false } } }),
  );
  return result.violations.map(
    ({ id, nodes }) =>
      `${id}: ${nodes
        .map(({ target }) => target.join(" "))
        .slice(0, 3)
        .join(", ")}`,
  );
}

/** What a mouse can use and the Tab key never comes to. Of radio buttons one is come to, and arrows lead on. */
async function unreached(page) {
  const count = await page.evaluate(() => {
    const inside = document.querySelector("dialog[open]") ?? document;
    const all = inside.querySelectorAll("a[href], button, input, select, textarea, summary, [tabindex='0']");
    const wanted = [...all].filter(
      (each) => each.checkVisibility() && !each.disabled && (each.type !== "radio" || each.checked),
    );
    window.unreached = new Set(wanted);
    addEventListener("focusin", ({ target }) => window.unreached.delete(target));
    document.activeElement?.blur();
    // Each part of a time and each of a video's controls is a stop of its own.
    return wanted.length + 7 * document.querySelectorAll("[type=date], [type=datetime-local], video[controls]").length;
  });
  // The browser's own frame takes a turn or two.
  for (let press = 0; press < count + 5; press++) await page.keyboard.press("Tab");
  return page.evaluate(() =>
    [...window.unreached].filter((each) => each.isConnected).map((each) => each.outerHTML.slice(0, 80)),
  );
}

/** Whether every chart has something on it: another size or scheme is another drawing. Runs in the page. */
function drawn() {
  return [...document.querySelectorAll(".plot")].every((plot) => {
    const canvas = plot.querySelector("canvas");
    if (!canvas || Math.abs(canvas.clientWidth - plot.clientWidth) > 1) return false;
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    return data.some((value) => value > 0);
  });
}

/** Pictures of what a page shows now, in all sizes, light and dark; answers what is wrong with it. */
export async function look(page, folder, name) {
  const wrong = [];
  for (const [size, viewport] of SIZES) {
    await page.setViewportSize(viewport);
    for (const colorScheme of SCHEMES) {
      await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
      await page.waitForFunction(drawn);
      await page.evaluate(() => scrollTo(0, 0));
      await page.screenshot({ path: `${folder}/${name}-${size}-${colorScheme}.png`, fullPage: true });
      // Colours differ by scheme, targets by size.
      if (size !== "1280" && colorScheme === "dark") continue;
      if (size === "1280" && colorScheme === "light")
        for (const each of await unreached(page)) wrong.push(`${name}: no key leads to ${each}`);
      for (const violation of await violations(page)) wrong.push(`${name} at ${size}, ${colorScheme}: ${violation}`);
    }
    const wide = await page.evaluate(() => document.documentElement.scrollWidth);
    if (wide > viewport.width) wrong.push(`${name} at ${size}: ${wide} px wide`);
  }
  return wrong;
}

/** `pages`: name, path, what to wait for, and what to do before the picture. All are shown by one `page`, which may be signed in. */
export async function pictures(page, base, folder, pages) {
  const wrong = [];
  for (const { name, path, wait, act } of pages) {
    await page.setViewportSize(SIZES[2][1]);
    await page.goto(`${base}${path}`);
    await page.locator(wait).first().waitFor();
    await page.waitForFunction(() => document.querySelector(".waiting") === null, undefined, { timeout: PATIENCE });
    await act?.(page);
    wrong.push(...(await look(page, folder, name)));
  }
  return wrong;
}

/** Pages that need nobody signed in. */
export const open_pages = (live) => [
  { name: "directory", path: "/", wait: ".cards li, .empty" },
  { name: "directory-search", path: "/?q=nothing+like+it", wait: ".empty" },
  {
    name: "watch",
    path: `/watch/${live}`,
    wait: '.stage[data-flowing="true"]',
    // Rates are known with the second reading.
    act: async (page) => page.locator('[data-figure="kbps"]', { hasText: "bit/s" }).waitFor({ state: "attached" }),
  },
  {
    name: "streamer",
    path: `/watch/${live}`,
    wait: ".meta a",
    act: async (page) => {
      await page.locator(".meta a").click();
      await page.locator(".cards li").first().waitFor();
    },
  },
  { name: "watch-none", path: "/watch/nosuchstream1", wait: '[data-code="stream-not-found"]' },
  { name: "signin", path: "/signin", wait: "form" },
  { name: "register", path: "/register", wait: "form" },
  { name: "lost", path: "/nowhere/at/all", wait: "h1" },
  { name: "embed", path: `/embed/${live}`, wait: '.stage[data-flowing="true"]' },
];

/** A streamer's pages: `live` is on, `quiet` is private and off. */
export const own_pages = (live, quiet) => [
  { name: "streams", path: "/streams", wait: ".row" },
  {
    name: "new-stream",
    path: "/streams",
    wait: ".row",
    act: async (page) => {
      await page.getByRole("button", { name: "New stream" }).click();
      await page.getByRole("dialog").waitFor();
    },
  },
  { name: "stream", path: `/streams/${live}`, wait: ".plot canvas, .figures" },
  { name: "stream-off", path: `/streams/${quiet}`, wait: ".ways" },
  { name: "golive", path: `/streams/${quiet}/live`, wait: ".curtain" },
  {
    name: "golive-preview",
    path: `/streams/${quiet}/live`,
    wait: ".curtain",
    act: async (page) => {
      await page.getByRole("button", { name: "Use the camera" }).click();
      await page.locator('[data-phase="idle"]').waitFor();
      await page.waitForFunction(() => (document.querySelector(".stage video")?.videoWidth ?? 0) > 0);
    },
  },
  { name: "encoder", path: `/streams/${live}/encoder`, wait: ".recipe" },
  {
    name: "encoder-ffmpeg",
    path: `/streams/${live}/encoder`,
    wait: ".recipe",
    act: async (page) => {
      await page.getByText("ffmpeg", { exact: true }).click();
      await page.locator(".copy.block").first().waitFor();
    },
  },
  { name: "viewers", path: `/streams/${live}/viewers`, wait: "table" },
  {
    name: "kick",
    path: `/streams/${live}/viewers`,
    wait: "table",
    act: async (page) => {
      await page.getByRole("button", { name: "Disconnect" }).first().click();
      await page.getByRole("dialog").waitFor();
    },
  },
  {
    name: "history",
    path: `/streams/${live}/history`,
    wait: ".broadcast",
    act: async (page) => page.locator(".broadcast summary").first().click(),
  },
  { name: "recordings", path: `/streams/${live}/recordings`, wait: ".recording" },
  {
    name: "recording",
    path: `/watch/${live}`,
    wait: ".card",
    act: async (page) => {
      await page.locator(".card a").first().click();
      await page.getByRole("link", { name: "Download" }).waitFor();
    },
  },
  { name: "settings", path: `/streams/${live}/settings`, wait: "form" },
  {
    name: "output",
    path: `/streams/${live}/settings`,
    wait: "form",
    act: async (page) => {
      await page.getByRole("button", { name: "Add platform" }).click();
      await page.getByRole("combobox").filter({ hasText: "Other…" }).selectOption({ label: "Other…" });
      await page.getByRole("textbox", { name: "Server" }).fill("srt://live.example.com:9000");
      await page.getByLabel("Passphrase").waitFor();
    },
  },
  { name: "account", path: "/account", wait: ".facts" },
  { name: "reset", path: "/reset", wait: "form" },
];

/** An operator's. */
export const operator_pages = (live) => [
  { name: "admin", path: "/admin", wait: ".node-card" },
  { name: "admin-node", path: "/admin/nodes/node-0", wait: ".facts" },
  { name: "admin-enrol", path: "/admin/enrol", wait: "form" },
  { name: "admin-streams", path: "/admin/streams", wait: "table" },
  { name: "admin-placement", path: `/admin/streams/${live}`, wait: ".ring li" },
  { name: "admin-fleet", path: "/admin/fleet", wait: ".line" },
  { name: "admin-events", path: "/admin/events", wait: ".empty, .events" },
  {
    name: "admin-webhooks",
    path: "/admin/webhooks",
    wait: "form",
    act: async (page) => {
      await page.getByLabel("URL").fill(`https://${new URL(page.url()).host}/events?code=7`);
      await page.getByRole("button", { name: "Create webhook" }).click();
      await page.waitForFunction(() => document.querySelector("code.secret")?.getBoundingClientRect().bottom < innerHeight);
      await page.getByRole("button", { name: "Send test event" }).first().click();
      await page.locator("details[open] table").first().waitFor();
    },
  },
  { name: "admin-audit", path: "/admin/audit", wait: "table" },
  { name: "admin-users", path: "/admin/users", wait: "table" },
  {
    name: "admin-quotas",
    path: "/admin/users",
    wait: "table",
    act: async (page) => {
      await page
        .getByRole("button", { name: /^Quotas/ })
        .first()
        .click();
      await page.getByRole("spinbutton").first().waitFor();
    },
  },
  {
    name: "admin-account",
    path: "/admin/users",
    wait: "table",
    act: async (page) => {
      await page.getByRole("button", { name: /^Edit/ }).first().click();
      await page.getByRole("dialog").waitFor();
    },
  },
];
