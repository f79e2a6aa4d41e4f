/** Builds the scripts for other sites, `/player.js` and `/keystone-rtc.js`; with `--mode package`, the player of the npm package. */
import { defineConfig } from "vite";
import { precompress } from "./vite.compress.ts";
import { TARGET } from "./vite.target.ts";

export default defineConfig(({ mode }) => {
  const isPackage = mode === "package";
  return {
    // Chunks are found from the script's URL, not from the page's.
    base: "./",
    plugins: isPackage ? [] : [precompress],
    publicDir: false,
    build: {
      target: TARGET,
      outDir: isPackage ? "rtc/dist/player" : "dist",
      emptyOutDir: isPackage,
      manifest: !isPackage && ".vite/sites.json",
      license: isPackage && { fileName: "LICENSES.md" },
      // The first WebRTC session waits for lazy chunks, and each level of their imports would cost a round trip.
      modulePreload: !isPackage && { polyfill: false },
      rolldownOptions: {
        input: { player: "src/element/index.ts", ...(!isPackage && { "keystone-rtc": "rtc/src/index.ts" }) },
        // An entry's URL outlives a release, so lazily loaded chunks must not import from it.
        preserveEntrySignatures: "strict",
        checks: { bundlerTimings: false },
        output: {
          entryFileNames: "[name].js",
          chunkFileNames: "assets/sites-[name]-[hash].js",
        },
      },
    },
  };
});
