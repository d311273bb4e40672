/**
 * Checks that package-lock.json installs from any registry, and without warnings on any supported
 * Node version.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";

const root = resolve(import.meta.dirname, "../..");

interface LockedPackage {
  readonly version?: string;
  readonly engines?: { readonly node?: string } | readonly string[];
}

function readJson<T>(name: string): T {
  return JSON.parse(readFileSync(join(root, name), "utf8")) as T;
}

test("every locked package supports the Node versions that package.json declares", () => {
  const { engines } = readJson<{ engines: { node: string } }>("package.json");
  const oldest = /^>=(\d+)$/.exec(engines.node);
  assert.ok(oldest, `engines.node is ${engines.node}, and this test knows only the form >=26`);
  const node = `${oldest[1]}.0.0`;
  const { packages } = readJson<{ packages: Record<string, LockedPackage> }>("package-lock.json");
  const unsupported = Object.entries(packages).flatMap(([path, { version, engines = {} }]) => {
    const range = "node" in engines ? engines.node : undefined;
    if (range === undefined || Bun.semver.satisfies(node, range)) return [];
    return [`${path} ${version} wants ${range}, not ${node}`];
  });
  assert.deepEqual(unsupported, []);
});

test("the lock file has no registry URLs, so npm uses the configured registry", () => {
  assert.doesNotMatch(readFileSync(join(root, "package-lock.json"), "utf8"), /"resolved": "http/);
});
