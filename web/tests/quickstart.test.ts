// @vitest-environment node
import { expect, test } from "vitest";
import quickstart from "../../docs/quickstart.md?raw";
import html from "../../examples/private-stream/index.html?raw";
import page from "../../examples/private-stream/page.js?raw";
import server from "../../examples/private-stream/server.mjs?raw";

test("the quickstart's code is the example's", () => {
  const snippets = [...quickstart.matchAll(/^```(?:js|html)\n(.*?)^```/gms)].map(([, code = ""]) => code);
  expect(snippets).toEqual(expect.arrayContaining([html, page]));
  expect(snippets.filter((code) => ![html, page, server].some((file) => file.includes(code)))).toEqual([]);
});
