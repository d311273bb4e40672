/**
 * Moves line filters ahead of stages that do not change the line, so that lines are dropped before
 * they are parsed. As in Loki, filters also move ahead of `decolorize`, even though it changes the
 * line.
 */
import type { ExtensionStage, LineFilterStage, Stage } from "../syntax/ast-stages.ts";
import { TRAITS } from "./traits.ts";

/** A stage that Loki also has, as opposed to an extension such as `sort`. */
export type LokiStage = Exclude<Stage, ExtensionStage>;
/** Any Loki stage other than a line filter. */
export type NonLineFilterStage = Exclude<LokiStage, LineFilterStage>;

/**
 * A part of a pipeline that ends where the line is replaced. Its line filters run first, followed
 * by the other stages in `rowStages`.
 */
export interface StageGroup {
  readonly filters: readonly LineFilterStage[];
  readonly rowStages: readonly NonLineFilterStage[];
}

/**
 * Splits the stages into groups. A new group starts after each stage that replaces the line, such
 * as `line_format`.
 */
export function reorder(stages: readonly LokiStage[]): StageGroup[] {
  const groups: { filters: LineFilterStage[]; rowStages: NonLineFilterStage[] }[] = [];
  let current = { filters: [] as LineFilterStage[], rowStages: [] as NonLineFilterStage[] };
  for (const stage of stages) {
    if (stage.kind === "line-filter") current.filters.push(stage);
    else current.rowStages.push(stage);
    if (TRAITS[stage.kind].replacesLine !== true) continue;
    groups.push(current);
    current = { filters: [], rowStages: [] };
  }
  groups.push(current);
  return groups;
}

export function isExtensionStage(stage: Stage): stage is ExtensionStage {
  return TRAITS[stage.kind].isExtension === true;
}

/** Drops `line_format` stages whose output is never read, for metrics that ignore the line. */
export function dropUnusedLineFormats(stages: readonly LokiStage[]): LokiStage[] {
  const lastReader = stages.findLastIndex(({ kind }) => TRAITS[kind].readsLine);
  return stages.filter((stage, index) => stage.kind !== "line-format" || index < lastReader);
}
