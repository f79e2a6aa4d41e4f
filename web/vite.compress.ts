/** Writes `.br` and `.gz` beside each built text file, so that the web server compresses nothing per request. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { brotliCompress, gzip } from "node:zlib";
import type { Plugin } from "vite";

async function compress(path: string): Promise<void> {
  const content = await readFile(path);
  await writeFile(`${path}.br`, await promisify(brotliCompress)(content));
  await writeFile(`${path}.gz`, await promisify(gzip)(content, { level: 9 }));
}

export const precompress: Plugin = {
  name: "precompress",
  async writeBundle({ dir = "." }, bundle) {
    const names = Object.keys(bundle).filter((name) => /\.(html|js|css|svg)$/.test(name));
    await Promise.all(names.map((name) => compress(join(dir, name))));
  },
};
