/** Tests that a log pipeline does not keep something for every line that it has processed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseLogQuery } from "../syntax/parse.ts";
import { compilePipeline } from "./pipeline.ts";
import { blockOf, streamOf } from "./testing/blocks.ts";

const OUTPUT_GROUPING_BY_SITUATION = {
  "every line has labels of its own": undefined,
  "all streams repeat the same label sets": { without: false, names: ["n"] },
};

for (const [situation, output] of Object.entries(OUTPUT_GROUPING_BY_SITUATION)) {
  test(`the caches of earlier streams are dropped if ${situation}`, () => {
    const log = parseLogQuery('{pod=~".+"} | logfmt');
    const pipeline = compilePipeline(log, { output });
    const block = blockOf(Array.from({ length: 500 }, (_, n) => ({ time: 0n, line: `n=${n}` })));
    const streams = Array.from({ length: 50 }, (_, pod) => streamOf({ pod: `${pod}` }));
    const firstState = pipeline.forStream(streams[0]!);
    for (const stream of streams)
      pipeline.forStream(stream).run(block, { first: 0, end: block.rows });
    // The 50 × 500 rows exceed the pipeline's budget for label sets, so the first stream's state
    // has been recreated.
    assert.ok(pipeline.forStream(streams[0]!) !== firstState);
  });
}
