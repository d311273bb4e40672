/** Tests the byte-level fast path of log level detection against the full implementation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { LEVEL_NAMES } from "../../model/levels.ts";
import { Random } from "../../sim/random.ts";
import { detectLevel, detectLevelFast } from "./detect-level.ts";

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
