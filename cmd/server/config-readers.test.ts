/**
 * Guards against settings that are accepted but silently ignored. Every configuration key must
 * either produce a warning when it is set, or be named by a source file that can read it.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ignoredAndDeprecatedWarnings } from "../../core/config/ignored.ts";
import { KEYS, type Key } from "../../core/config/keys.ts";
import type { Value } from "../../core/config/value.ts";

const ROOT = join(import.meta.dirname, "../..");
const NOT_A_READER = /\.test\.ts$|\/testing\/|^core\/config\/(blocks\/|ignored)|^cmd\/ui\//;
/** The source builds these names from parts. */
const COMPOSED_KEY = /^auth\.jwt\.\w+_claim$/;

test("every key has a reader or a warning", () => {
  const names = listNamesInSource();
  const isNamed = ({ path }: Key) => COMPOSED_KEY.test(path) || names.has(path.split(".").at(-1)!);
  const unhandled = [...KEYS.values()].filter((key) => !isNamed(key) && !warnsWhenSet(key));
  assert.deepEqual(
    unhandled.map(({ path }) => path),
    [],
  );
});

/** Returns the words that end a string or a property's name, as `dir` does in "ingester.wal.dir". */
function listNamesInSource(): Set<string> {
  const files = ["core", "cmd"]
    .flatMap((top) =>
      readdirSync(join(ROOT, top), { recursive: true }).map((name) => `${top}/${name}`),
    )
    .filter((file) => file.endsWith(".ts") && !NOT_A_READER.test(file));
  const text = files
    .map((file) => readFileSync(join(ROOT, file), "utf8").replace(/^\s*(\/\/|\/?\*).*/gm, ""))
    .join("\n");
  return new Set(text.match(/(?<=["`.])[\w-]+(?=["`])|\b\w+_\w+(?=\??:)/g));
}

/** Returns an arbitrary value that differs from the key's default. */
function nonDefaultValue({ type, defaultValue }: Key): Value {
  // A type that is an object describes a list or a map of blocks.
  if (typeof type === "object") return "list" in type ? [{}] : { a: {} };
  if (type === "bool") return defaultValue !== true;
  if (type === "duration" || type === "span") return ((defaultValue ?? 0n) as bigint) + 1n;
  if (type === "strings") return ["another"];
  return typeof defaultValue === "number" ? defaultValue + 1 : "another";
}

/** Some keys are ignored only in combination with these settings. */
const COMPANION_SETTINGS = new Map<string, Value>([
  ["schema_config.configs", [{ object_store: "filesystem" }]],
  ["internal_server.enable", true],
]);

function warnsWhenSet(key: Key): boolean {
  const layers = [new Map([[key.path, nonDefaultValue(key)]])];
  // Some keys warn when they are explicitly set to their default.
  const explicitDefault = [new Map([[key.path, key.defaultValue ?? ""]])];
  return [layers, explicitDefault].some(
    (set) => ignoredAndDeprecatedWarnings([...set, COMPANION_SETTINGS]).length > 0,
  );
}
