import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { type EncodedLabelTable, encodeLabelTable, LabelTable } from "./label-table.ts";
import { createLabels } from "./labels.ts";

const RUNS = { seed: 20270104, numRuns: 300 };
const NAMES = ["a", "b", "pod", "größe"];

const value = fc.oneof(
  fc.constantFrom("x", '"', "v".repeat(127), "v".repeat(128)),
  fc.string({ unit: "grapheme", minLength: 1, maxLength: 200 }),
);
/** The last set shares its pairs with the first. */
const arbitrarySets = fc
  .array(fc.dictionary(fc.constantFrom(...NAMES), value).map(createLabels), { minLength: 1 })
  .map((sets): Labels[] => [...sets, sets[0]!.slice(1)]);

function readStreams(encoded: EncodedLabelTable) {
  const table = new LabelTable(encoded);
  const streams = [];
  while (table.hasNext) streams.push(table.nextStream(0n));
  return streams;
}

test("a table returns all labels of each stream, or those with some names", async () => {
  const property = fc.property(arbitrarySets, fc.subarray(NAMES), (sets, names) => {
    const streams = readStreams(encodeLabelTable(sets));
    assert.deepEqual(
      streams.map((stream) => stream.pickLabels!(new Set(names))),
      sets.map((labels) => labels.filter(([name]) => names.includes(name))),
    );
    assert.deepEqual(
      streams.map(({ labels }) => labels),
      sets,
    );
  });
  await fc.assert(property, RUNS);
});

test("a shared pair is written once", () => {
  const labels = createLabels({ file: "f".repeat(100) });
  assert.equal(encodeLabelTable(new Array(50).fill(labels)).pairs.length, 102);
});

test("a damaged table is read as other labels, or refused as corrupt", async () => {
  let refused = 0;
  const part = fc.constantFrom("pairs" as const, "lists" as const);
  const property = fc.property(
    arbitrarySets,
    part,
    fc.nat(),
    fc.nat(256),
    (sets, name, at, byte) => {
      const encoded = encodeLabelTable(sets);
      const position = at % (encoded[name].length + 1);
      const damaged = encoded[name].slice(0, byte === 256 ? position : undefined);
      damaged[position] = byte;
      try {
        for (const { labels } of readStreams({ ...encoded, [name]: damaged }))
          assert.ok(labels.flat().every((text) => typeof text === "string"));
      } catch (error) {
        assert.ok(error instanceof Corrupt, String(error));
        refused++;
      }
    },
  );
  await fc.assert(property, RUNS);
  assert.ok(refused > 50, `${refused} tables`);
});
