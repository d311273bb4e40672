/**
 * Builds a histogram of log lines: counts per log level in fixed-width time buckets, called steps.
 * A line's level comes from its labels if they name one, and is otherwise detected from its text.
 */
import { detectLevel, type LevelFieldSettings } from "../../ingest/distributor/detect-level.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { DETECTED_LEVEL, LEVEL_NAMES } from "../../model/levels.ts";
import type { EntryLabels, LineEntry } from "../../ports/query-service.ts";

export interface LevelStep {
  /** The start of the step in Unix nanoseconds. */
  readonly time: bigint;
  /** The number of lines for each log level. */
  readonly levels: ReadonlyMap<string, number>;
}

/**
 * Consumes lines sorted by time. After each batch, it yields the steps that are now complete. Steps
 * without lines are omitted. `step` is the bucket width in nanoseconds, and `names` lists the
 * fields that may hold a level.
 */
export async function* countLevelsByStep(
  batches: AsyncIterable<readonly LineEntry[]>,
  { step, names }: { readonly step: bigint; readonly names: LevelFieldSettings },
): AsyncGenerator<readonly LevelStep[]> {
  const levelByLabels = new WeakMap<EntryLabels, string>();
  let current: { time: bigint; levels: Map<string, number> } | undefined;
  for await (const batch of batches) {
    const completed: LevelStep[] = [];
    for (const { time, line, labels } of batch) {
      // Both ends of the step are checked, because the lines may be sorted in either direction.
      if (current === undefined || time < current.time || time >= current.time + step) {
        if (current !== undefined) completed.push(current);
        current = { time: time - (time % step), levels: new Map() };
      }
      const labelLevel = levelByLabels.getOrInsertComputed(labels, () =>
        levelFromLabels(labels, names),
      );
      const level = labelLevel === "" ? detectLevel(line, names) : labelLevel;
      current.levels.set(level, (current.levels.get(level) ?? 0) + 1);
    }
    yield completed;
  }
  if (current !== undefined) yield [current];
}

/** Returns "" if no label gives the level. */
function levelFromLabels({ labels }: EntryLabels, { logLevelFields }: LevelFieldSettings): string {
  for (const name of [DETECTED_LEVEL, ...logLevelFields]) {
    const value = labelValue(labels, name);
    if (value !== "") return LEVEL_NAMES.get(value.toLowerCase()) ?? "unknown";
  }
  return "";
}
