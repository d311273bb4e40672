/** Tests the columnar serialization of a range aggregation's partial state. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { createLabels, printLabels } from "../../../../lib/labels/labels.ts";
import type { Accumulator } from "./accumulator.ts";
import { StateWriter } from "./accumulator.ts";
import { sumFold } from "./fold.ts";
import { FoldAccumulator } from "./fold-column.ts";
import { packSeries, unpackSeries } from "./packed-series.ts";

const NAMES = ["app", "id", "übrig"];
const value = fc.oneof(
  fc.string({ unit: "grapheme", minLength: 1, maxLength: 8 }),
  fc.constantFrom('"', "\\", 'a"b', "\n", "é", "�", '", id="', "}"),
);
const arbitrarySeries = fc.array(
  fc.record({ values: fc.array(value, { maxLength: 3 }), panes: fc.uniqueArray(fc.nat(20)) }),
  { maxLength: 12 },
);

/** Creates a sum accumulator with one sample in each of the given panes (time buckets). */
function createAccumulator(panes: readonly number[]): Accumulator {
  const accumulator = new FoldAccumulator(sumFold, () => {});
  for (const pane of panes) accumulator.add(pane, pane + 0.5, { time: 0, hash: 0 });
  return accumulator;
}

function serialize(accumulator: Accumulator) {
  const out = new StateWriter();
  accumulator.write(out);
  return out.take();
}

test("keys, labels and states round-trip through packSeries() and unpackSeries()", async () => {
  await fc.assert(
    fc.property(arbitrarySeries, (all) => {
      const series = new Map(
        all.map(({ values, panes }) => {
          const labels = createLabels(
            values.map((labelValue, index) => [NAMES[index]!, labelValue]),
          );
          return [printLabels(labels), { labels, accumulator: createAccumulator(panes) }] as const;
        }),
      );
      const packed = structuredClone(packSeries(series));
      for (const [index, [key, { labels, accumulator }]] of [...series].entries()) {
        const unpacked = unpackSeries(packed, index);
        assert.equal(unpacked.key, key);
        assert.deepEqual(unpacked.labels(), labels);
        const merged = createAccumulator([]);
        merged.mergeState(packed.states, unpacked.stateRange);
        assert.deepEqual(serialize(merged), serialize(accumulator));
      }
      assert.equal(packed.count, series.size);
    }),
    { seed: 20261222 },
  );
});
