// A clone needs its dependencies to build the bundles, but a tarball has the bundles and needs only
// Bun. npm packs package.json as it is, so `prepack` reduces the file and `postpack` restores it.
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";

const MANIFEST = new URL("../../package.json", import.meta.url);
const ORIGINAL = new URL("../../dist/package.json.original", import.meta.url);

const manifest = JSON.parse(readFileSync(MANIFEST, "utf8"));
// An interrupted pack leaves the reduced file, which must not replace the saved original.
const isReduced = Object.keys(manifest.dependencies).length === 1;

if (process.argv[2] === "reduce" && !isReduced) {
  mkdirSync(new URL(".", ORIGINAL), { recursive: true });
  copyFileSync(MANIFEST, ORIGINAL);
  const dependencies = { bun: manifest.dependencies.bun };
  writeFileSync(MANIFEST, `${JSON.stringify({ ...manifest, dependencies }, undefined, 2)}\n`);
}
if (process.argv[2] === "restore" && isReduced && existsSync(ORIGINAL)) {
  copyFileSync(ORIGINAL, MANIFEST);
  rmSync(ORIGINAL);
}
