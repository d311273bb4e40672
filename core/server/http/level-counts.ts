/** Counts lines by how bad they are, step by step of time. */
import { detectLevel, type LevelNames } from "../../ingest/distributor/detect-level.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { DETECTED_LEVEL, LEVEL_NAMES } from "../../model/levels.ts";
import type { EntryLabels, LineEntry } from "../../ports/query-service.ts";

export interface LevelStep {
  /** Unix nanoseconds, a multiple of the step. */
  readonly time: bigint;
  readonly levels: ReadonlyMap<string, number>;
}

/** Of lines in order of time the steps that are complete; those without lines are left out. */
export async function* levelSteps(
  batches: AsyncIterable<readonly LineEntry[]>,
  { step, names }: { readonly step: bigint; readonly names: LevelNames },
): AsyncGenerator<readonly LevelStep[]> {
  const ofLabels = new WeakMap<EntryLabels, string>();
  let open: { time: bigint; levels: Map<string, number> } | undefined;
  for await (const batch of batches) {
    const done: LevelStep[] = [];
    for (const { time, line, labels } of batch) {
      if (open === undefined || time < open.time || time >= open.time + step) {
        if (open !== undefined) done.push(open);
        open = { time: time - (time % step), levels: new Map() };
      }
      let known = ofLabels.get(labels);
      if (known === undefined) {
        known = levelIn(labels, names);
        ofLabels.set(labels, known);
      }
      const level = known === "" ? detectLevel(line, names) : known;
      open.levels.set(level, (open.levels.get(level) ?? 0) + 1);
    }
    yield done;
  }
  if (open !== undefined) yield [open];
}

/** "" when only the text of a line can tell. */
function levelIn({ labels }: EntryLabels, { logLevelFields }: LevelNames): string {
  for (const name of [DETECTED_LEVEL, ...logLevelFields]) {
    const value = labelValue(labels, name);
    if (value !== "") return LEVEL_NAMES.get(value.toLowerCase()) ?? "unknown";
  }
  return "";
}
