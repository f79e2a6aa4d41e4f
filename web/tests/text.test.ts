// @vitest-environment node
import { type ESTree, parseSync } from "vite";
import { expect, test } from "vitest";

/** The same in every language. */
const NAMES = [
  "Keystone",
  "Bearer",
  "CPU",
  "HLS",
  "HTTP",
  "Larix",
  "Moblin",
  "OBS",
  "RTMP",
  "SRT",
  "UDP",
  "WHIP",
  "WebRTC",
];
/** As `node-9`, `srs.conf` and `GET /v1/site`. */
const IDENTIFIER = /^([a-z]+[-./][a-z0-9]|[A-Z]+ \/v1\/)/;

/** Attributes, of elements and of components, that people read. */
const READ = ["title", "aria-label", "placeholder", "alt", "label", "what", "verb", "is", "why", "lead", "says"];

const sources = import.meta.glob<string>(["../src/**/*.{ts,tsx}", "!../src/**/*.d.ts", "!../src/text/**"], {
  query: "?raw",
  import: "default",
  eager: true,
});

/** The literal texts that an expression may come to. */
function literals(node: ESTree.Node | null | undefined): string[] {
  switch (node?.type) {
    case "JSXText":
      return [node.value];
    case "Literal":
      return typeof node.value === "string" ? [node.value] : [];
    case "TemplateLiteral":
      return node.quasis.map(({ value }) => value.raw);
    case "ConditionalExpression":
      return [node.consequent, node.alternate].flatMap(literals);
    case "LogicalExpression":
      return [node.left, node.right].flatMap(literals);
    case "JSXExpressionContainer":
      return literals(node.expression);
    default:
      return [];
  }
}

/** Texts in a file that are shown as they stand there, and sentences anywhere in it. */
function written(source: string): string[] {
  const found: string[] = [];
  const look = (node: ESTree.Node): void => {
    if (node.type === "JSXElement" || node.type === "JSXFragment") found.push(...node.children.flatMap(literals));
    if (node.type === "JSXAttribute" && READ.includes(String(node.name.name))) found.push(...literals(node.value));
    if (node.type === "Literal" || node.type === "TemplateLiteral")
      found.push(...literals(node).filter((text) => /^\p{Lu}\p{L}* /u.test(text)));
    for (const part of Object.values(node).flat()) if (typeof part?.type === "string") look(part);
  };
  look(parseSync("page.tsx", source, { preserveParens: false }).program);
  const isName = (text: string) => (text.match(/\p{L}+/gu) ?? []).every((word) => NAMES.includes(word));
  return found.filter((text) => !isName(text) && !IDENTIFIER.test(text));
}

test("every text that people read is in the catalogue", () => {
  const found = Object.entries(sources).flatMap(([name, source]) => written(source).map((text) => `${name}: ${text}`));
  expect(Object.keys(sources).length).toBeGreaterThan(50);
  expect(found).toEqual([]);
});

test.each([
  "<p>Stop</p>",
  '<p>{on ? "Mute" : t.unmute}</p>',
  "<p>{`Viewers`}</p>",
  '<button title="Stop" />',
  '<img alt={on && "Picture"} />',
  '<Figure label="Bitrate" />',
  'new Problem(0, "lost", "Connection lost.")',
])("%s has a text of its own", (source) => {
  expect(written(source)).toHaveLength(1);
});

/** The catalogues that a file uses outside its functions. They are still empty when it is imported. */
function readEarly(source: string): string[] {
  const catalogues = new Set<string>();
  const found: string[] = [];
  const look = (node: ESTree.Node): void => {
    if (node.type === "ImportDeclaration") {
      if (/\/text\/(?!language)/.test(node.source.value))
        for (const { local } of node.specifiers) catalogues.add(local.name);
      return;
    }
    if (/Function|^TSType|^TSInterface/.test(node.type)) return;
    if (node.type === "Identifier" && catalogues.has(node.name)) found.push(node.name);
    const parts = node.type === "Property" ? [node.value] : Object.values(node).flat();
    for (const part of parts) if (typeof part?.type === "string") look(part);
  };
  look(parseSync("page.tsx", source).program);
  return found;
}

test("no text is read before it is loaded", () => {
  expect(readEarly('import { bar } from "../text/bar"; const early = bar.a; const late = () => bar.b;')).toEqual([
    "bar",
  ]);
  expect(
    Object.entries(sources).flatMap(([name, source]) => readEarly(source).map((area) => `${name}: ${area}`)),
  ).toEqual([]);
});
