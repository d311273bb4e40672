/**
 * Runs test files on Deno, all in one isolate: with one a file, each loads and compiles the engine anew.
 *
 *   deno test -A --no-check --no-lock scripts/check/deno-tests.ts -- FILE …
 */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

for (const file of process.argv.slice(2)) await import(pathToFileURL(resolve(file)).href);
