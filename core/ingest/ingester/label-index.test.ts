/**
 * Compares the ingester's inverted label index with a linear scan, on random labels and matchers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { createLabels, labelsKey } from "../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Labels } from "../../model/labels.ts";
import type { Matcher, MatchOp } from "../../model/matcher.ts";
import { LabelIndex } from "./label-index.ts";

const VALUE = fc.constantFrom("", "a", "b", "ab", "c");
const LABEL_SET = fc.record({ x: VALUE, y: VALUE, z: VALUE });
const MATCHER: fc.Arbitrary<Matcher> = fc.record({
  // No item has the label "w".
  name: fc.constantFrom("x", "y", "z", "w"),
  op: fc.constantFrom<MatchOp>("=", "!=", "=~", "!~"),
  value: fc.constantFrom("", "a", "b", "a.*", ".+", ".*", "a|"),
});

function sortedLabelKeys(items: Iterable<{ readonly labels: Labels }>): string[] {
  return Array.from(items, ({ labels }) => labelsKey(labels)).sort();
}

test("select() matches a linear scan, also after deletions", async () => {
  await fc.assert(
    fc.property(
      fc.array(LABEL_SET, { maxLength: 60 }),
      fc.array(MATCHER, { maxLength: 4 }),
      fc.nat(10),
      (labelSets, matchers, deleteCount) => {
        const index = new LabelIndex<{ labels: Labels }>();
        const items = labelSets.map((set) => ({ labels: createLabels(set) }));
        for (const item of items) {
          index.add(item);
          // Fills the cache between inserts, to test its invalidation.
          index.sortedPostings("x");
        }
        for (const item of items.slice(0, deleteCount)) index.delete(item);
        const remaining = items.slice(deleteCount);
        const compiled = matchers.map(compileMatcher);
        const expected = remaining.filter(({ labels }) => matchesAll(compiled, labels));
        assert.deepEqual(sortedLabelKeys(index.select(matchers)), sortedLabelKeys(expected));
        for (const name of ["x", "w"]) {
          const indexed = [...index.postings(name)].flatMap(([, postings]) => [...postings]);
          const scanned = remaining.filter(({ labels }) =>
            labels.some(([labelName]) => labelName === name),
          );
          assert.deepEqual(sortedLabelKeys(indexed), sortedLabelKeys(scanned));
          const ordered = index
            .sortedPostings(name)
            .map(([value, postings]) => [value, sortedLabelKeys(postings)]);
          const byValue = [...index.postings(name)].map(([value, postings]) => [
            value,
            sortedLabelKeys(postings),
          ]);
          assert.deepEqual(
            ordered,
            byValue.sort(([a], [b]) => (a! < b! ? -1 : 1)),
          );
        }
      },
    ),
    { seed: 7, numRuns: 500 },
  );
});
