/** The fuzzer's target for the JSON and logfmt scanners: damaged lines, compared with the stages. */
import assert from "node:assert/strict";
import { LineBounds } from "../../core/analysis/logfile/line-splitter.ts";
import { parseLogQuery } from "../../core/logql/syntax/parse.ts";
import type { StreamBlock } from "../../core/model/block.ts";
import { configureFastPaths } from "../../core/model/fast-paths.ts";
import { LineSelector } from "../../core/query/engine/files/line-selector.ts";
import {
  createBlock,
  extractBothWays,
  listLines,
} from "../../core/query/engine/operators/text/testing/both-ways.ts";
import { WrappedLogs } from "../../core/query/engine/operators/text/testing/wrapped-logs.ts";
import { planLogScan } from "../../core/query/engine/plan/physical.ts";
import { compareFields } from "../../core/storage/segment/testing/compare.ts";
import { indexChunks, toEntries } from "../../core/storage/segment/testing/segments.ts";

const INSERTIONS = [...'{}[]",:= \t\\~^', "", "", '{"a":', "a=1 ", "\\u00", "null", '"a":1,'];

export function generateDamagedLines(seed: number, index: number) {
  const random = new WrappedLogs(Math.imul(seed, 1_000_003) + index);
  const format = random.format();
  const lines = random.arrayOf(50, 50, () => {
    const chars = [
      ...(random.chance(0.2) ? random.shuffledLine(format.content) : random.line(format)),
    ];
    while (random.chance(0.35)) {
      const insertion = random
        .pick(INSERTIONS)
        .repeat(random.chance(0.05) ? random.pick([17, 33, 1100]) : 1);
      chars.splice(random.int(0, chars.length + 1), random.int(0, 3), insertion);
    }
    return chars.join("");
  });
  const queries = random.arrayOf(4, 4, () => {
    const log = `{app="x"} ${random.pipeline(format)}`;
    return { log, metric: random.metric(log, "[1m]") };
  });
  return { lines, labels: random.labels(), queries };
}

/** The search of a file trusts the columns with the lines that pass, too. */
function selectLines(query: string, { stream, block }: StreamBlock): Uint32Array {
  const bounds = new LineBounds();
  bounds.addAll({ ...block, count: block.rows });
  return new LineSelector(planLogScan(parseLogQuery(query))).narrow(block.text, bounds, stream);
}

export async function runScannerFuzzCase(
  seed: number,
  index: number,
): Promise<{ kind: "equal" | "crashed"; error?: unknown }> {
  const { lines, labels, queries } = generateDamagedLines(seed, index);
  const block = createBlock(lines);
  const input = { stream: { labels, fingerprint: 0n }, block };
  try {
    for (const { log, metric } of queries) {
      configureFastPaths("textColumns=off");
      const plainLines = listLines(log, input);
      const plainRows = selectLines(log, input);
      configureFastPaths("textColumns.minRows=0");
      assert.deepEqual(listLines(log, input), plainLines);
      assert.deepEqual(selectLines(log, input), plainRows);
      const { actual, expected } = extractBothWays(metric, [input]);
      assert.deepEqual(actual, expected);
    }
    // The comparison takes `__error__` for the parser's own label.
    const entries = toEntries(
      lines
        .map((_, row) => block.text.subarray(block.starts[row], block.ends[row]))
        .filter((_, row) => !lines[row]!.includes("__error")),
    );
    await compareFields((await indexChunks([entries])).group, entries);
    return { kind: "equal" };
  } catch (error) {
    return { kind: "crashed", error };
  } finally {
    configureFastPaths("");
  }
}
