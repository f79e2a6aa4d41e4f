/** Renders one page of the manual from Markdown. Headings get the anchors that GitHub gives them, so a link works in both. */
import { Marked, Renderer, type RendererObject, type Tokens } from "marked";

/** A heading with its text, for the search. */
export interface Section {
  anchor: string;
  title: string;
  text: string;
}

export interface Page {
  title: string;
  html: string;
  anchors: Set<string>;
  /** The targets of its links and pictures within the manual, as written. */
  links: string[];
  /** The headings of the second level. */
  outline: Section[];
  sections: Section[];
}

export function escapeHtml(text: string): string {
  return text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** The served address of a link such as `hls.md#limits`. */
export function address(link: string): string {
  return link.replace(/\.md(?=#|$)/, ".html");
}

function plainText(markdown: string): string {
  return markdown.replace(/\]\([^)]*\)|[`*[]/g, "").replace(/(\s|\||---)+/g, " ");
}

function uniqueAnchor(title: string, taken: Set<string>): string {
  const words = title.toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, "");
  const slug = words.replaceAll(" ", "-");
  let anchor = slug;
  for (let repeat = 1; taken.has(anchor); repeat++) anchor = `${slug}-${repeat}`;
  return anchor;
}

/**
 * Gives each row of a table of errors the anchor that error responses link to, such as `edge-stream-busy` under the heading `edge-gateway`.
 * `kit/src/problem.rs` makes those links.
 */
function withErrorAnchors(html: string, table: Tokens.Table, page: Page): string {
  if (table.header[0]?.text !== "code" || table.header[1]?.text !== "status") return html;
  const service = page.outline.at(-1)?.anchor.split("-")[0];
  return html.replace(/<tr>(?=\s*<td><code>([a-z0-9-]+)<)/g, (_row: string, code: string) => {
    const anchor = `${service}-${code}`;
    page.anchors.add(anchor);
    return `<tr id="${anchor}">`;
  });
}

/** Notes the headings and links in `page` as it renders them. */
function rendererFor(page: Page): RendererObject {
  return {
    heading({ depth, text, tokens }) {
      const title = plainText(text);
      const anchor = uniqueAnchor(title, page.anchors);
      const section = { anchor, title, text: "" };
      page.anchors.add(anchor);
      page.sections.push(section);
      if (depth === 1) page.title = title;
      if (depth === 2) page.outline.push(section);
      return `<h${depth} id="${anchor}"><a href="#${anchor}">${this.parser.parseInline(tokens)}</a></h${depth}>\n`;
    },
    link({ href, text, tokens, raw }) {
      const label = this.parser.parseInline(tokens);
      // A bare address is an example, such as `https://HOST`.
      if (raw === text) return label;
      if (/^\w+:/.test(href)) return false;
      if (href.startsWith("../")) {
        // An installation does not have the source tree.
        const path = href.slice("../".length).replace(/#.*/, "");
        return text.includes(path) ? label : `${label} (<code>${escapeHtml(path)}</code> in the source)`;
      }
      page.links.push(href);
      return `<a href="${escapeHtml(address(href))}">${label}</a>`;
    },
    image({ href }) {
      page.links.push(href);
      return false;
    },
    html: ({ text }) => escapeHtml(text),
    // Tables and code scroll sideways, which a keyboard can do only if they take the focus.
    table(token) {
      const html = Renderer.prototype.table.call(this, token);
      return `<div class="table" tabindex="0">${withErrorAnchors(html, token, page)}</div>\n`;
    },
    code: ({ text }) => `<pre tabindex="0"><code>${escapeHtml(text)}</code></pre>\n`,
  };
}

export function renderPage(markdown: string): Page {
  const page: Page = { title: "", html: "", anchors: new Set(), links: [], outline: [], sections: [] };
  const marked = new Marked({ renderer: rendererFor(page) });
  for (const block of marked.lexer(markdown)) {
    page.html += marked.parser([block]);
    const section = page.sections.at(-1);
    if (section && block.type !== "heading") section.text += plainText(block.raw);
  }
  return page;
}
