/**
 * Reads the rows that pass a log query's pipeline, for consumers that need no time order, such as
 * `sort` and counts. Only one block is in use at a time.
 */
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { Grouping } from "../../../logql/syntax/ast.ts";
import type { StreamBlock } from "../../../model/block.ts";
import type { StreamPass } from "../../../ports/log-source.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import type { LinePipeline } from "../operators/pipeline.ts";
import { readInPasses } from "../runtime/stream-passes.ts";
import type { QueryContext } from "../scan/query-context.ts";
import type { ScanRequest } from "../spans/scan-request.ts";

/** Yields each block with its matching rows. They are valid until the iteration ends. */
export async function* readUnorderedRows(
  pipeline: LinePipeline,
  request: ScanRequest,
  context: QueryContext,
): AsyncGenerator<{ input: StreamBlock; matches: MatchedRows }> {
  const scan = (pass: StreamPass) =>
    context.scanner.scan({ ...request, byStream: true, pass }, context);
  for await (const input of readInPasses(scan, { ...request, kind: "unordered" }, context)) {
    const range = rowsWithin(input.block, request.from, request.through);
    if (range.first === range.end) continue;
    const matches = await pipeline.run(input, range);
    context.stats.postFilterLines += matches.count;
    yield { input, matches };
  }
}

/**
 * Returns the grouping `by (names)`, which lets a pipeline skip all other labels. If a name is
 * internal, such as `__error_details__`, returns undefined to keep every label: internal labels
 * exist only in complete label sets.
 */
export function groupingForLabels(names: readonly string[]): Grouping | undefined {
  return names.some((name) => name.startsWith("__")) ? undefined : { without: false, names };
}
