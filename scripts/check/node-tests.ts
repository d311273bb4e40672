/**
 * Runs test files on Node, all in one process: one a file spends as long on starting and compiling as on the tests.
 *
 *   node --test-reporter=spec scripts/check/node-tests.ts FILE …
 *
 * `node --test` follows every promise, to know the test that a stray error is of. Simulated time makes very many, and following
 * them takes two fifths of its time. Here a stray error fails the run without the name of its test, and tests cannot be nested
 * in `describe`; `node --test FILE` tells the name.
 */
import { createHook } from "node:async_hooks";
import { resolve } from "node:path";
import { before } from "node:test";
import { pathToFileURL } from "node:url";

// The runner has no option for it, and makes its hook with the first test.
Object.getPrototypeOf(createHook({})).enable = function (this: unknown) {
  return this;
};

const { promise: loaded, resolve: allLoaded } = Promise.withResolvers<void>();
// No test shares its thread with the loading of others.
before(() => loaded);
try {
  for (const file of process.argv.slice(2)) await import(pathToFileURL(resolve(file)).href);
} finally {
  allLoaded();
}
