/** Runs a pipeline on lines that were already fetched, to explain why a query returned nothing. */

import { utf8 } from "../../lib/bytes/text.ts";
import type { Block, Entry } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LogExpr } from "../syntax/ast.ts";
import { compilePipeline } from "./pipeline.ts";

/** Returns the labels of the lines that pass. */
export function runOnSample(
  log: LogExpr,
  entries: readonly (Pick<Entry, "time" | "line"> & { readonly labels: Labels })[],
  search: ByteSearch,
): Labels[] {
  const pipeline = compilePipeline(log, { search });
  return entries.flatMap(({ labels, ...entry }) => {
    const stream = { labels, fingerprint: 0n };
    const matched = pipeline.forStream(stream).run(createBlock(entry), { first: 0, end: 1 });
    return matched.count === 0 ? [] : [matched.labelsOf(0).labels];
  });
}

function createBlock({ time, line }: Pick<Entry, "time" | "line">): Block {
  const text = utf8(line);
  return {
    rows: 1,
    times: BigInt64Array.of(time),
    text,
    starts: Uint32Array.of(0),
    ends: Uint32Array.of(text.length),
  };
}
