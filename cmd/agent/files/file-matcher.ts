/**
 * Keeps the list of files that the log-shipping agent should tail. Each configured target has a
 * glob such as `/var/log/*.log`. Expanding the globs is costly, so it is repeated only when a
 * target or a directory has changed, and otherwise at a long interval.
 */
import { resolve } from "node:path";
import { DirectoryWatcher } from "../../../adapters/disk/directory-watcher.ts";
import { GlobScan, matchesPattern } from "../../../adapters/disk/glob.ts";
import { isActive, type TargetTable } from "../../../core/agent/target-table.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { FileTarget } from "./tailer.ts";

/** The maximum rate at which idle files or directories are checked for changes. */
export const POLLS_PER_SECOND = 8000;
/** After a refresh, the matcher waits this many times the refresh's duration, to limit CPU use. */
const PAUSE_FACTOR = 10;

export interface FileMatcherOptions {
  readonly table: TargetTable;
  readonly clock: Clock;
  /** The interval at which the patterns are expanded even if no change was detected. */
  readonly syncMs: number;
  /** The interval at which directories are checked for changes. */
  readonly pollMs: number;
  readonly onError: (path: string, error: unknown) => void;
  /** Called once for each path that becomes unreadable. */
  readonly onUnreadable: (path: string, reason: string) => void;
}

export class FileMatcher {
  readonly #options: FileMatcherOptions;
  readonly #watcher = new DirectoryWatcher();
  #nextSyncMs = 0;
  #nextPollMs = 0;
  #validTargets: FileTarget[] = [];
  #unreadable: ReadonlyMap<string, string> = new Map();
  /** The targets of each file, by its absolute path. */
  files: ReadonlyMap<string, readonly FileTarget[]> = new Map();

  constructor(options: FileMatcherOptions) {
    this.#options = options;
  }

  /** Forces the next refresh to match again. */
  expire(): void {
    this.#nextSyncMs = 0;
  }

  /** Expands the patterns again if that is due, and returns whether it did. */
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
    const rateLimitMs = (1000 * this.#watcher.count) / POLLS_PER_SECOND;
    this.#nextPollMs = now + Math.max(pollMs, pauseMs, rateLimitMs);
    return isDue;
  }

  /** The targets that would read a file of this name. */
  targetsFor(name: string): FileTarget[] {
    const matches = (pattern: string) => pattern !== "" && matchesPattern(resolve(pattern), name);
    return this.#validTargets.filter(({ path, exclude }) => matches(path) && !matches(exclude));
  }

  #match(): void {
    const scan = new GlobScan({ includesPipes: true });
    const expandGlob = (path: string) => (path === "" ? [] : scan.expand(resolve(path)));
    const files = new Map<string, readonly FileTarget[]>();
    const excluded = new Map<string, ReadonlySet<string>>();
    this.#validTargets = [];
    for (const target of this.#listActiveTargets()) {
      const { path, exclude } = target;
      // All files that only this target matches share this array.
      const onlyTarget = [target];
      try {
        const excludedNames = excluded.get(exclude) ?? new Set(expandGlob(exclude));
        excluded.set(exclude, excludedNames);
        for (const name of expandGlob(path).sort())
          if (!excludedNames.has(name) && !target.job.collector?.isOwnFile(name))
            files.set(name, files.get(name)?.concat(target) ?? onlyTarget);
        this.#validTargets.push(target);
      } catch (error) {
        this.#options.onError(path, error);
      }
    }
    for (const [path, reason] of scan.unreadable) {
      // A link that was readable until now belongs to a log that has just been removed.
      if (!this.#unreadable.has(path) && !this.files.has(path))
        this.#options.onUnreadable(path, reason);
    }
    this.#unreadable = scan.unreadable;
    this.files = files;
    this.#watcher.watch(scan.folders);
  }

  #listActiveTargets(): FileTarget[] {
    return this.#options.table.all.flatMap(({ job, scrape, targets }) =>
      targets.filter(isActive).map(({ labels, path, exclude }) => {
        const { encoding, decompression } = scrape;
        const decompressDelayMs = decompression.enabled ? decompression.delayMs : undefined;
        return { job, labels, path, exclude, encoding, decompressDelayMs };
      }),
    );
  }
}
