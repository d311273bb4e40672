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

/**
 * Returns the levels that the query's level filter lets through, or all levels if it has none. The
 * filter is recognized by generating the stages for every subset of levels and looking for that
 * text in the query.
 */
export function selectedLevels(query: string): readonly Level[] {
  return SUBSETS.find((levels) => query.includes(buildFilterStages(levels))) ?? SHOWN_LEVELS;
}

/** Replaces the query's level filter. Passing all levels or no levels removes the filter. */
export function withLevels(query: string, levels: readonly Level[]): string {
  const unfilteredQuery = query.replace(` ${buildFilterStages(selectedLevels(query))}`, "");
  if (levels.length === 0 || levels.length === SHOWN_LEVELS.length) return unfilteredQuery;
  return withStage(unfilteredQuery, buildFilterStages(levels));
}

/**
 * Builds three stages: a cheap filter on the stored level, level detection for the remaining lines,
 * and the final filter. Detection is included even if all lines on screen have a stored level,
 * because the query may later be run on other lines.
 */
function buildFilterStages(levels: readonly Level[]): string {
  // The level "none" stands for any unrecognized value, so a selection that includes it is written
  // as an exclusion of the unselected levels.
  const excludes = levels.includes("none");
  const joinLevelNames = (all: Iterable<string>) =>
    [...all].filter((name) => levels.includes(parseLevel(name)) !== excludes).join("|");
  const filter = `| ${DETECTED_LEVEL}${excludes ? "!~" : "=~"}`;
  const storedLevelFilter = `${filter}"(?i)(${joinLevelNames(LEVEL_NAMES.keys())})${excludes ? "" : "?"}"`;
  return `${storedLevelFilter} ${DETECT_LEVEL_STAGE} ${filter}"${joinLevelNames(LEVELS)}"`;
}
