/** The stage that filters by level. It uses the level that the chart counts and the list shows. */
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

/** Replaces the level filter; all levels, or none, remove it. */
export function withLevels(query: string, levels: readonly Level[]): string {
  const bare = query.replace(` ${filterStages(selectedLevels(query))}`, "");
  if (levels.length === 0 || levels.length === SHOWN_LEVELS.length) return bare;
  return withStage(bare, filterStages(levels));
}

/**
 * Always detects missing levels, because the query outlives the lines on screen: it is widened, saved and tailed.
 * The first filter spares detection the lines whose stored level rules them out.
 */
function filterStages(levels: readonly Level[]): string {
  // "No level" is any other value, so a set that has it is written as the exclusion of the rest.
  const excludes = levels.includes("none");
  const names = (all: Iterable<string>) =>
    [...all].filter((name) => levels.includes(parseLevel(name)) !== excludes).join("|");
  const filter = `| ${DETECTED_LEVEL}${excludes ? "!~" : "=~"}`;
  const stored = `${filter}"(?i)(${names(LEVEL_NAMES.keys())})${excludes ? "" : "?"}"`;
  return `${stored} ${DETECT_LEVEL_STAGE} ${filter}"${names(LEVELS)}"`;
}
