/**
 * Tests that the index builders' WebAssembly tokenizers (kernels) give the same results as their
 * TypeScript fallbacks, and the fields of the stages. A kernel of `null` selects the fallbacks.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import type { Block } from "../../model/block.ts";
import { FIRST_VALUE, UNKNOWN } from "../../ports/chunk-index.ts";
import { Random } from "../../sim/random.ts";
import { identityOrder, pickRows } from "../chunk/sort.ts";
import { joinPlanes } from "./byte-planes.ts";
import { decodeColumn } from "./column.ts";
import { findRowKeys, SCHEMES, type Scheme } from "./id-keys.ts";
import { getLineKernel, LIST_ITEMS, type LineKernel } from "./line-kernel.ts";
import { LineParser } from "./line-parser.ts";
import { decodeShapes } from "./shapes.ts";
import { compareFields } from "./testing/compare.ts";
import { BASE62, HEX, LOWER, randomText, randomUuid, times } from "./testing/random-text.ts";
import { indexChunks, toEntries } from "./testing/segments.ts";

/** Few keys, so that many lines have the same shape. */
const KEYS = ["a", "a", "msg", "msg", "a.b", "a_b", "", "é", "\\u0061", "a_key_of_over_16_bytes"];
const FRAGMENTS = [...'xyabf019 =-._:"{}[],\n\téſK', "\\n", '\\"', "\\\\", "\\u0041", "\\q", " k="];
const LITERALS = ["1", "-2.5E+3", "1x", "null", "true", "false", "falsy", "[}]", "[{]", '[{},"]"]'];
const CORRUPTING_BYTES = [...utf8('{}[]",:= \t\\1n'), 0, 0xff, 0xc3];

function randomLine(random: Random): Uint8Array {
  const text = () => randomText(random, FRAGMENTS, random.int(0, 4));
  const space = () => (random.chance(0.1) ? " " : "");
  const value = (): string => {
    if (random.chance(0.2)) return object();
    return random.chance(0.5) ? `"${text()}"` : random.pick(LITERALS);
  };
  const member = () => `${space()}"${random.pick(KEYS)}":${space()}${value()}`;
  const object = () => `{${times(random.int(0, 3), member)}}`;
  const pair = () => `${random.pick(KEYS)}=${random.pick([text(), `"${text()}"`])}`;
  const logfmt = () => times(random.int(0, 4), pair).join(" ");
  const run = () => randomText(random, random.pick([HEX, BASE62, "ab ", "1."]), random.int(0, 130));
  const word = () => random.pick([text, text, text, run, () => randomUuid(random)])();
  const prose = () => times(random.int(0, 12), word).join("");
  const bytes = utf8(random.pick([object, object, logfmt, prose])());
  while (random.chance(0.2)) bytes[random.int(0, bytes.length)] = random.pick(CORRUPTING_BYTES);
  return random.chance(0.1) ? bytes.subarray(0, random.int(0, bytes.length)) : bytes;
}

/** Two parsers take turns, so that each finds the other's IDs in the kernel's cache. */
function parse(blocks: readonly Block[], kernel: LineKernel | null) {
  const parsers = [new LineParser(kernel), new LineParser(kernel)];
  for (const [index, block] of blocks.entries())
    parsers[index % 2]!.parseRows(block, 0, block.rows);
  return parsers.map((parser) => parser.terms.finish(Number.POSITIVE_INFINITY));
}

function listKeys(scheme: Scheme, block: Block, kernel: LineKernel | null): string[] {
  const keysByRow: string[] = [];
  while (keysByRow.length < block.rows) {
    const { rows, words, firstList } = findRowKeys(
      scheme,
      block,
      keysByRow.length,
      block.rows,
      kernel,
    );
    for (let row = 0, list = firstList; row < rows; row++, list = words[list]!)
      keysByRow.push(words.subarray(list + LIST_ITEMS, words[list]).join());
  }
  return keysByRow;
}

async function assertSameResults(
  blocks: readonly Block[],
  message = "the results differ",
): Promise<void> {
  const kernel = getLineKernel();
  assert.ok(kernel !== null);
  assert.deepEqual(parse(blocks, kernel), parse(blocks, null), message);
  for (const { text, starts, ends, rows } of blocks) {
    const entries = toEntries(times(rows, (row) => text.subarray(starts[row], ends[row])));
    await compareFields((await indexChunks([entries])).group, entries);
  }
  for (const block of blocks)
    for (const scheme of SCHEMES)
      assert.deepEqual(listKeys(scheme, block, kernel), listKeys(scheme, block, null), message);
}

test("the kernels find the same terms, fields and ID keys in random lines", async () => {
  for (let seed = 0; seed < rounds(2); seed++) {
    const random = new Random(seed);
    const randomBlock = (rows: number) => blockOf(toEntries(times(rows, () => randomLine(random))));
    const reversed = pickRows(randomBlock(200), identityOrder(200).reverse());
    await assertSameResults([randomBlock(3000), reversed, randomBlock(500)], `seed ${seed}`);
  }
});

test("the kernels handle the densest lines, lines beyond a window and a full cache", async () => {
  const random = new Random(1);
  const windowBytes = 1 << 16;
  const dense = ["g,", "g= ", "a g1", '"":1,', '"":{', "1"].flatMap((unit) =>
    [windowBytes, windowBytes + 1].map((size) => "{".padEnd(size, unit)),
  );
  const distinctTerms = times(3, () => times(16_000, () => randomText(random, LOWER, 3)).join());
  const empty = times(2000, () => "");
  await assertSameResults([blockOf(toEntries([...distinctTerms, ...dense, ...empty]))]);
});

test("keys in any order take two shapes, and each key reaches TypeScript once", () => {
  const random = new Random(1);
  const parser = new LineParser();
  let calls = 0;
  for (const fields of [parser.json, parser.logfmt]) {
    const selectKey = fields.selectKey.bind(fields);
    fields.selectKey = (bytes: Uint8Array, parent?: number) => {
      calls++;
      return selectKey(bytes, parent);
    };
  }
  const keys = () => random.shuffle([..."abcdefgh"]);
  const lines = times(500, (row) => [
    `{"map":{${keys().map((key) => `"${key}":${row}`)}}}`,
    keys()
      .map((key) => `${key}=${row}`)
      .join(" "),
  ]);
  parser.parseRows(blockOf(toEntries(lines.flat())), 0, 1000);
  assert.equal(calls, 9 + 8);
  for (const fields of [parser.json, parser.logfmt]) {
    const parts = fields.shapes.encode();
    const { codes, shapes } = decodeShapes<{ isUnordered?: boolean }>(parts, 1000);
    // Besides those two, there are "no shape" and that of the other format's lines.
    assert.equal(shapes.length, 4);
    assert.ok(!codes.includes(0));
    // A reader that ignores `unorderedCodes` must not take an unordered shape for an ordered one.
    assert.ok(shapes.some((shape) => shape?.isUnordered));
    assert.throws(() => joinPlanes(parts, 1, 1000), /has 0 of 1000 values/);
  }
});

test("a stream that makes up sets of keys leaves shapes for regular lines", () => {
  const random = new Random(1);
  const varying = times(3000, () =>
    times(100, (key) => (random.chance(0.5) ? `k${key}=1` : "")).join(" "),
  );
  const parser = new LineParser();
  parser.parseRows(blockOf(toEntries([...varying, ...times(100, (row) => `a=${row}`)])), 0, 3100);
  const { codes } = decodeShapes(parser.logfmt.shapes.encode(), 3100);
  assert.equal(codes[2999], 0);
  assert.ok(!codes.includes(0, 3003));
});

test("an array that is copied from a segment without its column has an unknown value", () => {
  const empty = { variants: [], fields: [], shapes: [], dictionaries: [], codes: Uint8Array.of(0) };
  const noItems = { items: new Uint8Array(0), ends: Int32Array.of(0) };
  const parser = new LineParser();
  const source = {
    terms: { text: "", ends: new Uint32Array(0), rowTerms: noItems },
    logfmt: { ...empty, values: noItems },
    json: {
      ...empty,
      fields: [{ path: ["a"], type: "array", column: -1 } as const],
      shapes: [[0, 0]],
      codes: Uint8Array.of(1),
      values: { items: Uint8Array.of(0), ends: Int32Array.of(1) },
    },
  };
  parser.copyRows(source, 0, 1);
  parser.parseRows(blockOf(toEntries(['{"a":[1]}'])), 0, 1);
  const column = parser.fields.builders[0]!;
  const { codes } = decodeColumn(column.encode(column.selectIdsWithinBudget([2])), 2);
  assert.deepEqual([...codes], [UNKNOWN, FIRST_VALUE]);
});
