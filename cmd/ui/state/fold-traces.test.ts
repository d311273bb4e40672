/** Tests that folding hides no line while pages load or a tail moves on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../core/lib/bytes/random.ts";
import { RUBY_EXCEPTION } from "../../../core/lib/log-format/trace-syntax.ts";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { foldTraces } from "./fold-traces.ts";
import { compareByTime, type Line } from "./line.ts";

test("interleaved traces fold as they would without the results of earlier calls", () => {
  for (let seed = 0; seed < 12; seed++) {
    const random = new Random(seed);
    const all = ["a", "b"]
      .flatMap((pod) => {
        const labels = { stream: { pod }, metadata: {}, parsed: {} };
        return Array.from({ length: 20 }, () => [...random.pick(RECORDED_TRACES).lines, "INFO ok"])
          .flat()
          .map((text, row): Line => ({ time: `${1000 + row}000000`, text, labels, level: "none" }));
      })
      .sort(compareByTime);
    assert.equal(foldTraces(structuredClone(all), true).length, 80);
    const isTail = seed % 2 === 0;
    if (!isTail) all.reverse();
    for (let end = 1; end < all.length; end += random.int(1, 60)) {
      const loaded = all.slice(isTail ? Math.max(0, end - 350) : 0, end);
      const rows = foldTraces(loaded, isTail);
      const shown = rows.flatMap((row) => row.parts ?? row);
      assert.ok(shown.length === loaded.length && loaded.every((line) => shown.includes(line)));
      assert.deepEqual(rows, foldTraces(structuredClone(loaded), isTail), `seed ${seed}`);
    }
  }
});

test("a trace stays one row across a line of another thread and a short pause", () => {
  const texts = [
    "12:00:00 ERROR request failed",
    "java.lang.IllegalStateException: closed",
    "\tat shop.Orders.insert(Orders.java:58)",
    "12:00:00 INFO served order 7",
    "\tat shop.Main.run(Main.java:9)",
    "\tat java.base/java.lang.Thread.run(Thread.java:1583)",
  ];
  const labels = { stream: { pod: "a" }, metadata: {}, parsed: {} };
  const lines = texts.map((text, row): Line => {
    const time = `${1000 + row + (row === 5 ? 1200 : 0)}000000`;
    return { time, text, labels, level: row === 0 ? "error" : "none" };
  });
  assert.deepEqual(
    foldTraces(lines, true).map(({ text }) => text),
    [texts.toSpliced(3, 1).join("\n"), texts[3]],
  );
});

test("every recorded trace stays one row, wherever the lines of other threads interrupt it", () => {
  const others = [
    "2026-01-02 03:04:05 INFO served order 7",
    "12:00:00 DEBUG retrying after a failure",
    "INFO:root:served order 7",
    'level=error msg="TypeError: no total"',
    '{"level":"error","msg":"failed"}',
    "\x1b[32mINFO\x1b[0m served order 7",
  ];
  const syntaxError = [
    '  File "a.py", line 3',
    "    a b",
    "      ^",
    "SyntaxError: invalid syntax",
  ];
  const labels = { stream: { pod: "a" }, metadata: {}, parsed: {} };
  const random = new Random(1);
  for (const trace of [...RECORDED_TRACES.map(({ lines }) => lines), syntaxError]) {
    for (let round = 0; round < 20; round++) {
      // An interruption before the cause of a Ruby exception cannot be told from two exceptions.
      const texts = trace.flatMap((text, row) =>
        random.chance(0.3) && !RUBY_EXCEPTION.test(trace[row + 1] ?? "")
          ? [text, random.pick(others)]
          : text,
      );
      const lines = texts.map(
        (text, row): Line => ({ time: `${1000 + row}000000`, text, labels, level: "none" }),
      );
      assert.deepEqual(
        foldTraces(lines, true).map(({ text }) => text),
        [
          trace.map((text) => text.trimEnd()).join("\n"),
          ...texts.filter((text) => others.includes(text)),
        ],
      );
    }
  }
});
