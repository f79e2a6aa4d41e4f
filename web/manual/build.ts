/**
 * Renders `docs/` into `web/dist/docs`, so that whatever serves the web UI serves the manual too.
 * `--out FOLDER` writes `FOLDER/docs` instead. With `--strict`, a broken link fails the build.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { renderPage } from "./page.ts";
import { faults, type Manual, renderSite } from "./site.ts";

const WEB = dirname(import.meta.dirname);
const DOCS = join(WEB, "../docs");

const { values: options } = parseArgs({
  options: { out: { type: "string", default: join(WEB, "dist") }, strict: { type: "boolean" } },
});
const read = (name: string): string => readFileSync(join(DOCS, name), "utf8");
const isPage = (name: string): boolean => name.endsWith(".md");
const files = readdirSync(DOCS, { recursive: true, encoding: "utf8" }).sort();
const manual: Manual = {
  pages: new Map(files.filter(isPage).map((name) => [name, renderPage(read(name))])),
  files: new Set(files),
};

const out = join(options.out, "docs");
rmSync(out, { recursive: true, force: true });
cpSync(DOCS, out, { recursive: true, filter: (name) => !isPage(name) });
cpSync(join(WEB, "manual/static"), out, { recursive: true });
cpSync(join(WEB, "src/styles/tokens.css"), join(out, "tokens.css"));
for (const [name, content] of renderSite(manual)) {
  const path = join(out, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

for (const fault of faults(manual)) {
  console.error(`docs: ${fault}`);
  if (options.strict) process.exitCode = 1;
}
