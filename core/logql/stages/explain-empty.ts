/**
 * Explains why a log query returned nothing. It runs sample lines through the pipeline and finds
 * the stage after which none is left.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import type { Block, Entry } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LogExpr } from "../syntax/ast.ts";
import type { Stage } from "../syntax/ast-stages.ts";
import { printStage } from "../syntax/print.ts";
import { getLabelName } from "./parser-hints.ts";
import { compilePipeline } from "./pipeline.ts";
import { isExtensionStage } from "./reorder.ts";

export interface DroppingStage {
  /** The stage as LogQL text. */
  readonly stage: string;
  /** The number of lines that reached the stage. */
  readonly before: number;
  /**
   * If the stage filters on a single label: up to MAX_VALUES of its values in the lines that
   * reached the stage, most frequent first.
   */
  readonly label?: { readonly name: string; readonly values: readonly string[] };
}

const MAX_VALUES = 5;

/** Returns undefined if a line passes every stage. */
export function findDroppingStage(
  { stages: all, ...log }: LogExpr,
  entries: readonly (Pick<Entry, "time" | "line"> & { readonly labels: Labels })[],
  search: ByteSearch,
): DroppingStage | undefined {
  const stages = all.filter((stage) => !isExtensionStage(stage));
  const rows = entries.map(({ labels, ...entry }) => ({
    stream: { labels, fingerprint: 0n },
    block: createBlock(entry),
  }));
  /** Returns the labels of the lines that pass the first `count` stages. */
  const runFirstStages = (count: number): Labels[] => {
    const pipeline = compilePipeline({ ...log, stages: stages.slice(0, count) }, { search });
    return rows.flatMap(({ stream, block }) => {
      const matched = pipeline.forStream(stream).run(block, { first: 0, end: 1 });
      return matched.count === 0 ? [] : [matched.labelsOf(0).labels];
    });
  };
  let before = runFirstStages(0);
  for (const [index, stage] of stages.entries()) {
    const after = runFirstStages(index + 1);
    if (after.length > 0) {
      before = after;
      continue;
    }
    const result = { stage: printStage(stage), before: before.length };
    const name = getFilteredLabel(stage);
    if (name === undefined) return result;
    const counts = new Map<string, number>();
    for (const labels of before) {
      const value = labels.find(([other]) => other === name)?.[1];
      if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
    }
    const values = [...counts].sort(([, a], [, b]) => b - a).map(([value]) => value);
    return { ...result, label: { name, values: values.slice(0, MAX_VALUES) } };
  }
  return undefined;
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

function getFilteredLabel(stage: Stage): string | undefined {
  return stage.kind === "label-filter" ? getLabelName(stage.filter) : undefined;
}
