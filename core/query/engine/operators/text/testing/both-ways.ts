import { LabelSet } from "../../../../../logql/stages/label-set.ts";
import {
  compileExtractor,
  type ExtractorOptions,
} from "../../../../../logql/stages/sample-extractor.ts";
import type { LogExpr } from "../../../../../logql/syntax/ast.ts";
import { parseQuery } from "../../../../../logql/syntax/parse.ts";
import type { Block, StreamBlock } from "../../../../../model/block.ts";
import { DEFAULT_LIMITS } from "../../../../../model/default-limits.ts";
import type { Labels } from "../../../../../model/labels.ts";
import { planMetricScan } from "../../../plan/physical.ts";
import { type MetricPlan, makePlan } from "../../../plan/plan.ts";
import { withRanking } from "../../../plan/ranking.ts";
import { blockOf } from "../../../scan/memory-scanner.ts";
import { createStoppedClock } from "../../../testing/evaluate.ts";
import { LinePipeline } from "../../pipeline.ts";
import { BlockPipeline } from "../block-pipeline.ts";

const CONTEXT = { clock: createStoppedClock(0n) };
const INVALID_BYTES = new Map([
  ["~".charCodeAt(0), 0xff],
  ["^".charCodeAt(0), 0xc3],
]);

export function createBlock(lines: readonly string[], getMetadata = (): Labels => []): Block {
  const block = blockOf(
    lines.map((line, row) => ({ time: BigInt(row), line, metadata: getMetadata() })),
  );
  return { ...block, text: block.text.map((byte) => INVALID_BYTES.get(byte) ?? byte) };
}

/** Returns the samples with and without the columns, and the rows that those decided. */
export function extractBothWays(query: string, inputs: readonly StreamBlock[]) {
  const params = { start: 0n, end: 0n, step: 1n, interval: 0n, limit: 1, instant: true };
  const expr = parseQuery(query);
  const { scans, leaves, steps, root } = makePlan(expr, {
    ...params,
    direction: "forward",
    limits: DEFAULT_LIMITS,
  }) as MetricPlan;
  const consumer = withRanking(planMetricScan({ scan: scans[0]!, leaves, steps }), root)
    .consumers[0]!;
  const extract = (precompute?: ExtractorOptions["precompute"]) => {
    const options = { ...consumer, ...CONTEXT, keepsFailures: true, precompute };
    const extractor = compileExtractor(consumer.aggregation, options);
    return inputs.flatMap(({ stream, block }) => {
      const { rows, labels, values } = extractor
        .forStream(stream)
        .run(block, { first: 0, end: block.rows });
      return Array.from(rows, (row, index) => {
        const { key } = labels instanceof LabelSet ? labels : labels[index]!;
        return `${row} ${key} ${values[index]}`;
      });
    });
  };
  const columns = new BlockPipeline(consumer, CONTEXT);
  let decided = 0;
  const actual = extract((stream, block, rows) => {
    const result = columns.run(stream, block, rows);
    for (const tuple of result?.tuples ?? [])
      if (typeof result!.outcomes[tuple] === "object") decided++;
    return result;
  });
  return { actual, expected: extract(), decided };
}

export function listLines(log: string, input: StreamBlock): string[] {
  const matched = new LinePipeline(parseQuery(log) as LogExpr, CONTEXT).runSync(input);
  return Array.from(matched.rows, (row, index) => `${row} ${matched.labelsOf(index).key}`);
}
