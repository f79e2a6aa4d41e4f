// @vitest-environment node
import { expect, test } from "vitest";
import control from "../../control/src/error.rs?raw";
import errors from "../../docs/errors.md?raw";
import edge from "../../edge/src/error.rs?raw";
import { renderPage } from "../manual/page";

test.each(Object.entries({ control, edge }))(
  "each error code of %s has one anchor in the manual",
  (service, source) => {
    const rows = source.matchAll(/=\s+[A-Z_]+\s+"([a-z0-9-]+)"\s+"/g);
    const codes = new Set([...rows].map(([, code]) => code));
    const anchors = renderPage(errors).html.matchAll(new RegExp(`<tr id="${service}-([^"]+)">`, "g"));
    expect(codes).toContain("route-not-found");
    expect([...anchors].map(([, code]) => code).sort()).toEqual([...codes].sort());
  },
);
