/**
 * Runs test files on Deno in a single isolate. By default each file gets its own isolate, which
 * would compile the query engine again.
 *
 * Usage: deno test -A --no-check --no-lock scripts/check/deno-tests.ts -- FILE …
 */
import { resolve } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

for (const file of process.argv.slice(2)) {
  // Once any test is registered, Deno swallows an uncaught import error and reports success.
  await import(pathToFileURL(resolve(file)).href).catch((error: unknown) => {
    void test(`${file} loads`, () => Promise.reject(error));
  });
}
