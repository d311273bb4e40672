import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { SEPARATE_LINES, TIMED_RECORDS } from "../../../fixtures/traces/records.ts";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import { isErrorLevel, messageLevel } from "../../lib/log-format/message-level.ts";
import { RecordGrouper } from "../../lib/log-format/record-grouper.ts";
import { LineLabels } from "./line-labels.ts";
import { LineBounds } from "./line-splitter.ts";
import { hasTimedRecords, RecordPieces } from "./record-pieces.ts";
import { PartialLineJoiner } from "./records/partial-lines.ts";

const TIME = "2026-03-02T10:00:00.000000001Z";
const WRAPPERS = {
  cri: (text: string, stream = "stdout", isLast = true) =>
    `${TIME} ${stream} ${isLast ? "F" : "P"} ${text}`,
  docker: (text: string, stream = "stdout", isLast = true) =>
    JSON.stringify({ log: isLast ? `${text}\n` : text, stream, time: TIME }),
};

const wrappers = fc.constantFrom((text: string) => text, WRAPPERS.cri, WRAPPERS.docker);
const choices = fc.iterator(fc.nat(3), { minLength: Infinity });

/** Also checks that reading selected lines, in buffers of any size, gives each the same level. */
function countErrors(
  texts: string[],
  wrap: (text: string) => string,
  isTimed: boolean,
  choice: Iterator<number>,
) {
  const lines = texts.map((text) => wrap(text));
  const pieces = new RecordPieces(isTimed);
  const isError = lines.map((line, row) =>
    isErrorLevel(pieces.add(line) ?? messageLevel(texts[row]!)),
  );
  const labels = new LineLabels({ probedBytes: 0, hasSteps: false, steps: [], isTimed });
  for (let first = 0, end = 0; first < lines.length; first = end) {
    end = Math.min(lines.length, first + 1 + 6 ** choice.next().value);
    const text = utf8(`${lines.slice(first, end).join("\n")}\n`);
    const bounds = new LineBounds();
    bounds.split(text);
    const rows = new Uint32Array(bounds.count)
      .map((_, row) => row)
      .filter(() => choice.next().value > 1);
    bounds.keep(rows);
    // The state is copied, as it is for another thread.
    new LineLabels(structuredClone(labels.state)).read(text, bounds, ({ message }, row, _, level) =>
      assert.equal(
        isErrorLevel(level ?? messageLevel(message)),
        isError[first + rows[row]!],
        message,
      ),
    );
    labels.advancePast(text);
  }
  return isError.filter(Boolean).length;
}

test("a record is one error, whichever lines are selected and wherever a buffer ends", async () => {
  const records = fc.array(fc.constantFrom(...TIMED_RECORDS, ...SEPARATE_LINES), { minLength: 1 });
  await fc.assert(
    fc.property(records, wrappers, choices, (list, wrap, choice) => {
      const texts = list.flatMap(({ text }) => text.split("\n"));
      assert.equal(
        countErrors(texts, wrap, true, choice),
        list.filter(({ level }) => isErrorLevel(level)).length,
      );
    }),
    { seed: 1, numRuns: 200 },
  );
});

test("a stack trace without a time counts as many errors as the collector stores for it", async () => {
  const others = fc.constantFrom(
    ["2026-03-02 09:00:00 INFO served"],
    ['{"level":"info","msg":"served"}'],
    ["listening on port 8080"],
    Array.from({ length: 60 }, (_, row) => `copied file ${row}`),
  );
  const events = fc.array(fc.tuple(others, fc.constantFrom(...RECORDED_TRACES)), { minLength: 1 });
  await fc.assert(
    fc.property(events, wrappers, fc.boolean(), choices, (list, wrap, isTimed, choice) => {
      const texts = list.flatMap(([other, { lines }]) => [...other, ...lines]);
      let stored = 0;
      const collector = new RecordGrouper<string>((lines) => {
        if (isErrorLevel(lineLevel(lines.join("\n").trim()))) stored++;
      }, isTimed);
      for (const text of texts) collector.add(text, text);
      collector.flush();
      assert.equal(countErrors(texts, wrap, isTimed, choice), stored);
    }),
    { seed: 1, numRuns: 300 },
  );
});

test("the lines of a build log with a few times are not pieces", () => {
  const timed = "12:00:00 WARN the cache is old\na.c:1:1: error: no such type\n";
  assert.equal(hasTimedRecords(utf8(timed)), true);
  assert.equal(hasTimedRecords(utf8(`make all\ncc -c a.c\n${timed}`)), false);
});

test("the parts of a container's long lines are joined, however the file is read", async () => {
  const line = fc.record({
    stream: fc.constantFrom("stdout", "stderr"),
    parts: fc.array(fc.string({ unit: fc.constantFrom("a", "é", '"', "\\", "n", " P ") }), {
      minLength: 1,
      maxLength: 3,
    }),
  });
  const runtimes = fc.constantFrom(WRAPPERS.cri, WRAPPERS.docker);
  await fc.assert(
    fc.property(
      fc.array(line),
      runtimes,
      fc.integer({ min: 100, max: 50_000 }),
      async (list, wrap, size) => {
        const lines = list.map(({ stream, parts }) => ({
          stream,
          parts: parts.map((part, index) =>
            index < parts.length - 1 ? part.padStart(16_384, "x") : part,
          ),
        }));
        let rest = utf8(
          lines
            .flatMap(({ stream, parts }) =>
              parts.map((part, index) => `${wrap(part, stream, index === parts.length - 1)}\n`),
            )
            .join(""),
        );
        const joiner = new PartialLineJoiner({
          read(into) {
            const chunk = rest.subarray(0, Math.min(size, into.length));
            into.set(chunk);
            rest = rest.subarray(chunk.length);
            return chunk.length;
          },
          close() {},
        });
        const output = new Uint8Array(rest.length + 1);
        let end = 0;
        for (let count = 1; count > 0; end += count)
          count = await joiner.read(output.subarray(end, end + size));
        assert.equal(
          fromUtf8(output, 0, end),
          lines.map(({ stream, parts }) => `${wrap(parts.join(""), stream)}\n`).join(""),
        );
      },
    ),
    { seed: 1, numRuns: 50 },
  );
});
