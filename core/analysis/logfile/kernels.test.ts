/**
 * Tests the WebAssembly routines ("kernels") that split lines and extract timestamps and levels, by
 * comparing them with the TypeScript implementations on random, partly corrupted input. The
 * extraction kernels return two 32-bit integers per line, and report `UNDECIDED` for lines that
 * they leave to TypeScript.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { UTC } from "../../lib/go/zone.ts";
import { messageLevel } from "../../lib/log-format/message-level.ts";
import { unwrap } from "../../lib/log-format/unwrap.ts";
import {
  corruptSometimes,
  generateJsonLine,
  joinLines,
} from "../../logql/stages/testing/json-lines.ts";
import { DETECTED_LEVEL, LEVELS } from "../../model/levels.ts";
import { Random } from "../../sim/random.ts";
import { TimestampDetector } from "./detect-timestamp.ts";
import { scanJsonLevels } from "./json-level.ts";
import { LineLabels } from "./line-labels.ts";
import { LineBounds } from "./line-splitter.ts";
import { LineTimestamper } from "./line-timestamper.ts";

/** Returns the offsets of the lines. Passing a `limit` forces the TypeScript implementation. */
function split(text: Uint8Array, limit?: number) {
  const bounds = new LineBounds();
  bounds.split(text, limit);
  const { starts, ends, count } = bounds;
  return { starts: starts.slice(0, count), ends: ends.slice(0, count), count };
}

test("WebAssembly and TypeScript split text into the same lines", () => {
  const random = new Random(1);
  for (const maxLineLength of [2, 5, 70, 300, 70_000, 150_000]) {
    let chars = "";
    while (chars.length < Math.min(500_000, 10_000 * maxLineLength))
      chars += "x".repeat(random.int(0, maxLineLength)) + random.pick(["\n", "\n", "\r\n", "\r"]);
    for (const text of [utf8(`${chars}\n`), utf8(`${chars}x`)])
      assert.deepEqual(split(text), split(text, text.length));
  }
});

test("WebAssembly and TypeScript extract the same timestamps", () => {
  const random = new Random(2);
  const randomTwoDigits = (end: number) => String(random.int(0, end)).padStart(2, "0");
  // The ranges are slightly too wide, so that some timestamps are invalid.
  const randomDate = () =>
    `20${randomTwoDigits(100)}-${randomTwoDigits(14)}-${randomTwoDigits(33)}`;
  const generateTime = () => {
    const upToMinute = random.chance(0.3)
      ? "2024-02-29T23:59"
      : `${randomDate()}T${randomTwoDigits(25)}:${randomTwoDigits(61)}`;
    const seconds = randomTwoDigits(62);
    const fraction = ".12345678912".slice(0, random.int(0, 13));
    const eastOffset = `+${randomTwoDigits(16)}:${randomTwoDigits(61)}`;
    const westOffset = `-${randomTwoDigits(16)}:30`;
    const zone = random.pick(["Z", "Z", "Z", "", eastOffset, westOffset, "+0200"]);
    return `${upToMinute}:${seconds}${fraction}${zone}`;
  };
  const precedingFields = [
    "",
    "",
    '"a":1, ',
    '"m":"\\"",',
    '"Time":1715679007,',
    '"a":{"t":1},',
    '"t":"x",',
  ];
  const formats = [
    (time: string) => `${time} ready`,
    (time: string) => `{"ts":"${time}"}`,
    (time: string) =>
      `{${random.pick(precedingFields)}"${random.pick(["@timestamp", "TS"])}": "${time}"}`,
  ];
  const referenceSeconds = 1_715_679_007;
  for (const format of formats) {
    // The format is learnt from these lines, so the competing `Time` field is renamed.
    const clean = utf8(`${format("2024-05-14T09:30:07.5Z").replace("Time", "n")}\n`.repeat(20));
    const timestamper = LineTimestamper.create({ zone: "UTC", referenceSeconds });
    timestamper.learn(clean, split(clean));
    const lines = Array.from({ length: 2000 }, () =>
      corruptSometimes(random, format(generateTime())),
    );
    for (const text of [clean, joinLines(lines)]) {
      const rows = split(text);
      const times = new BigInt64Array(rows.count);
      const hasOwnTimestamp = new Uint8Array(rows.count);
      timestamper.fill(text, rows, times, hasOwnTimestamp);
      const detector = new TimestampDetector(
        { zone: UTC, referenceSeconds },
        timestamper.state.detectedFormat,
      );
      const timeHalves = detector.findAll(text, rows)!.subarray(0, 2 * rows.count);
      // The kernel must decide some lines, or the comparison below would prove nothing.
      assert.ok(timeHalves.filter((half) => half !== UNDECIDED).length > timeHalves.length / 10);
      for (let row = 0; row < rows.count; row++) {
        const line = fromUtf8(text, rows.starts[row], rows.ends[row]);
        assert.equal(
          hasOwnTimestamp[row] === 1,
          detector.find(text, rows.starts[row]!, rows.ends[row]!),
          line,
        );
        const expected = BigInt(detector.seconds) * 1_000_000_000n + BigInt(detector.nanos);
        if (timeHalves[2 * row + 1] !== UNDECIDED) assert.equal(times[row], expected, line);
        if (hasOwnTimestamp[row] === 0 && row > 0) assert.equal(times[row], times[row - 1], line);
      }
    }
  }
});

test("WebAssembly and TypeScript extract the same log levels", () => {
  const random = new Random(3);
  const precedingFields = [
    "",
    '"ts":"1", ',
    '"n":1.5,'.repeat(25),
    '"log":"ERROR x","stream":"stderr",',
  ];
  const names = ["info", "WARNING", "Err", "dpanic", "ERROR+2", "other", "", "x".repeat(40)];
  const lines = Array.from({ length: 4000 }, () =>
    random.chance(0.4)
      ? generateJsonLine(random)
      : corruptSometimes(
          random,
          `{${random.pick(precedingFields)}"level":"${random.pick(names)}","m":"debug"}`,
        ),
  );
  const text = joinLines(lines);
  const codes = scanJsonLevels(text, split(text))!.slice();
  const decidedRows = [...lines.keys()].filter((row) => codes[2 * row] !== UNDECIDED);
  // The kernel must decide more than a tenth of the lines.
  assert.ok(decidedRows.length > 400);
  const expected = decidedRows.map((row) => messageLevel(unwrap(fromUtf8(lines[row]!)).message));
  assert.deepEqual(
    decidedRows.map((row) => LEVELS[codes[2 * row]! - 1]),
    expected,
  );
  // A trailing line that the kernel cannot decide makes `column` work row by row.
  for (const trailingLines of [[], [utf8("text")]]) {
    const part = joinLines([
      // A first line with a plain level selects the JSON fast path.
      utf8('{"level":"info"}'),
      ...decidedRows.map((row) => lines[row]!),
      ...trailingLines,
    ]);
    const { symbols, pairStarts, pairs } = new LineLabels().column(part, split(part));
    assert.equal(pairStarts.at(-1), decidedRows.length + 1);
    assert.deepEqual(
      Array.from(pairs, (symbol) => symbols[symbol]),
      ["info", ...expected].flatMap((level) => [DETECTED_LEVEL, level]),
    );
  }
});
