/** Makes the manual's site from its pages: the menu and the search index. It does no I/O. */
import { address, escapeHtml, type Page, renderPage } from "./page.ts";

/** The page whose lists are the menu. */
export const CONTENTS = "README.md";

export interface Manual {
  /** By file name, such as `hls.md`. */
  pages: Map<string, Page>;
  /** The names of all files, including pictures. */
  files: Set<string>;
}

export function exists(manual: Manual, link: string): boolean {
  const [file = "", anchor] = link.split("#");
  if (anchor === undefined) return manual.files.has(file);
  return manual.pages.get(file)?.anchors.has(anchor) ?? false;
}

/** Broken links, and pages that the menu lacks. */
export function faults(manual: Manual): string[] {
  const found: string[] = [];
  const listed = manual.pages.get(CONTENTS)?.links ?? [];
  for (const [name, page] of manual.pages) {
    if (name !== CONTENTS && !listed.includes(name)) found.push(`${CONTENTS} does not list ${name}`);
    for (const link of page.links) {
      const target = link.startsWith("#") ? name + link : link;
      if (!exists(manual, target)) found.push(`${name} links to the missing ${link}`);
    }
  }
  return found;
}

function menu(manual: Manual, name: string, page: Page): string {
  const groups = manual.pages.get(CONTENTS)?.html.matchAll(/>([^<]+)<\/a><\/h2>\s*(<ul>.*?<\/ul>)/gs) ?? [];
  const lists = [...groups].map(([, title, list]) => `<p>${title}</p>${list}`);
  const outline = page.outline.map(({ anchor, title }) => `<li><a href="#${anchor}">${escapeHtml(title)}</a></li>`);
  return lists.join("\n").replace(/<a href="([^"]+)">(.*?)<\/a>/g, (link, href, label) => {
    if (href !== address(name)) return link;
    return `<a href="${href}" aria-current="page">${label}</a><ul>${outline.join("")}</ul>`;
  });
}

function head(title: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escapeHtml(title)} · Keystone manual</title>
<link rel="icon" href="/icon.svg">
<link rel="stylesheet" href="/docs/tokens.css">
<link rel="stylesheet" href="/docs/manual.css">`;
}

function wholePage(manual: Manual, name: string, page: Page): string {
  return `${head(page.title)}
<script type="module" src="menu.js"></script>
<header>
<a class="brand" href="index.html">Keystone manual</a>
<a href="${address(CONTENTS)}">Contents</a>
<a href="/">Web UI</a>
<form role="search" action="search.html"><input type="search" name="q" aria-label="Search" placeholder="Search" required></form>
</header>
<main>${page.html}</main>
<nav aria-label="Pages">${menu(manual, name, page)}</nav>
`;
}

/** The generated files, by path. */
export function renderSite(manual: Manual): Map<string, string> {
  const site = new Map<string, string>();
  const index = [];
  for (const [name, page] of manual.pages) {
    site.set(address(name), wholePage(manual, name, page));
    if (name === CONTENTS) continue;
    for (const { anchor, title, text } of page.sections) {
      index.push({ href: `${address(name)}#${anchor}`, page: page.title, title, text });
    }
  }
  site.set("search.json", JSON.stringify(index));
  const search = renderPage("# Search");
  search.html += '<p role="status"></p><ol></ol><script type="module" src="search.js"></script>';
  site.set("search.html", wholePage(manual, "search.md", search));
  return site;
}
