/**
 * Checks the key definitions against fixtures/config/keys.tsv, which specifies the path, flag and
 * default of Loki's settings.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { buildKeyTree, FLAGS, KEYS, keysIn, TREE } from "./keys.ts";

interface ListedKey {
  readonly path: string;
  readonly flag: string;
  readonly defaultValue: string;
}

const LISTED: readonly ListedKey[] = readFileSync(
  new URL("../../fixtures/config/keys.tsv", import.meta.url),
  "utf8",
)
  .trimEnd()
  .split("\n")
  .map((line) => {
    const [path = "", flag = "", defaultValue = ""] = line.split("\t");
    return { path, flag: flag === "-" ? "" : flag, defaultValue };
  });

const PERIODS = "schema_config.configs";

/**
 * Returns whether a key or block is defined. Paths under `schema_config.configs[]` are looked up
 * among the keys of a list item.
 */
function isKnown(path: string): boolean {
  if (path.startsWith(`${PERIODS}[].`)) {
    const type = KEYS.get(PERIODS)?.type;
    assert(typeof type === "object" && "list" in type);
    const names = [...keysIn(buildKeyTree(type.list))].map((key) => key.path);
    return names.includes(path.slice(`${PERIODS}[].`.length));
  }
  return KEYS.has(path) || [...KEYS.keys()].some((key) => key.startsWith(`${path}.`));
}

test("every key of the specification is known", () => {
  const missing = LISTED.filter(({ path }) => !isKnown(path));
  assert.deepEqual(missing, []);
  assert.ok(LISTED.length > 700, `${LISTED.length} keys`);
});

test("every flag of the specification sets its key", () => {
  const wrong = LISTED.filter(({ path, flag }) => flag !== "" && FLAGS.get(flag)?.path !== path);
  assert.deepEqual(wrong, []);
});

/** Keys whose defaults deliberately differ from the list. */
const OTHER_DEFAULTS = new Set([
  "ingester.chunk_encoding", // zstd is twice as quick as gzip.
  "ingester.wal.flush_on_shutdown", // The WAL's disk may never be used again.
  "distributor.max_decompressed_size", // Loki's 5 GB would exhaust most machines' memory.
  "limits_config.discover_service_name", // It would add a label that 2.9.1 does not.
  "limits_config.discover_log_levels",
  "limits_config.ruler_evaluation_delay_duration", // Agents send a line seconds after its time.
]);

test("defaults are those of the specification", () => {
  const wrong = LISTED.flatMap(({ path, defaultValue }) => {
    const key = KEYS.get(path);
    // Skip defaults that cannot be compared: a dash (blocks and empty defaults), lists, and
    // machine-specific placeholders such as the host name or private network interfaces.
    if (key === undefined || defaultValue === "—" || /^\[|^"<|private/.test(defaultValue))
      return [];
    if (OTHER_DEFAULTS.has(path)) return [];
    const actual = formatValue(key.defaultValue);
    const expected = defaultValue.replace(/^"|"$/g, "");
    return actual === expected || sameQuantity(expected, key.defaultValue)
      ? []
      : [{ path, actual, expected }];
  });
  assert.deepEqual(wrong, []);
});

function formatValue(value: unknown): string {
  return Array.isArray(value) ? `[${value.join(" ")}]` : String(value);
}

const UNITS: Readonly<Record<string, number>> = {
  ns: 1,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
  d: 86400e9,
  w: 604800e9,
  B: 1,
  KB: 2 ** 10,
  MB: 2 ** 20,
  GB: 2 ** 30,
  KiB: 2 ** 10,
};

/** Parses quantities independently of the production parser, so that the two share no bug. */
function sameQuantity(text: string, value: unknown): boolean {
  const parts = [...text.matchAll(/([\d.]+)([a-zA-Z]+)/g)];
  if (parts.length === 0 || typeof value === "string") return false;
  const sum = parts.reduce(
    (total, [, count, unit]) => total + Number(count) * (UNITS[unit!] ?? Number.NaN),
    0,
  );
  return Math.abs(sum - Number(value)) <= sum * 1e-12;
}

test("no two keys share a flag", () => {
  const flags = [...keysIn(TREE)].map(({ flag }) => flag).filter((flag) => flag !== "");
  assert.deepEqual(
    flags.filter((flag, index) => flags.indexOf(flag) !== index),
    [],
  );
});
