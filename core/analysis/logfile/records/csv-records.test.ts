/** Compares the kernels for CSV with the plain functions of cells.ts, on generated text. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CsvText } from "../../../lib/bytes/csv-kernel.ts";
import { fromUtf8, utf8 } from "../../../lib/bytes/text.ts";
import { Random } from "../../../sim/random.ts";
import { findRecordEnd } from "./cells.ts";

const COMMA = 0x2c;
const PIECES = ["a", "abcdefg", '"', '"', ",", "\n", "\r", "é"];

const generateCell = (random: Random) =>
  Array.from({ length: random.int(0, 20) }, () => random.pick(PIECES)).join("");
const quote = (cell: string) => `"${cell.replaceAll('"', '""')}"`;

test("the kernel finds the records up to the first irregular one", () => {
  const random = new Random(1);
  for (let round = 0; round < 1500; round++) {
    const cells = Array.from({ length: random.int(0, 12) }, () => {
      const cell = generateCell(random);
      return (
        (random.chance(0.1) ? cell : random.pick([quote(cell), "b"])) +
        random.pick([",", "\n", "\r\n"])
      );
    });
    const text = utf8(cells.join(""));
    const expected: number[] = [];
    const shape = { cells: 0, hasBareQuote: false, hasOpenQuote: false };
    for (;;) {
      const end = findRecordEnd(text, (expected.at(-1) ?? -1) + 1, ",", shape);
      if (end < 0 || end === text.length || shape.hasBareQuote || shape.hasOpenQuote) break;
      expected.push(end);
    }
    assert.deepEqual([...CsvText.load(text)!.findEnds(0, COMMA)], expected, JSON.stringify(cells));
  }
});

test("the kernel unquotes a cell only if it is closed at its end", () => {
  const random = new Random(2);
  for (let round = 0; round < 1500; round++) {
    const cell = generateCell(random).repeat(round === 0 ? 10_000 : 1);
    const rest = random.pick(["", ",b", ',"c"', "d", '"']);
    const end = utf8(quote(cell) + rest).length;
    const csv = CsvText.load(utf8(quote(cell) + rest + random.pick(["", '\n",'])))!;
    const output = csv.reserveOutput(3 + end);
    const size = csv.unquote(1, end, COMMA, 3);
    assert.equal(
      size < 0 ? undefined : fromUtf8(output, 3, 3 + size),
      rest.length === 1 ? undefined : cell,
    );
  }
});
