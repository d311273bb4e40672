/** Tests that count requests are planned so that the index alone can answer them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { planCount } from "./counts.ts";
import { buildNode } from "./nodes.ts";
import { planMetricScan } from "./physical.ts";
import { LeafSet } from "./scans.ts";

test("a top-values count reads a single label and no line text", () => {
  for (const stages of [
    "",
    "| json",
    "| json | logfmt",
    '| json | line_format "{{.msg}}"',
    "| logfmt | sort by ms",
  ]) {
    const query = `{app="x"} ${stages}`;
    const request = {
      kind: "top_values",
      query,
      field: "user",
      limit: 5,
      start: 0n,
      end: 10n ** 9n,
    } as const;
    const { aggregation } = planCount(parseLogQuery(query), request);
    assert.ok(aggregation?.kind === "top_values", query);
    const { expr, steps } = aggregation.query;
    const leafSet = new LeafSet(steps);
    buildNode(expr, leafSet);
    assert.equal(leafSet.leaves.length, 1, query);
    const { consumers } = planMetricScan({
      scan: leafSet.scans()[0]!,
      leaves: leafSet.leaves,
      steps,
    });
    const { usage, textReason, usedFields } = consumers[0]!;
    const names = new Set(["user"]);
    assert.deepEqual(usage.required, names, query);
    // A plan that needs the text of the lines would give a reason.
    assert.equal(textReason, undefined, query);
    if (stages !== "") assert.deepEqual(usedFields, { names, stopsEarly: true }, query);
  }
});
