/** Tests the byte-level fast path of log level detection against the full implementation. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { LEVEL_NAMES } from "../../model/levels.ts";
import { rangeOf } from "../../model/row-range.ts";
import { Random } from "../../sim/random.ts";
import { detectLevel } from "./detect-level.ts";
import { detectLevelFast, PushLevelScanner } from "./line-level.ts";

/** Surrounds the line with bytes that must be ignored. */
function detect(line: string): string | undefined {
  const text = utf8(`error=${line}or`);
  return detectLevelFast(text, 6, text.length - 2);
}

test("detectLevelFast() finds the level of typical lines", () => {
  assert.equal(detect('{"level":"warn","msg":"서울"}'), "warn");
  assert.equal(detect('level=info err="no error"'), "info");
  assert.equal(detect("10:02 [ERROR] refused"), "error");
  assert.equal(detect("GET /errors 200"), "unknown");
  assert.equal(detect("err"), "error");
  assert.equal(detect(""), "unknown");
});

test("detectLevelFast() agrees with detectLevel() or returns undefined", () => {
  const random = new Random(20261225);
  const names = [...LEVEL_NAMES.keys()].flatMap((name) => [name, name.toUpperCase()]);
  const noise = [...' \t\n\r\u00a0\u2003\ufeff"=:,![](){}_-x7é\\', "\\u0069nfo", "msg", "Inf"];
  const piece = () => random.pick(random.pick([names, noise, noise]));
  const text = (maxPieces: number) =>
    Array.from({ length: random.int(0, maxPieces) }, piece).join("");
  const key = () => random.pick(["level", "lvl", "severity", "msg", "SEVERITY"]);
  const lineGenerators = [
    () => text(8),
    () => `${text(3)} ${key()}=${text(2)} ${key()}="${text(2)}"${text(2)}`,
    () => `{"${key()}":"${text(3)}","a":{"${key()}" : "${text(2)}"}}`,
  ];
  let detected = 0;
  for (let round = 0; round < 30_000; round++) {
    const line = random.pick(lineGenerators)();
    const level = detect(line);
    if (level === undefined) continue;
    detected++;
    // A field name with special characters makes detectLevel() parse every line.
    for (const extraFields of [[], ["a b"]]) {
      const logLevelFields = [...DEFAULT_LIMITS.logLevelFields, ...extraFields];
      assert.equal(level, detectLevel(line, { ...DEFAULT_LIMITS, logLevelFields }), line);
    }
  }
  assert.ok(detected > 10_000, `${detected}`);
});

test("the kernel gives the results of detectLevelFast() for the streams of a push", () => {
  const random = new Random(20270102);
  const names = [...LEVEL_NAMES.keys()].flatMap((name) => [name, name.toUpperCase()]);
  const noise = [...' \t\u00a0"=:,![(_-x7é\\u', "\\u0069", "Inf", "errors", "a long filler text"];
  const drawLine = () =>
    Array.from({ length: random.int(0, 9) }, () =>
      random.pick(random.pick([names, noise, noise, noise])),
    ).join("");
  const seen = new Set<string | undefined>();
  for (let round = 0; round < 40; round++) {
    // Nothing separates the lines, so each has a neighbour that could complete one of its words.
    const lines = Array.from({ length: random.int(1, 2500) }, () => utf8(drawLine()));
    const text = new Uint8Array(lines.flatMap((line) => [...line]));
    const bounds = [0];
    for (const { length } of lines) bounds.push(bounds.at(-1)! + length);
    const blocks: Block[] = [];
    for (let first = 0; first < lines.length;) {
      const rows = Math.min(lines.length - first, random.pick([0, 1, 2, 40]));
      const starts = Uint32Array.from(bounds.slice(first, first + rows));
      const ends = Uint32Array.from(bounds.slice(first + 1, first + rows + 1));
      blocks.push({ rows, times: new BigInt64Array(rows), text, starts, ends });
      first += rows;
    }
    // OTLP streams are not in the order of their text.
    if (round % 4 === 0) blocks.reverse();
    const scanner = new PushLevelScanner(blocks.map((rows) => rangeOf({ rows })));
    blocks.forEach(({ rows, starts, ends }, index) => {
      for (let row = 0; row < rows; row++) {
        if (random.chance(0.1)) continue;
        const expected = detectLevelFast(text, starts[row]!, ends[row]!);
        assert.equal(scanner.get(index, row), expected, `round ${round}, byte ${starts[row]}`);
        seen.add(expected);
      }
    });
  }
  assert.equal(seen.size, new Set(LEVEL_NAMES.values()).size + 2);
});
