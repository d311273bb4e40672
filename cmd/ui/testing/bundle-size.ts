/** Measures the gzipped size of the web UI, in kB. */
import { gzipSync } from "node:zlib";
import { buildUi } from "../build.ts";

/** `first` is the total of the initial load; `later` is the largest lazy chunk. */
export async function measureBundleSizes(): Promise<{ first: number; later: number }> {
  const files = await buildUi();
  const sizes = { first: 0, later: 0 };
  for (const [name, text] of Object.entries(files)) {
    const kb = gzipSync(text).length / 1000;
    const isImported = Object.values(files).some((source) => source.includes(`from"./${name}"`));
    if (name === "index.html" || files["index.html"]!.includes(name) || isImported)
      sizes.first += kb;
    else sizes.later = Math.max(sizes.later, kb);
  }
  return sizes;
}
