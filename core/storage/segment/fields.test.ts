/**
 * Tests the JSON, logfmt and metadata columns of index segments against the real parsers. A line's
 * "shape" is its list of keys and their types, without the values. `compareFields` checks every row
 * and counts the values that the segment stores ("known") and those that it dropped to save space
 * ("unknown").
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Label } from "../../model/labels.ts";
import { ABSENT, UNKNOWN } from "../../ports/chunk-index.ts";
import { Random } from "../../sim/random.ts";
import { cell, compareFields, hasRow, listRows } from "./testing/compare.ts";
import { HEX, randomText, randomUuid, times } from "./testing/random-text.ts";
import { access, GROUP_BUILDERS, indexChunks, toEntries } from "./testing/segments.ts";

const KEYS = ["a", "b", "a_b", "a.b", "\\u0061", "1x", "é", "", "level", "msg", "c", "d", "e", "f"];
const VALUE_FRAGMENTS = [
  "x",
  "y z",
  "é",
  "\ufffd",
  "\ufeff",
  "\\n",
  '\\"',
  "\\\\",
  "\\u00e9",
  "\\ud83d",
  "\\ude00",
  "\\'",
  "=",
  "}",
  "7",
];
const CORRUPTING_BYTES = [...utf8('{}[]",:= \\1'), 0xff, 0xc3];

/** Generates a JSON or logfmt line, which is sometimes corrupted or truncated. */
function randomLine(random: Random): Uint8Array {
  const text = () => randomText(random, VALUE_FRAGMENTS, random.int(0, 3));
  const space = () => (random.chance(0.1) ? " " : "");
  const value = (depth: number): string => {
    if (depth < 3 && random.chance(0.15)) return object(depth + 1);
    return random.pick([
      `"${text()}"`,
      `"${text()}"`,
      `${random.int(-9, 900)}`,
      "1e+3",
      "null",
      "true",
      '[1,{"a":2}]',
    ]);
  };
  const object = (depth: number): string =>
    `{${times(random.int(0, 5), () => `${space()}"${random.pick(KEYS)}"${space()}:${space()}${value(depth)}${space()}`)}}`;
  const pair = () =>
    random.pick(KEYS) +
    random.pick(["", "=", `=${text()}`, `="${text()}"`, `=${random.int(0, 900)}ms`]);
  const bytes = utf8(random.chance(0.5) ? object(0) : times(random.int(0, 5), pair).join(" "));
  while (random.chance(0.25)) bytes[random.int(0, bytes.length)] = random.pick(CORRUPTING_BYTES);
  return random.chance(0.15) ? bytes.subarray(0, random.int(0, bytes.length)) : bytes;
}

for (const [kind, buildGroup] of Object.entries(GROUP_BUILDERS)) {
  test(`shapes and values equal what the json and logfmt stages yield: ${kind}`, async () => {
    for (let seed = 0; seed < rounds(2); seed++) {
      const random = new Random(seed);
      const chunks = times(3, () => toEntries(times(600, () => randomLine(random))));
      const group = await buildGroup(chunks);
      const { json, logfmt, known, unknown } = await compareFields(group, chunks.flat());
      // Most of the 1,800 lines must have a shape, or the comparison would prove little.
      assert.ok(json > 1400 && logfmt > 1400 && known > 1200, `seed ${seed}`);
      assert.equal(unknown, 0);
    }
  });
}

test("ambiguous, malformed and oversized lines get no shape", async () => {
  const json = [
    ' {"a":1}',
    '{"a":1,"\\u0061":null}',
    '{"a":{"b" 1}}',
    '{"a":1x}',
    `${'{"":'.repeat(200)}1${"}".repeat(200)}`,
  ];
  const logfmt = [
    "a.b=1 a_b=2",
    "_1a=1 1a",
    "é=1 ü",
    'a="\\x"',
    "\ufffd=1",
    "é=1 \ufffd",
    times(1100, (key) => `k${key}=1`).join(" "),
  ];
  const { group } = await indexChunks([toEntries([...json, ...logfmt])]);
  const hasShapeByRow = async (parser: "jsonShapes" | "logfmtShapes") => {
    const { codes, shapes } = await group[parser](access);
    return Array.from(codes, (code) => shapes[code] !== undefined);
  };
  // Each line lacks a shape only for the parser whose list it is in.
  assert.deepEqual(
    await hasShapeByRow("jsonShapes"),
    times(group.rows, (row) => row >= json.length),
  );
  assert.deepEqual(
    await hasShapeByRow("logfmtShapes"),
    times(group.rows, (row) => row < json.length),
  );
});

test("a JSON shape records how the line starts and lists its members in order", async () => {
  const { group } = await indexChunks([
    toEntries(['{"a":{"b":null},"c":[{"d":1}],"e":1}', "[1]", '"a"', "", " x"]),
  ]);
  const { codes, shapes } = await group.jsonShapes(access);
  assert.deepEqual(
    Array.from(codes, (code) => shapes[code]!.start),
    ["object", "array", "string", "empty", "other"],
  );
  // Column -1 means that the member has no value column.
  assert.deepEqual(
    shapes[codes[0]!]!.fields.map(({ path, type, column }) => `${path} ${type} ${column}`),
    ["a object -1", "a,b null -1", "c array 0", "e scalar 1"],
  );
});

test("columns drop a chunk's unique IDs and any overlong value, but keep unique numbers", async () => {
  const random = new Random(1);
  const chunks = [
    times(700, () => `id=${randomUuid(random)} took=${random.fraction()}ms`),
    times(
      700,
      (row) => `id=${row === 5 ? "x".repeat(5000) : row % 7} size=${random.int(0, 900)}kB`,
    ),
    times(2700, (row) => (row % 9 === 0 ? `rare=${row}` : "")),
  ].map(toEntries);
  const { group } = await indexChunks(chunks);
  const { known, unknown } = await compareFields(group, chunks.flat());
  // The 700 UUIDs and the one overlong value are dropped. That leaves 700 values of `took`, 699 of
  // `id`, 700 of `size` and 300 of `rare`.
  assert.deepEqual({ known, unknown }, { known: 2399, unknown: 701 });
});

test("columns keep paths with a long tail of rare values", async () => {
  const random = new Random(3);
  const rare = () => `/catalog/items/${random.int(0, 2e8)}/reviews`;
  const entries = toEntries(
    times(3000, (row) => `path=${row % 5 < 2 ? rare() : `/page/${row % 9}`}`),
  );
  const { group } = await indexChunks([entries]);
  assert.equal((await compareFields(group, entries)).unknown, 0);
});

test("dropping a field's unique values in one chunk does not affect the next chunk", async () => {
  const random = new Random(2);
  const ids = times(1300, () => randomUuid(random));
  const chunks = [ids, times(100, (row) => `a longer name ${row % 3}`)].map((values) =>
    toEntries(values.map((value) => `id="${value}"`)).map((entry, row) => ({
      ...entry,
      metadata: [["id", values[row]!] as const],
    })),
  );
  const { group } = await indexChunks(chunks);
  const { known, unknown } = await compareFields(group, chunks.flat());
  assert.deepEqual({ known, unknown }, { known: 100, unknown: 1300 });
  // These rows cover the point, after about 1,024 unique values, where the builder stops interning
  // most of them.
  for (let row = 1000; row < 1300; row++)
    assert.ok(hasRow(await group.searchMetadata("id", ids[row]!, access), row));
});

test("lines after the key limit is reached have no shape", async () => {
  const entries = toEntries(
    times(450, (row) => `{${times(10, (key) => `"k${row}_${key}":null`)}}`),
  );
  const { group } = await indexChunks([entries]);
  // Each line has ten new keys, and the limit is 4,096.
  assert.equal((await compareFields(group, entries)).json, 409);
});

test("searchMetadata() finds every pair, even if its value is not stored in a column", async () => {
  // With 3 extra names, all five names are listed. With 700, there are too many to list.
  for (const extraNames of [3, 700]) {
    const random = new Random(extraNames);
    const entries = toEntries(times(700, () => "")).map((entry, row) => {
      const metadata: Label[] = [
        [`name${row % extraNames}`, "info"],
        ["trace", randomText(random, HEX, 32)],
      ];
      while (random.chance(0.4))
        metadata.push(["level", random.pick(["info", "", "é\ufffd", "x".repeat(1100)])]);
      return { ...entry, metadata };
    });
    const { group } = await indexChunks([entries.slice(0, 300), entries.slice(300)]);
    const levels = (await group.metadata("level", access))!;
    for (const [row, { metadata }] of entries.entries()) {
      for (const [name, value] of metadata) {
        assert.ok(hasRow(await group.searchMetadata(name, value, access), row));
        assert.ok([value, UNKNOWN].includes(cell((await group.metadata(name, access))!, row)));
      }
      // The `level` pairs start at index 2. A repeated name or an overlong value makes the cell
      // UNKNOWN.
      const level = metadata[2]?.[1];
      assert.equal(
        cell(levels, row),
        metadata.length > 3 || level?.length === 1100 ? UNKNOWN : (level ?? ABSENT),
      );
    }
    // A search for a dropped value returns its whole block, which here is rows 50 to 99.
    const trace = entries[60]!.metadata[1]![1];
    assert.deepEqual(
      listRows(await group.searchMetadata("trace", trace, access), 700),
      times(50, (row) => 50 + row),
    );
    assert.equal(await group.searchMetadata("other", trace, access), "none");
    assert.equal((await group.metadataNames(access))?.length, extraNames === 3 ? 5 : undefined);
    assert.equal(
      (await group.metadata("other", access))?.codes[0],
      extraNames === 3 ? undefined : UNKNOWN,
    );
  }
});
