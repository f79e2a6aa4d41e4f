import type { Plugin } from "vite";
import { defineConfig } from "vitest/config";
import { precompress } from "./vite.compress.ts";
import { TARGET } from "./vite.target.ts";

// `make run-web`: one origin in front of two services run on the host, as Caddy is in front of them elsewhere.
const control = process.env.KEYSTONE_CONTROL ?? "http://127.0.0.1:8081";
const edge = process.env.KEYSTONE_EDGE ?? "http://127.0.0.1:8082";
const proxy = {
  "/api": { target: control, rewrite: (path: string) => path.replace(/^\/api/, "") },
  "/rtc": { target: edge },
  "/live": { target: edge },
  "/hls": { target: edge },
};

/** `/embed/{stream}` is a page of its own, as it is behind Caddy. */
const embed: Plugin = {
  name: "embed-page",
  configureServer(server) {
    server.middlewares.use((request, _, next) => {
      if (request.url?.startsWith("/embed/")) request.url = "/embed.html";
      next();
    });
  },
};

export default defineConfig({
  plugins: [embed, precompress],
  server: { port: 5173, proxy },
  preview: { port: 4173, proxy },
  build: {
    target: TARGET,
    sourcemap: false,
    manifest: true,
    // Nothing inline: the pages' policy allows no data: scripts, and small files are cheap over one connection.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    rolldownOptions: {
      input: ["index.html", "embed.html"],
      // Turns off the warning about build times, which a slow machine would trigger.
      checks: { bundlerTimings: false },
      output: {
        codeSplitting: {
          // Modules that load together compress better as one file. Each group also takes the imports that earlier ones left.
          groups: [
            { name: "shared", test: /src\/(ui\/(lazy|storage)|play\/given|styles\/(tokens|base|parts|player))\./ },
            { name: "parts", test: /src\/ui\/(parts|popover)\./ },
            { name: "app", test: /src\/(app|play\/credential)\./ },
            { name: "stage", test: /src\/play\/(use-player|stage|linked|link-check)\./ },
          ],
        },
      },
    },
  },
  test: {
    environment: "happy-dom",
    setupFiles: "tests/setup.ts",
    testTimeout: 20_000,
    // The default leaves one core idle, which is half of a small machine.
    maxWorkers: "100%",
    include: ["tests/**/*.test.{ts,tsx}"],
    restoreMocks: true,
  },
});
