/**
 * Tests that the index builders' WebAssembly tokenizers (kernels) give the same results as their
 * TypeScript fallbacks. Passing `null` as the kernel selects the TypeScript code.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import type { Block } from "../../model/block.ts";
import { Random } from "../../sim/random.ts";
import { identityOrder, pickRows } from "../chunk/sort.ts";
import { findRowKeys, SCHEMES, type Scheme } from "./id-keys.ts";
import { getLineKernel, LIST_ITEMS, type LineKernel } from "./line-kernel.ts";
import { LineParser } from "./line-parser.ts";
import { BASE62, HEX, LOWER, randomText, randomUuid, times } from "./testing/random-text.ts";
import { toEntries } from "./testing/segments.ts";

/** Few keys, so that many lines have the same skeleton: the same text apart from their values. */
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
  return Promise.all(parsers.map((parser) => parser.pack(Number.POSITIVE_INFINITY, () => {})));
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
  assert.deepEqual(await parse(blocks, kernel), await parse(blocks, null), message);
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

test("only the first line with each skeleton reaches the TypeScript parsers", () => {
  const parser = new LineParser();
  let calls = 0;
  for (const fields of [parser.json, parser.logfmt]) {
    const addLine = fields.addLine.bind(fields);
    fields.addLine = (...args) => {
      calls++;
      addLine(...args);
    };
  }
  const lines = times(50, (row) => [`{"a": {"b":${row}},"c":"\\n"}`, `a=${row} b="c ${row}"`]);
  parser.parseRows(blockOf(toEntries(lines.flat())), 0, 100);
  // Each of the two kinds of line has one skeleton for each parser.
  assert.equal(calls, 4);
});
