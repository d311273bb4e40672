/**
 * Generates configuration files that set random settings to random values of the right type, and
 * checks that loading them gives back those values.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { ConfigError } from "./config-error.ts";
import type { KeyType, ScalarType } from "./key-definition.ts";
import { buildKeyTree, isScalar, KEYS, type Key, keysIn } from "./keys.ts";
import { loadConfig } from "./load.ts";
import { SCALARS } from "./scalars.ts";
import { sameValue, type Value } from "./value.ts";
import { writeYaml } from "./write-yaml.ts";

const word = fc.stringMatching(/^[a-z][a-z0-9]{0,6}$/);

/** Generators for each scalar type, in the form that a user would write in YAML. */
const SCALAR_TEXTS: Readonly<Record<Exclude<ScalarType, "strings" | "free">, fc.Arbitrary<Value>>> =
  {
    string: word,
    secret: word,
    url: word.map((name) => `http://${name}:3100/`),
    bool: fc.boolean(),
    int: fc.integer({ min: 0, max: 60_000 }),
    float: fc.integer({ min: 1, max: 99 }).map((tenths) => tenths / 10),
    duration: fc.constantFrom("90s", "5m", "1h30m", "1m0.5s"),
    span: fc.constantFrom("90s", "1d12h", "4w", "720h"),
    size: fc.constantFrom("3MB", "800 kb", "1024"),
    window: fc.constantFrom("64KiB", "63KiB1023B"),
    day: fc.constantFrom("2023-10-31", "2024-02-29"),
  };

function valueArbitrary(type: KeyType): fc.Arbitrary<Value> {
  if (type === "strings") return fc.array(word, { maxLength: 3 });
  if (type === "free") return fc.dictionary(word, word, { maxKeys: 2 });
  if (isScalar(type)) return SCALAR_TEXTS[type];
  const item = blockArbitrary([...keysIn(buildKeyTree("list" in type ? type.list : type.map))]);
  return "list" in type
    ? fc.array(item, { maxLength: 2 })
    : fc.dictionary(word, item, { maxKeys: 2 });
}

/** Generates a nested object that sets a random subset of the keys. */
function blockArbitrary(
  keys: readonly Key[],
  maxKeys = 4,
): fc.Arbitrary<{ readonly [name: string]: Value }> {
  const subset = fc.subarray([...keys], {
    minLength: 1,
    maxLength: Math.min(maxKeys, keys.length),
  });
  return subset.chain((chosen) =>
    fc.tuple(...chosen.map(({ type }) => valueArbitrary(type))).map((values) => {
      const root = {};
      chosen.forEach(({ path }, index) => {
        setPath(root, path.split("."), values[index]!);
      });
      return root;
    }),
  );
}

function setPath(block: Record<string, unknown>, names: readonly string[], value: Value): void {
  const [name, ...rest] = names as [string, ...string[]];
  if (rest.length === 0) block[name] = value;
  else setPath((block[name] ??= {}) as Record<string, unknown>, rest, value);
}

function getPath(root: object, path: string): unknown {
  let value: unknown = root;
  for (const name of path.split("."))
    value = (value as Record<string, unknown> | undefined)?.[name];
  return value;
}

const SCHEMA = `schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;

const NON_SCHEMA_KEYS = [...KEYS.values()].filter(({ path }) => !path.startsWith("schema_config."));

test("random known keys are read, and have the values that were written", async () => {
  let validCount = 0;
  const runs = 300;
  await fc.assert(
    fc.property(blockArbitrary(NON_SCHEMA_KEYS, 12), async (root) => {
      const text = writeYaml(root) + SCHEMA;
      const options = { args: ["-config.file=x"], readFile: async () => text, env: {} };
      const loaded = await loadConfig(options).catch((error: unknown) => {
        // Validation may reject a value or a combination, but parsing must succeed.
        assert.ok(error instanceof ConfigError && error.kind === "values", String(error));
      });
      if (loaded === undefined) return;
      validCount++;
      for (const { path, type } of NON_SCHEMA_KEYS) {
        const written = getPath(root, path);
        if (written === undefined || !isScalar(type) || !loaded.isSet(path)) continue;
        const expected = typeof written === "string" ? SCALARS[type].parseFlag(written) : written;
        assert.ok(sameValue(loaded.config.value(path), expected as Value), path);
      }
    }),
    { seed: 20261218, numRuns: runs },
  );
  assert.ok(validCount > runs / 3, `only ${validCount} of ${runs} were valid`);
});
