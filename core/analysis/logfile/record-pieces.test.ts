import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { SEPARATE_LINES, TIMED_RECORDS } from "../../../fixtures/traces/records.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { isErrorLevel, messageLevel } from "../../lib/log-format/message-level.ts";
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

test("a record is one error, whichever lines are selected and wherever a buffer ends", () => {
  const records = fc.array(fc.constantFrom(...TIMED_RECORDS, ...SEPARATE_LINES), { minLength: 1 });
  const wrappers = fc.constantFrom((text: string) => text, WRAPPERS.cri, WRAPPERS.docker);
  const choices = fc.infiniteStream(fc.nat(3));
  fc.assert(
    fc.property(records, wrappers, choices, (list, wrap, choice) => {
      const texts = list.flatMap(({ text }) => text.split("\n"));
      const lines = texts.map((text) => wrap(text));
      const pieces = new RecordPieces(undefined);
      const isError = lines.map((line, row) =>
        isErrorLevel(pieces.add(line) ?? messageLevel(texts[row]!)),
      );
      assert.equal(
        isError.filter(Boolean).length,
        list.filter(({ level }) => isErrorLevel(level)).length,
      );

      const labels = new LineLabels({ probedBytes: 0, hasSteps: false, steps: [], isTimed: true });
      for (let first = 0, end = 0; first < lines.length; first = end) {
        end = Math.min(lines.length, first + 1 + 4 * choice.next().value);
        const text = utf8(`${lines.slice(first, end).join("\n")}\n`);
        const bounds = new LineBounds();
        bounds.split(text);
        const rows = new Uint32Array(bounds.count)
          .map((_, row) => row)
          .filter(() => choice.next().value > 1);
        bounds.keep(rows);
        // The state is copied, as it is for another thread.
        new LineLabels(structuredClone(labels.state)).read(
          text,
          bounds,
          ({ message }, row, _, level) =>
            assert.equal(
              isErrorLevel(level ?? messageLevel(message)),
              isError[first + rows[row]!],
              message,
            ),
        );
        labels.advancePast(text);
      }
    }),
    { seed: 1, numRuns: 200 },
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
  const wrappers = fc.constantFrom(WRAPPERS.cri, WRAPPERS.docker);
  await fc.assert(
    fc.asyncProperty(
      fc.array(line),
      wrappers,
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
