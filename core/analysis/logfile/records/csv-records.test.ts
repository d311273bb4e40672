/** Compares the kernels for CSV with the plain functions of cells.ts, on generated text. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CsvText, encodeCellPlan } from "../../../lib/bytes/csv-kernel.ts";
import { fromUtf8, utf8 } from "../../../lib/bytes/text.ts";
import { Random } from "../../../sim/random.ts";
import { LineBounds } from "../line-splitter.ts";
import { findRecordEnd } from "./cells.ts";
import { FieldLines } from "./field-lines.ts";
import { detectRecordFormat } from "./record.ts";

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
    const records = expected.map((end, row) =>
      fromUtf8(text, (expected[row - 1] ?? -1) + 1, end).replace(/\r$/, ""),
    );
    const found = CsvText.load(text)!.findRecords(0, COMMA);
    assert.deepEqual(
      Array.from({ length: found?.count ?? 0 }, (_, row) =>
        fromUtf8(text, found!.starts[row], found!.ends[row]),
      ),
      records,
    );
    if (found === undefined) continue;
    assert.equal(found.next, expected.at(-1)! + 1);
    assert.equal(found.areSingleLines, !records.join().includes("\n"));
  }
});

test("the kernel unquotes a cell only if it is closed at its end", () => {
  const random = new Random(2);
  const plan = encodeCellPlan({
    separator: COMMA,
    prefersTabs: false,
    fields: [],
    messageColumn: 0,
    headerSizes: [],
  });
  for (let round = 0; round < 1500; round++) {
    const cell = `{"${generateCell(random).repeat(round === 0 ? 10_000 : 1)}}`;
    const rest = random.pick(["", ",b", ',"c"', "d", '"']);
    const end = utf8(quote(cell) + rest).length;
    const csv = CsvText.load(utf8(quote(cell) + rest + random.pick(["", '\n",'])))!;
    csv.reserveOutput(plan.bytes.length).set(plan.bytes);
    csv.starts[0] = 0;
    csv.ends[0] = end;
    const copied = csv.copyRecords(plan, 0, 1, plan.bytes.length);
    assert.equal(
      copied === 0 ? undefined : fromUtf8(csv.reserveOutput(0), csv.starts[0], csv.ends[0]),
      rest.length === 1 ? undefined : cell,
    );
  }
});

test("regular and irregular records keep their order in a batch of many windows", () => {
  const random = new Random(3);
  const users = Array.from({ length: 9000 }, (_, row) => (random.chance(0.02) ? "é" : "u") + row);
  const text = utf8(users.map((user) => `1715679007,${user},started\n`).join(""));
  const format = detectRecordFormat(utf8(`time,user,message\n${fromUtf8(text)}`), false);
  const records = new LineBounds();
  records.split(text);
  const lines = new FieldLines(format, new Set(["user"]));
  lines.write(text, records);
  const { starts, ends, count } = lines.bounds;
  assert.deepEqual(
    Array.from(
      { length: count },
      (_, row) => JSON.parse(fromUtf8(lines.text, starts[row], ends[row])).user,
    ),
    users,
  );
});
