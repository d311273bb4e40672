/**
 * Adds, removes and recognizes the LogQL stages that filter a query by log level. They determine a
 * line's level in the same way as the volume chart and the line list.
 */
import { DETECTED_LEVEL, LEVEL_NAMES, LEVELS } from "../../../core/model/levels.ts";
import { DETECT_LEVEL_STAGE } from "../../../core/model/line-level.ts";
import { type Level, parseLevel, SHOWN_LEVELS } from "../text/level.ts";
import { withStage } from "./query-edit.ts";

/** Every proper, non-empty subset of the levels. */
const SUBSETS = Array.from({ length: 2 ** SHOWN_LEVELS.length - 2 }, (_, index) =>
  SHOWN_LEVELS.filter((_, bit) => (index + 1) & (1 << bit)),
);

/** The levels that the query's level filter lets through. */
export function selectedLevels(query: string): readonly Level[] {
  return SUBSETS.find((levels) => query.includes(filterStages(levels))) ?? SHOWN_LEVELS;
}

/** Replaces the query's level filter. Passing all levels or no levels removes the filter. */
export function withLevels(query: string, levels: readonly Level[]): string {
  const bare = query.replace(` ${filterStages(selectedLevels(query))}`, "");
  if (levels.length === 0 || levels.length === SHOWN_LEVELS.length) return bare;
  return withStage(bare, filterStages(levels));
}

/**
 * Builds three stages: a cheap filter on the stored level, level detection for the remaining lines,
 * and the final filter. Detection is included even if all lines on screen have a stored level,
 * because the query may later be run on other lines.
 */
function filterStages(levels: readonly Level[]): string {
  // The level "none" stands for any unrecognized value, so a selection that includes it is written
  // as an exclusion of the unselected levels.
  const excludes = levels.includes("none");
  const names = (all: Iterable<string>) =>
    [...all].filter((name) => levels.includes(parseLevel(name)) !== excludes).join("|");
  const filter = `| ${DETECTED_LEVEL}${excludes ? "!~" : "=~"}`;
  const stored = `${filter}"(?i)(${names(LEVEL_NAMES.keys())})${excludes ? "" : "?"}"`;
  return `${stored} ${DETECT_LEVEL_STAGE} ${filter}"${names(LEVELS)}"`;
}
