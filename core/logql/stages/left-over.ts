/** Finds the stage that dropped the last of some lines, to explain a query that found nothing. */

import { utf8 } from "../../bytes/text.ts";
import type { Block, Entry } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LogExpr } from "../syntax/ast.ts";
import type { LabelFilter, Stage } from "../syntax/ast-stages.ts";
import { printStage } from "../syntax/print.ts";
import { compilePipeline } from "./pipeline.ts";
import { isBeyond } from "./reorder.ts";

export interface Loss {
  /** As Loki prints it. */
  readonly stage: string;
  /** Lines that were left before it. */
  readonly before: number;
  /** For a filter on one label: what that has in these lines, the most frequent first; none when no line has it. */
  readonly label?: { readonly name: string; readonly values: readonly string[] };
}

const VALUES_MAX = 5;

/** Undefined when a line is left in the end. */
export function lossOf(
  { stages: all, ...log }: LogExpr,
  entries: readonly (Pick<Entry, "time" | "line"> & { readonly labels: Labels })[],
  search: ByteSearch,
): Loss | undefined {
  const stages = all.filter((stage) => !isBeyond(stage));
  const rows = entries.map(({ labels, ...entry }) => ({
    stream: { labels, fingerprint: 0n },
    block: blockOf(entry),
  }));
  /** The labels of the lines that the first stages leave. */
  const left = (count: number): Labels[] => {
    const pipeline = compilePipeline({ ...log, stages: stages.slice(0, count) }, { search });
    return rows.flatMap(({ stream, block }) => {
      const survivors = pipeline.forStream(stream).run(block, { first: 0, end: 1 });
      return survivors.count === 0 ? [] : [survivors.labelsOf(0).labels];
    });
  };
  let before = left(0);
  for (const [index, stage] of stages.entries()) {
    const after = left(index + 1);
    if (after.length > 0) {
      before = after;
      continue;
    }
    const loss = { stage: printStage(stage), before: before.length };
    const name = labelOf(stage);
    if (name === undefined) return loss;
    const counts = new Map<string, number>();
    for (const labels of before) {
      const value = labels.find(([other]) => other === name)?.[1];
      if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
    }
    const values = [...counts].sort(([, a], [, b]) => b - a).map(([value]) => value);
    return { ...loss, label: { name, values: values.slice(0, VALUES_MAX) } };
  }
  return undefined;
}

function blockOf({ time, line }: Pick<Entry, "time" | "line">): Block {
  const text = utf8(line);
  return {
    rows: 1,
    times: BigInt64Array.of(time),
    text,
    starts: Uint32Array.of(0),
    ends: Uint32Array.of(text.length),
  };
}

function labelOf(stage: Stage): string | undefined {
  return stage.kind === "label-filter" ? nameIn(stage.filter) : undefined;
}

function nameIn(filter: LabelFilter): string | undefined {
  if (filter.kind === "string") return filter.matcher.name;
  return "left" in filter ? undefined : filter.name;
}
