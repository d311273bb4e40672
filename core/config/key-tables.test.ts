/**
 * Checks that lokits defines Loki's settings correctly. fixtures/config/key-tables.md.gz lists them
 * in Markdown tables, one numbered section per YAML block. These tests parse the tables, and
 * compare each row's type, defaults and flag with our definition of that key.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import type { ScalarType } from "./key-definition.ts";
import { buildKeyTree, isScalar, KEYS, type Key, keysBelow, keysIn } from "./keys.ts";
import { SCALARS } from "./scalars.ts";

const SPEC = gunzipSync(
  readFileSync(new URL("../../fixtures/config/key-tables.md.gz", import.meta.url)),
).toString();

/**
 * One row of a table. `defaultValue` is the default in Loki 2.9.1, or "absent" if that release lacks the
 * key. `loki3Default` is the default in Loki 3, "=" if unchanged, or "removed".
 */
interface SpecRow {
  readonly key: string;
  readonly type: string;
  readonly defaultValue: string;
  readonly loki3Default: string;
  readonly flag: string;
}

/** A block that contains a table's keys, and the value of `<prefix>.` in its flags. */
interface BlockLocation {
  readonly path: string;
  readonly flagPrefix?: string;
}

/**
 * Where each table's keys are in the configuration, by section number and then by table. A table of
 * a reusable block, such as a cache, applies in several places.
 */
const LOCATIONS: Readonly<Record<string, readonly (readonly BlockLocation[])[]>> = {
  "6.1": [[{ path: "server" }]],
  "6.2": [[{ path: "common" }]],
  "6.3": [[{ path: "distributor" }]],
  "6.4": [[{ path: "memberlist" }]],
  "6.5": [[{ path: "ingester" }]],
  "6.6": [[{ path: "ingester_client" }]],
  "6.7": [[{ path: "limits_config" }]],
  "6.8": [[{ path: "schema_config.configs[]" }]],
  "6.9": [
    [{ path: "storage_config" }],
    [
      { path: "storage_config.aws", flagPrefix: "" },
      { path: "common.storage.s3", flagPrefix: "common.storage." },
      { path: "ruler.storage.s3", flagPrefix: "ruler.storage." },
    ],
  ],
  "6.10": [[{ path: "chunk_store_config" }]],
  "6.11": [
    [
      { path: "chunk_store_config.chunk_cache_config", flagPrefix: "store.chunks-cache." },
      {
        path: "chunk_store_config.write_dedupe_cache_config",
        flagPrefix: "store.index-cache-write.",
      },
      { path: "storage_config.index_queries_cache_config", flagPrefix: "store.index-cache-read." },
      { path: "query_range.results_cache.cache", flagPrefix: "frontend." },
      {
        path: "query_range.index_stats_results_cache.cache",
        flagPrefix: "frontend.index-stats-results-cache.",
      },
      {
        path: "query_range.volume_results_cache.cache",
        flagPrefix: "frontend.volume-results-cache.",
      },
      {
        path: "query_range.series_results_cache.cache",
        flagPrefix: "frontend.series-results-cache.",
      },
      {
        path: "query_range.label_results_cache.cache",
        flagPrefix: "frontend.label-results-cache.",
      },
      { path: "chunk_store_config.chunk_cache_config_l2", flagPrefix: "store.chunks-cache-l2." },
    ],
  ],
  "6.12": [[{ path: "compactor" }]],
  "6.13": [[{ path: "querier" }]],
  "6.14": [[{ path: "query_scheduler" }]],
  "6.15": [[{ path: "frontend" }]],
  "6.16": [[{ path: "query_range" }]],
  "6.17": [[{ path: "frontend_worker" }]],
  "6.18": [[{ path: "index_gateway" }]],
  "6.19": [[{ path: "runtime_config" }]],
  "6.20": [[{ path: "tracing" }], [{ path: "analytics" }]],
  "6.21": [[{ path: "ruler" }]],
  "6.23": [
    [
      { path: "ingester_client.grpc_client_config", flagPrefix: "ingester.client." },
      { path: "frontend.grpc_client_config", flagPrefix: "frontend.grpc-client-config." },
      { path: "frontend_worker.grpc_client_config", flagPrefix: "querier.frontend-client." },
      { path: "ruler.ruler_client", flagPrefix: "ruler.client." },
      {
        path: "query_scheduler.grpc_client_config",
        flagPrefix: "query-scheduler.grpc-client-config.",
      },
      {
        path: "storage_config.tsdb_shipper.index_gateway_client.grpc_client_config",
        flagPrefix: "tsdb.shipper.index-gateway-client.grpc.",
      },
      { path: "compactor_grpc_client", flagPrefix: "compactor.grpc-client." },
    ],
    ringLocations("consul"),
    ringLocations("etcd"),
  ],
};

/**
 * Lists the KV store block of every ring. The flags of the ingester's ring have no prefix, and
 * those of `common.ring` start with `common.storage.ring.`.
 */
function ringLocations(backend: string): readonly BlockLocation[] {
  return [
    { path: `ingester.lifecycler.ring.kvstore.${backend}`, flagPrefix: "" },
    { path: `common.ring.kvstore.${backend}`, flagPrefix: "common.storage.ring." },
    { path: `distributor.ring.kvstore.${backend}`, flagPrefix: "distributor.ring." },
    { path: `compactor.compactor_ring.kvstore.${backend}`, flagPrefix: "compactor.ring." },
    {
      path: `query_scheduler.scheduler_ring.kvstore.${backend}`,
      flagPrefix: "query-scheduler.ring.",
    },
    { path: `index_gateway.ring.kvstore.${backend}`, flagPrefix: "index-gateway.ring." },
    { path: `ruler.ring.kvstore.${backend}`, flagPrefix: "ruler.ring." },
  ];
}

/** Parses the key tables under each `### 6.x` heading, and returns them by section number. */
function readTables(text: string): ReadonlyMap<string, readonly (readonly SpecRow[])[]> {
  const tables = new Map<string, SpecRow[][]>();
  let section = "";
  for (const line of text.split("\n")) {
    section = /^### (6\.\d+)/.exec(line)?.[1] ?? (line.startsWith("## ") ? "" : section);
    if (section === "") continue;
    const sectionTables = tables.get(section) ?? [];
    tables.set(section, sectionTables);
    if (line.startsWith("| Key | Type |")) sectionTables.push([]);
    const cells = line.split("|").map((cell) => cell.trim());
    const key = /^`([^`]+)`$/.exec(cells[1] ?? "")?.[1];
    // A row of five columns splits into seven cells, because it begins and ends with `|`.
    if (key === undefined || cells.length !== 7) continue;
    const [, , type = "", defaultValue = "", loki3Cell = "", flagCell = ""] = cells;
    // A few rows give the flag in parentheses after the Loki 3 default.
    const [, loki3Default = "", inlineFlag] = /^(.*?)(?: \(flag (-.*)\))?$/.exec(loki3Cell) ?? [];
    // Strip the backticks and the leading dash.
    const flag = (inlineFlag ?? flagCell).replace(/^`?-?(.*?)`?$/, "$1");
    sectionTables.at(-1)?.push({ key, type, defaultValue, loki3Default, flag });
  }
  return tables;
}

/** The key types that are accepted for each type in the specification. */
const ACCEPTED_TYPES: Readonly<Record<string, readonly ScalarType[]>> = {
  string: ["string", "secret", "url", "size", "day", "strings"],
  url: ["url", "string"],
  daytime: ["day"],
  int: ["int", "size", "window"],
  float: ["float"],
  boolean: ["bool"],
  duration: ["duration", "span"],
  time: ["string"],
  "list of strings": ["strings"],
};

/** Keys whose defaults deliberately differ: to match 2.9.1, to fit in memory, or for speed. */
const DIFFERENT_DEFAULTS: ReadonlySet<string> = new Set([
  "ingester.chunk_encoding",
  "ingester.wal.flush_on_shutdown",
  "distributor.max_decompressed_size",
  "limits_config.ruler_evaluation_delay_duration",
  "limits_config.discover_service_name",
  "limits_config.discover_log_levels",
]);

/** Describes how the key definition differs from the row, or returns "". */
function describeMismatch(row: SpecRow, { path, flagPrefix = "" }: BlockLocation): string {
  const isListItem = path.endsWith("[]");
  const fullPath = `${path}.${row.key}`;
  const key = isListItem
    ? itemKeys(path.replace("[]", "")).find((item) => item.path === row.key)
    : KEYS.get(fullPath);
  const types = ACCEPTED_TYPES[row.type];
  // For other types, such as nested blocks, check only that the key exists.
  if (types === undefined) {
    const known = key ?? (isListItem ? undefined : keysBelow(fullPath)[0]);
    return known === undefined ? `${fullPath}: no such key (${row.type})` : "";
  }
  if (key === undefined) return `${fullPath}: no such key`;
  const mismatches: string[] = [];
  if (typeof key.type !== "string" || !types.includes(key.type))
    mismatches.push(`type ${JSON.stringify(key.type)}, want ${row.type}`);
  // The row is that of 2.9.1; Loki 3 added this flag.
  const listed = fullPath === "common.path_prefix" ? "common.path-prefix" : row.flag;
  // The table's S3 flags have `storage.` after the placeholder, which `flagPrefix` replaces too.
  const flag = listed.replace(/<prefix>\.(storage\.(?=s3))?/, flagPrefix);
  if (key.flag !== flag) mismatches.push(`flag ${key.flag}, want ${flag}`);
  mismatches.push(...defaultMismatches(row, key, fullPath));
  return mismatches.length === 0 ? "" : `${fullPath}: ${mismatches.join("; ")}`;
}

/** Compares which Loki releases have the key, and its default in each of them. */
function defaultMismatches(row: SpecRow, key: Key, fullPath: string): string[] {
  const mismatches: string[] = [];
  const isAddedInLoki3 = row.defaultValue === "absent";
  const defaultCell = isAddedInLoki3 ? row.loki3Default : row.defaultValue;
  const defaultValue = DIFFERENT_DEFAULTS.has(fullPath) ? undefined : specifiedValue(defaultCell);
  if (defaultValue !== undefined && formatDefault(key) !== normalizeValue(key, defaultValue))
    mismatches.push(`default ${formatDefault(key)}, want ${defaultValue}`);
  if ((key.metadata.addedInLoki3 ?? false) !== isAddedInLoki3)
    mismatches.push(`added ${key.metadata.addedInLoki3}, want ${isAddedInLoki3}`);
  const removed = row.loki3Default === "removed";
  if ((key.metadata.removedInLoki3 ?? false) !== removed)
    mismatches.push(`removed ${key.metadata.removedInLoki3}, want ${removed}`);
  const specifiedForLoki3 = unquote(row.loki3Default);
  // For a key that Loki 3 added, its Loki 3 default was already checked above as the main default.
  const hasNoSeparateLoki3Default =
    removed ||
    specifiedForLoki3 === "=" ||
    specifiedForLoki3 === "—" ||
    // Loki 3 enables this, but it stores a resent push twice.
    fullPath === "limits_config.shard_streams.enabled" ||
    (isAddedInLoki3 && !DIFFERENT_DEFAULTS.has(fullPath));
  const loki3Default =
    hasNoSeparateLoki3Default || specifiedForLoki3 === formatDefault(key)
      ? undefined
      : specifiedForLoki3;
  const definedForLoki3 =
    key.metadata.loki3Default === undefined ? undefined : unquote(key.metadata.loki3Default);
  if (definedForLoki3 !== loki3Default)
    mismatches.push(`loki3Default ${definedForLoki3}, want ${loki3Default}`);
  return mismatches;
}

function itemKeys(path: string): readonly Key[] {
  const type = KEYS.get(path)?.type;
  assert(typeof type === "object" && "list" in type, `${path} is no list of blocks`);
  return [...keysIn(buildKeyTree(type.list))];
}

/** Returns the value in a table cell, or undefined if the cell is empty or a dash. */
function specifiedValue(text: string): string | undefined {
  return text === "—" || text === "" ? undefined : unquote(text);
}

/** Strips quotes and brackets. Placeholders such as `<hostname>` become "". */
function unquote(text: string): string {
  const inside = text.replace(/^\[(.*)\]$|^"(.*)"$/, "$1$2");
  return /^<.*>$/.test(inside) ? "" : inside;
}

/** Normalizes a value, so that `10m` and `10m0s` compare as equal. */
function normalizeValue({ type }: Key, text: string): string {
  return isScalar(type) ? String(SCALARS[type].print(SCALARS[type].parseFlag(text))) : text;
}

function formatDefault({ type, defaultValue }: Key): string {
  if (defaultValue === undefined) return "";
  if (isScalar(type)) return String(SCALARS[type].print(defaultValue));
  return Array.isArray(defaultValue) ? defaultValue.join(" ") : String(defaultValue);
}

const tables = readTables(SPEC);

test("the specification has tables for exactly the sections that are compared", () => {
  for (const [section, sectionTables] of tables) {
    assert.equal(sectionTables.length, LOCATIONS[section]?.length ?? 0, `tables of ${section}`);
    for (const rows of sectionTables)
      assert.ok(rows.length > 0, `a table of ${section} has no rows`);
  }
});

for (const [section, tableLocations] of Object.entries(LOCATIONS)) {
  test(`keys of ${section} have the specification's types, defaults and flags`, () => {
    const mismatches = tableLocations.flatMap((locations, index) =>
      ((tables.get(section)?.[index] ?? []) as SpecRow[]).flatMap((row) =>
        locations.map((location) => describeMismatch(row, location)).filter((text) => text !== ""),
      ),
    );
    assert.deepEqual(mismatches, []);
  });
}

test("every root key exists, with the specified default and flag", () => {
  const section = SPEC.split("## 5. Root keys")[1]!.split("\n## ")[0]!;
  const mismatches: string[] = [];
  let count = 0;
  // Each row has four cells: key names, type, default and note.
  for (const [, names, type, defaultValue, note] of section.matchAll(
    /^\| (`[^|]+`|3\.x only) \| *([^|]*?) *\| *([^|]*?) *\| (.*) \|$/gm,
  )) {
    // The "3.x only" row lists its keys in the note, before the dash.
    const listed = names === "3.x only" ? note!.split(" — ")[0]! : names!;
    // `metastore…` and `ingest_limits*` are prefixes.
    for (const [, name] of listed.matchAll(/`([a-z_0-9]+)(?:…|\*)?`/g)) {
      // `loki` appears there as a default value, not as a key.
      if (name === "loki") continue;
      count++;
      if (keysBelow(name!).length === 0) mismatches.push(`${name}: no such key`);
      const flag = /^`-([a-z.-]+)`/.exec(note!)?.[1];
      const key = KEYS.get(name!);
      if (flag !== undefined && key?.flag !== flag) mismatches.push(`${name}: flag ${key?.flag}`);
      const value = /^`?([\w]+)`?/.exec(defaultValue!)?.[1];
      if (type === "blocks" || names === "3.x only" || value === undefined) continue;
      if (formatDefault(key!) !== normalizeValue(key!, value))
        mismatches.push(`${name}: default ${formatDefault(key!)}`);
    }
  }
  assert.deepEqual(mismatches, []);
  assert.ok(count > 45, `only ${count} root keys were found in the specification`);
});

/**
 * Blocks that have no table, because the specification describes them in prose or by reference to
 * another block.
 */
const SPECIFIED_ELSEWHERE = [
  /^[^.]*$/,
  /^limits_config\.bloom_/,
  /^(internal_server|table_manager|compactor_client|auth|pattern_ingester)\./,
  /^(schema_config\.configs|ruler\.remote_write|ruler\.evaluation\.query_frontend)(\.|$)/,
  /^storage_config\.(named_stores|bloom_shipper|object_store|bigtable|cassandra|boltdb|grpc_store|bos)(\.|$)/,
];

test("a key that is in no table is marked as lokits-only, obsolete or hidden", () => {
  const known = new Set<string>();
  for (const [section, tableLocations] of Object.entries(LOCATIONS)) {
    tableLocations.forEach((locations, index) => {
      for (const { key } of (tables.get(section)?.[index] ?? []) as SpecRow[]) {
        for (const { path } of locations) known.add(`${path}.${key}`);
      }
    });
  }
  const unlisted = [...KEYS.values()].filter(
    ({ path, metadata }) =>
      metadata.lokitsOnly === undefined &&
      metadata.onlyInReleases === undefined &&
      !metadata.undocumented &&
      !SPECIFIED_ELSEWHERE.some((paths) => paths.test(path)) &&
      ![...ancestors(path)].some((name) => known.has(name)),
  );
  assert.deepEqual(
    unlisted.map(({ path }) => path),
    [],
  );
});

/** Yields the path and its enclosing blocks. */
function* ancestors(path: string): Generator<string> {
  for (let end = path.length; end > 0; end = path.lastIndexOf(".", end - 1))
    yield path.slice(0, end);
}
