/**
 * The order in which stages run: line filters before everything else that does not
 * change the line. `decolorize` changes it and is passed over all the same, as users of Loki see.
 */
import type { BeyondStage, LineFilterStage, Stage } from "../syntax/ast-stages.ts";
import { TRAITS } from "./traits.ts";

export type LokiStage = Exclude<Stage, BeyondStage>;
export type WorkStage = Exclude<LokiStage, LineFilterStage>;

/** Some line filters, and the stages that come after them. */
export interface Segment {
  readonly filters: readonly LineFilterStage[];
  readonly work: readonly WorkStage[];
}

export function reorder(stages: readonly LokiStage[]): Segment[] {
  const segments: { filters: LineFilterStage[]; work: WorkStage[] }[] = [];
  let open = { filters: [] as LineFilterStage[], work: [] as WorkStage[] };
  for (const stage of stages) {
    if (stage.kind === "line-filter") open.filters.push(stage);
    else open.work.push(stage);
    if (TRAITS[stage.kind].replacesLine !== true) continue;
    segments.push(open);
    open = { filters: [], work: [] };
  }
  segments.push(open);
  return segments;
}

export function isBeyond(stage: Stage): stage is BeyondStage {
  return TRAITS[stage.kind].isBeyond === true;
}

/** Without the `line_format`s that nothing reads: for metrics that do not look at lines. */
export function withoutIdleFormats(stages: readonly LokiStage[]): LokiStage[] {
  const lastReader = stages.findLastIndex(({ kind }) => TRAITS[kind].readsLine);
  return stages.filter((stage, index) => stage.kind !== "line-format" || index < lastReader);
}
