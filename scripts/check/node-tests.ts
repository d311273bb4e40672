/**
 * Runs test files on Node in one process. With one per file, start-up takes as long as the tests.
 *
 *   node --test-reporter=spec scripts/check/node-tests.ts FILE …
 *
 * `node --test` tracks every promise to attribute uncaught errors to tests. Simulated time creates
 * so many that tracking takes 40% of the run, so it is disabled here. As a result, tests cannot be
 * nested in `describe`, and an uncaught error does not name its test; `node --test FILE` does.
 */
import { createHook } from "node:async_hooks";
import { resolve } from "node:path";
import { before } from "node:test";
import { pathToFileURL } from "node:url";

// Node has no option to disable promise tracking, so make enabling any async hook do nothing. This
// must happen before the first test is defined.
Object.getPrototypeOf(createHook({})).enable = function (this: unknown) {
  return this;
};

const { promise: loaded, resolve: allLoaded } = Promise.withResolvers<void>();
// Tests start only after all files have loaded.
before(() => loaded);
try {
  for (const file of process.argv.slice(2)) await import(pathToFileURL(resolve(file)).href);
} finally {
  allLoaded();
}
