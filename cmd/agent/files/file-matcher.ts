/** Expands the targets' glob patterns into files, and decides when to expand them again. */
import { resolve } from "node:path";
import { DirectoryWatcher } from "../../../adapters/disk/directory-watcher.ts";
import { GlobScan, matchesPattern } from "../../../adapters/disk/glob.ts";
import { isActive, type TargetTable } from "../../../core/agent/target-table.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { FileTarget } from "./tailer.ts";

/** The budget for polling idle files and directories. */
export const POLLS_PER_SECOND = 8000;
/** After matching, pause for this multiple of the time that it took. */
const PAUSE_FACTOR = 10;

export interface FileMatcherOptions {
  readonly table: TargetTable;
  readonly clock: Clock;
  /**
   * `syncMs` is the interval of unconditional matching; `pollMs` is that of checking directories
   * for changes.
   */
  readonly syncMs: number;
  readonly pollMs: number;
  readonly onError: (path: string, error: unknown) => void;
}

export class FileMatcher {
  readonly #options: FileMatcherOptions;
  readonly #watcher = new DirectoryWatcher();
  #nextSyncMs = 0;
  #nextPollMs = 0;
  #valid: FileTarget[] = [];
  /** The targets of each file, by its absolute path. */
  files: ReadonlyMap<string, readonly FileTarget[]> = new Map();

  constructor(options: FileMatcherOptions) {
    this.#options = options;
  }

  /** Forces the next refresh to match again. */
  expire(): void {
    this.#nextSyncMs = 0;
  }

  /** Returns true if the patterns were matched again. */
  refresh(): boolean {
    const { table, clock, syncMs, pollMs } = this.#options;
    const now = clock.ticksMs();
    if (now < this.#nextPollMs) return false;
    const isDue = table.refresh() || now >= this.#nextSyncMs || this.#watcher.poll();
    if (isDue) {
      this.#match();
      this.#nextSyncMs = now + syncMs;
    }
    const pauseMs = Math.min(syncMs, PAUSE_FACTOR * (clock.ticksMs() - now));
    this.#nextPollMs =
      now + Math.max(pollMs, pauseMs, (1000 * this.#watcher.count) / POLLS_PER_SECOND);
    return isDue;
  }

  /** The targets that would read a file of this name. */
  targetsFor(name: string): FileTarget[] {
    const matches = (pattern: string) => pattern !== "" && matchesPattern(resolve(pattern), name);
    return this.#valid.filter(({ path, exclude }) => matches(path) && !matches(exclude));
  }

  #match(): void {
    const round = new GlobScan({ includesPipes: true });
    const matching = (path: string) => (path === "" ? [] : round.matching(resolve(path)));
    const files = new Map<string, readonly FileTarget[]>();
    const excluded = new Map<string, ReadonlySet<string>>();
    this.#valid = [];
    for (const target of this.#targets()) {
      const { path, exclude } = target;
      const onlyTarget = [target];
      try {
        const excludedNames = excluded.get(exclude) ?? new Set(matching(exclude));
        excluded.set(exclude, excludedNames);
        for (const name of matching(path).sort())
          if (!excludedNames.has(name))
            files.set(name, files.get(name)?.concat(target) ?? onlyTarget);
        this.#valid.push(target);
      } catch (error) {
        this.#options.onError(path, error);
      }
    }
    this.files = files;
    this.#watcher.watch(round.folders);
  }

  #targets(): FileTarget[] {
    return this.#options.table.all.flatMap(({ job, scrape, targets }) =>
      targets.filter(isActive).map(({ labels, path, exclude }) => {
        const { encoding, decompression } = scrape;
        const decompressDelayMs = decompression.enabled ? decompression.delayMs : undefined;
        return { job, labels, path, exclude, encoding, decompressDelayMs };
      }),
    );
  }
}
