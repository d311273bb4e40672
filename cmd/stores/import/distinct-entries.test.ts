/**
 * Tests that repeated log lines get distinct timestamps on import, so that storage does not
 * deduplicate them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Entry } from "../../../core/model/block.ts";
import { entriesToBlock, entryAt } from "./blocks.ts";
import { DistinctEntries } from "./distinct-entries.ts";
import { LineSorter, type SortedWriter } from "./line-sorter.ts";

const START = 1_700_000_000_000_000_000n;

const importScenarios = fc.record({
  // The small ranges force many repeats.
  rows: fc.array(
    fc.record({ stream: fc.nat(1), tick: fc.nat(20), line: fc.constantFrom("a", "b", "") }),
    {
      minLength: 200,
      maxLength: 400,
    },
  ),
  tickNs: fc.constantFrom(1n, 1_000_000_000n),
  // The small sizes make the sorter and the record of earlier lines overflow to disk.
  maxBufferBytes: fc.constantFrom(600, 1 << 20),
  pageKeys: fc.constantFrom(1, 5, 1000),
  isStrict: fc.boolean(),
  /**
   * The number of rows that are sorted together. A small value imitates a slow pipe, whose input is
   * sorted in several parts.
   */
  partRows: fc.constantFrom(70, 1000),
});

test("no line is lost as a duplicate, whatever the input order and memory limit", () =>
  fc.assert(
    fc.property(importScenarios, async ({ rows, tickNs, pageKeys, partRows, ...options }) => {
      // Like real storage, this map keeps one entry per stream, timestamp and line.
      const stored = new Map<string, string>();
      // Times are compared in whole microseconds, which hides the nanoseconds added to repeats.
      const describe = (stream: unknown, { time, line }: Entry) =>
        `${stream} ${time / 1000n} ${line}`;
      const writer: SortedWriter = {
        write: async ({ labels }, block) => {
          assert.deepEqual(block.times, block.times.toSorted());
          for (let row = 0; row < block.rows; row++) {
            const entry = entryAt(block, row);
            stored.set(`${labels} ${entry.time} ${entry.line}`, describe(labels[0]![1], entry));
          }
        },
        flush: async () => {},
        close: async () => {},
      };
      const distinct = new DistinctEntries({ comparesMetadata: false, pageKeys });
      const expected: string[] = [];
      for (let first = 0; first < rows.length; first += partRows) {
        const sorter = new LineSorter(writer, { ...options, distinct });
        for (const { stream, tick, line } of rows.slice(first, first + partRows)) {
          const entry = { time: START + BigInt(tick) * tickNs, line, metadata: [] };
          expected.push(describe(stream, entry));
          await sorter.add([["app", String(stream)]], entriesToBlock([entry]));
        }
        await sorter.close();
      }
      distinct.close();
      assert.deepEqual([...stored.values()].sort(), expected.sort());
    }),
    { seed: 1, numRuns: 60 },
  ));

test("entries keep their timestamp unless they repeat", () => {
  const rows = entriesToBlock([
    { time: 5n, line: "a", metadata: [] },
    { time: 5n, line: "b", metadata: [] },
    { time: 5n, line: "b", metadata: [["pod", "1"]] },
    { time: 9n, line: "b", metadata: [] },
  ]);
  const assignTimes = (options: { comparesMetadata: boolean }) => [
    ...new DistinctEntries(options).separate([["app", "a"]], rows).times,
  ];
  assert.deepEqual(assignTimes({ comparesMetadata: true }), [5n, 5n, 5n, 9n]);
  assert.deepEqual(assignTimes({ comparesMetadata: false }), [5n, 5n, 6n, 9n]);
});
