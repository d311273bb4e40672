import assert from "node:assert/strict";
import { test } from "node:test";
import { UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { UTC } from "../../lib/go/zone.ts";
import { damage, generateJsonLine, joinLines } from "../../logql/stages/testing/json-lines.ts";
import { DETECTED_LEVEL, LEVELS } from "../../model/levels.ts";
import { Random } from "../../sim/random.ts";
import { TimestampDetector } from "./detect-timestamp.ts";
import { LineLabels } from "./line-labels.ts";
import { LineBounds } from "./line-splitter.ts";
import { LineTimestamper } from "./line-timestamper.ts";
import { messageLevel, scanJsonLevels } from "./message-level.ts";
import { unwrap } from "./unwrap.ts";

/** With a limit, lines are split without the kernel. */
function split(text: Uint8Array, limit?: number) {
  const bounds = new LineBounds();
  bounds.split(text, limit);
  const { starts, ends, count } = bounds;
  return { starts: starts.slice(0, count), ends: ends.slice(0, count), count };
}

test("the kernel splits lines as the plain loop does", () => {
  const random = new Random(1);
  for (const sizeMax of [2, 5, 70, 300, 70_000, 150_000]) {
    let chars = "";
    while (chars.length < Math.min(500_000, 10_000 * sizeMax))
      chars += "x".repeat(random.int(0, sizeMax)) + random.pick(["\n", "\n", "\r\n", "\r"]);
    for (const text of [utf8(`${chars}\n`), utf8(`${chars}x`)])
      assert.deepEqual(split(text), split(text, text.length));
  }
});

test("the kernel reads the timestamps that are found line by line", () => {
  const random = new Random(2);
  const two = (end: number) => String(random.int(0, end)).padStart(2, "0");
  const generateTime = () =>
    (random.chance(0.3)
      ? "2024-02-29T23:59"
      : `20${two(100)}-${two(14)}-${two(33)}T${two(25)}:${two(61)}`) +
    `:${two(62)}${".12345678912".slice(0, random.int(0, 13))}` +
    random.pick(["Z", "Z", "Z", "", `+${two(16)}:${two(61)}`, `-${two(16)}:30`, "+0200"]);
  const fields = [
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
    (time: string) => `{${random.pick(fields)}"${random.pick(["@timestamp", "TS"])}": "${time}"}`,
  ];
  const near = 1_715_679_007;
  for (const format of formats) {
    const clean = utf8(`${format("2024-05-14T09:30:07.5Z").replace("Time", "n")}\n`.repeat(20));
    const clock = LineTimestamper.create({ zone: "UTC", near });
    clock.learn(clean, split(clean));
    const lines = Array.from({ length: 2000 }, () => damage(random, format(generateTime())));
    for (const text of [clean, joinLines(lines)]) {
      const rows = split(text);
      const times = new BigInt64Array(rows.count);
      const own = new Uint8Array(rows.count);
      clock.fill(text, rows, times, own);
      const plain = new TimestampDetector({ zone: UTC, near }, clock.state.learnt);
      const lanes = plain.findAll(text, rows)!.subarray(0, 2 * rows.count);
      assert.ok(lanes.filter((lane) => lane !== UNDECIDED).length > lanes.length / 10);
      for (let row = 0; row < rows.count; row++) {
        const line = fromUtf8(text, rows.starts[row], rows.ends[row]);
        assert.equal(own[row] === 1, plain.find(text, rows.starts[row]!, rows.ends[row]!), line);
        const expected = BigInt(plain.seconds) * 1_000_000_000n + BigInt(plain.nanos);
        if (lanes[2 * row + 1] !== UNDECIDED) assert.equal(times[row], expected, line);
        if (own[row] === 0 && row > 0) assert.equal(times[row], times[row - 1], line);
      }
    }
  }
});

test("the kernel reads the levels that are found line by line", () => {
  const random = new Random(3);
  const fields = ["", '"ts":"1", ', '"n":1.5,'.repeat(25), '"log":"ERROR x","stream":"stderr",'];
  const names = ["info", "WARNING", "Err", "dpanic", "ERROR+2", "other", "", "x".repeat(40)];
  const lines = Array.from({ length: 4000 }, () =>
    random.chance(0.4)
      ? generateJsonLine(random)
      : damage(random, `{${random.pick(fields)}"level":"${random.pick(names)}","m":"debug"}`),
  );
  const text = joinLines(lines);
  const codes = scanJsonLevels(text, split(text))!.slice();
  const decided = [...lines.keys()].filter((row) => codes[2 * row] !== UNDECIDED);
  assert.ok(decided.length > 400);
  const expected = decided.map((row) => messageLevel(unwrap(fromUtf8(lines[row]!)).message));
  assert.deepEqual(
    decided.map((row) => LEVELS[codes[2 * row]! - 1]),
    expected,
  );
  for (const last of [[], [utf8("text")]]) {
    const part = joinLines([
      utf8('{"level":"info"}'),
      ...decided.map((row) => lines[row]!),
      ...last,
    ]);
    const { symbols, firsts, pairs } = new LineLabels().column(part, split(part));
    assert.equal(firsts.at(-1), decided.length + 1);
    assert.deepEqual(
      Array.from(pairs, (symbol) => symbols[symbol]),
      ["info", ...expected].flatMap((level) => [DETECTED_LEVEL, level]),
    );
  }
});
