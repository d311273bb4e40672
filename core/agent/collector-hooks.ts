/** What a job of `serve --collect` does beyond what promtail's configuration can express. */
import type { Label } from "../model/labels.ts";
import type { Entry } from "./entry.ts";
import type { Lines } from "./entry-writer.ts";

/** Returns the timestamps of a file's next lines, which start at the byte `offset`. */
export type TimeLines = (lines: Lines, offset: number) => BigInt64Array;

export interface CollectorHooks {
  /** Existing lines are imported from this time on, including those of stopped containers. */
  readonly sinceNs: bigint;
  /** Sees every line before the pipeline does, and may change its labels. */
  observe(entry: Entry): void;
  isOwnFile(name: string): boolean;
  labelFile(name: string): readonly Label[];
  /**
   * Returns undefined if the file's lines are so new that the time of reading is right. `wasFollowed`
   * says that the last run had read a file of this name to its end.
   */
  timeBacklog(name: string, wasFollowed: boolean): TimeLines | undefined;
}
