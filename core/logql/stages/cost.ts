/** Estimates the work of a stage on a row, so that long work can be interrupted in time. */
import type { LabelFilter } from "../syntax/ast-stages.ts";
import type { LokiStage } from "./reorder.ts";

/** Counts one for each operation on the line or its labels. */
export function estimateStageCost(stage: LokiStage): number {
  switch (stage.kind) {
    case "line-filter":
      return 1 + stage.or.length;
    case "json":
    case "logfmt":
      return 1 + stage.extractions.length;
    case "label-filter":
      return countFilters(stage.filter);
    case "label-format":
      return stage.formats.length;
    case "drop":
    case "keep":
      return 1 + stage.names.length;
    default:
      return 1;
  }
}

function countFilters(filter: LabelFilter): number {
  if (filter.kind !== "and" && filter.kind !== "or") return 1;
  return countFilters(filter.left) + countFilters(filter.right);
}
