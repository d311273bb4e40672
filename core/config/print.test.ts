/** Tests that a printed configuration parses back to the same values and shows no secret. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Config } from "./config.ts";
import { DEFAULT_SERVER_LAYER } from "./default-server.ts";
import { readFileLayer } from "./file.ts";
import type { ScalarType } from "./key-definition.ts";
import { isScalar, KEYS } from "./keys.ts";
import { configTree, printConfig, type Tree } from "./print.ts";
import { sameValue, type Value } from "./value.ts";

async function printAndParse(config: Config, mode: "all" | "diff"): Promise<Config> {
  const { layer, problems } = readFileLayer(await printConfig(config, mode));
  assert.deepEqual(problems, []);
  return new Config([layer]);
}

function assertSame(left: Config, right: Config): void {
  for (const path of KEYS.keys()) {
    assert.ok(sameValue(left.value(path), right.value(path)), path);
  }
}

test("defaults survive printing and reading", async () => {
  assertSame(new Config([]), await printAndParse(new Config([]), "all"));
});

/** The built-in configuration as a user would write it. */
const DEFAULT_SERVER_YAML = `auth_enabled: false
server:
  http_listen_address: 127.0.0.1
  http_listen_port: 3100
common:
  path_prefix: ./lokits-data
  replication_factor: 1
  instance_addr: 127.0.0.1
  storage:
    filesystem:
      chunks_directory: ./lokits-data/chunks
      rules_directory: ./lokits-data/rules
schema_config:
  configs:
    - from: 1970-01-01
      store: tsdb
      object_store: filesystem
      schema: v13
      index:
        prefix: index_
        period: 24h
limits_config:
  allow_structured_metadata: true
  discover_log_formats: true
  reject_old_samples: false
  max_query_length: 0
  volume_enabled: true
  query_timeout: 5m
ingester:
  accept_late_lines: true
compactor:
  join_after: 6h
  pack_after: 24h
ruler:
  enable_alertmanager_v2: true
  storage: {local: {writable: true}}
`;

test("the built-in configuration equals its YAML form and round-trips through printing", async () => {
  assert.deepEqual(DEFAULT_SERVER_LAYER, readFileLayer(DEFAULT_SERVER_YAML).layer);
  const config = new Config([DEFAULT_SERVER_LAYER]);
  assertSame(config, await printAndParse(config, "all"));
  assertSame(config, await printAndParse(config, "diff"));
});

const TRICKY_TEXT = fc.oneof(
  fc.constantFrom(
    "yes",
    "null",
    "~",
    "1",
    "0x1",
    "1e3",
    "12:30",
    "# no",
    "a: b",
    "",
    " x ",
    "*",
    "<<",
  ),
  fc.string({ maxLength: 20 }),
);

/** Generators of the representable values of each type, except secrets. */
const VALUES_BY_TYPE: Readonly<Partial<Record<ScalarType, fc.Arbitrary<Value>>>> = {
  string: TRICKY_TEXT,
  bool: fc.boolean(),
  int: fc.maxSafeInteger(),
  // Adding 0 turns -0 into 0.
  float: fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0),
  duration: fc.bigInt({ min: -(10n ** 18n), max: 10n ** 18n }),
  span: fc.bigInt({ min: 0n, max: 10n ** 12n }).map((ms) => ms * 1_000_000n),
  size: fc.maxSafeInteger().map(Math.abs),
  window: fc.maxSafeInteger().map(Math.abs),
  strings: fc.array(TRICKY_TEXT, { maxLength: 4 }),
};

test("any values survive printing and reading", async () => {
  const keys = [...KEYS.values()].flatMap(({ path, type }) => {
    const values = typeof type === "string" ? VALUES_BY_TYPE[type] : undefined;
    return values === undefined ? [] : [{ path, values }];
  });
  const layers = fc
    .uniqueArray(fc.nat(keys.length - 1), { minLength: 1, maxLength: 12 })
    .chain((indexes) =>
      fc.tuple(
        ...indexes.map((index) =>
          keys[index]!.values.map((value) => [keys[index]!.path, value] as const),
        ),
      ),
    );
  await fc.assert(
    fc.property(layers, async (entries) => {
      const config = new Config([new Map<string, Value>(entries)]);
      const parsed = readFileLayer(await printConfig(config, "diff"));
      assert.deepEqual(parsed.problems, []);
      const parsedConfig = new Config([parsed.layer]);
      for (const [path, value] of entries) assert.deepEqual(parsedConfig.value(path), value, path);
    }),
    { seed: 20231031, numRuns: 300 },
  );
});

test("secrets are masked in every mode", async () => {
  const layer = new Map<string, Value>();
  for (const { path, type } of KEYS.values()) {
    if (type === "secret") layer.set(path, "open sesame");
    if (type === "url") layer.set(path, "s3://key:open%20sesame@eu/bucket");
  }
  assert.ok(layer.size > 10);
  for (const mode of ["all", "diff"] as const) {
    assert.doesNotMatch(await printConfig(new Config([layer]), mode), /sesame/);
  }
});

test("diff mode prints only changed values, and defaults mode prints the defaults", async () => {
  const config = new Config([
    readFileLayer("auth_enabled: false\nserver: {http_listen_port: 3100}").layer,
  ]);
  assert.equal(await printConfig(config, "diff"), "auth_enabled: false\n");
  assert.match(await printConfig(config, "defaults"), /^auth_enabled: true$/m);
  assert.equal(await printConfig(new Config([]), "diff"), "{}\n");
});

test("defaults are the same whatever is configured, and whatever was printed before", async () => {
  const config = new Config([DEFAULT_SERVER_LAYER]);
  const defaults = await printConfig(new Config([]), "all");
  assert.equal(await printConfig(config, "defaults"), defaults);
  const all = await printConfig(config, "all");
  assert.notEqual(all, defaults);
  // Printing in another mode must not affect the later results.
  await printConfig(config, "diff");
  assert.equal(await printConfig(config, "defaults"), defaults);
  assert.equal(await printConfig(config, "all"), all);
  const common = configTree(config, "defaults")["common"] as Tree;
  assert.equal(common["path_prefix"], "");
  assert.equal(common["replication_factor"], 3);
});

test("mutating a printed tree changes neither the defaults nor the configuration", async () => {
  const config = new Config([DEFAULT_SERVER_LAYER]);
  for (const mode of ["defaults", "all"] as const) {
    const before = await printConfig(config, mode);
    clearRecursively(configTree(config, mode));
    assert.equal(await printConfig(config, mode), before, mode);
  }
});

function clearRecursively(tree: object): void {
  for (const [name, value] of Object.entries(tree)) {
    if (typeof value === "object" && value !== null) clearRecursively(value);
    if (Array.isArray(tree)) tree.length = 0;
    else delete (tree as Record<string, unknown>)[name];
  }
}

test("the round-trip test generates every scalar type except the masked ones", () => {
  const types = new Set([...KEYS.values()].map(({ type }) => type));
  const uncoveredTypes = [...types].filter(
    (type) => isScalar(type) && VALUES_BY_TYPE[type] === undefined,
  );
  assert.deepEqual(uncoveredTypes.sort(), ["secret", "url"]);
});
