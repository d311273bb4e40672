/** Runs a pipeline on lines that were already fetched, to explain why a query returned nothing. */

import { utf8 } from "../../lib/bytes/text.ts";
import type { Entry } from "../../model/block.ts";
import { wrapLine } from "../../model/build-block.ts";
import type { Labels } from "../../model/labels.ts";
import type { LogExpr } from "../syntax/ast.ts";
import { compilePipeline } from "./pipeline.ts";

/** Returns the labels of the lines that pass. */
export function runOnSample(
  log: LogExpr,
  entries: readonly (Pick<Entry, "time" | "line"> & { readonly labels: Labels })[],
): Labels[] {
  const pipeline = compilePipeline(log);
  return entries.flatMap(({ labels, line, time }) => {
    const stream = { labels, fingerprint: 0n };
    const matched = pipeline
      .forStream(stream)
      .run(wrapLine(utf8(line), time), { first: 0, end: 1 });
    return matched.count === 0 ? [] : [matched.labelsOf(0).labels];
  });
}
