/** Checks that docs/design/architecture.md is consistent with the source tree. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";

const root = resolve(import.meta.dirname, "../..");
const page = readFileSync(join(root, "docs/design/architecture.md"), "utf8");
const list = (folder: string) => readdirSync(join(root, folder), { withFileTypes: true });

test("every path on the architecture page exists", () => {
  // A path is any inline code span that consists of names separated by slashes.
  const paths = Array.from(page.matchAll(/`([\w.]+\/[\w./-]*)`/g), ([, path]) => path!);
  const missing = paths.filter((path) => !existsSync(join(root, path)));
  assert.deepEqual(missing, []);
});

test("the architecture page names every folder of core and adapters", () => {
  const folders = [...list("core"), ...list("adapters")].filter((entry) => entry.isDirectory());
  const missing = folders.map(({ name }) => name).filter((name) => !page.includes(`\`${name}\``));
  assert.deepEqual(missing, []);
});

test("the architecture page lists every file that must change to add a LogQL stage", () => {
  // `decolorize` serves as the sample stage. Its own file, tests, generated code and keyword lists
  // are exempt.
  const exempt = /(test|decolorize|gen|advice|diagnosis|pretty)\.ts$|testing\//;
  const unlisted = ["core/logql", "core/query/engine"]
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true }).map((name) => `${folder}/${name}`),
    )
    .filter((path) => path.endsWith(".ts") && !exempt.test(path) && !page.includes(path))
    .filter((path) => /["'{ ]decolorize["': ]/i.test(readFileSync(join(root, path), "utf8")));
  assert.deepEqual(unlisted, []);
});
