/** The stage that filters by level. It uses the level that the chart counts and the list shows. */
import { DETECTED_LEVEL, LEVEL_NAMES } from "../../../core/model/levels.ts";
import { DETECT_LEVEL_STAGE } from "../../../core/model/line-level.ts";
import { type Level, levelNamed, SHOWN_LEVELS } from "../text/level.ts";
import { withStage } from "./query-edit.ts";

/** Every proper, non-empty subset of the levels. */
const SUBSETS = Array.from({ length: 2 ** SHOWN_LEVELS.length - 2 }, (_, index) =>
  SHOWN_LEVELS.filter((_, bit) => (index + 1) & (1 << bit)),
);

/** The levels that the query's level filter lets through. */
export function selectedLevels(query: string): readonly Level[] {
  return SUBSETS.find((levels) => query.includes(filterStage(levels))) ?? SHOWN_LEVELS;
}

/** Replaces the level filter; all levels, or none, remove it. `isStored`: every line has `detected_level`. */
export function withLevels(query: string, levels: readonly Level[], isStored: boolean): string {
  const bare = query
    .replace(` ${filterStage(selectedLevels(query))}`, "")
    .replace(` ${DETECT_LEVEL_STAGE}`, "");
  if (levels.length === 0 || levels.length === SHOWN_LEVELS.length) return bare;
  const detects = !isStored || query.includes(DETECT_LEVEL_STAGE);
  return withStage(detects ? withStage(bare, DETECT_LEVEL_STAGE) : bare, filterStage(levels));
}

function filterStage(levels: readonly Level[]): string {
  // "No level" is any other value, so a set that has it is written as the exclusion of the rest.
  const excludes = levels.includes("none");
  const names = [...LEVEL_NAMES.keys()].filter(
    (name) => levels.includes(levelNamed(name)) !== excludes,
  );
  return `| ${DETECTED_LEVEL}${excludes ? "!~" : "=~"}"(?i)(${names.join("|")})"`;
}
