/** Which files the targets stand for, and when that is worth another look. */
import { resolve } from "node:path";
import { FolderNews } from "../../../../adapters/disk/folder-news.ts";
import { FileRound, matchesPattern } from "../../../../adapters/disk/matching-files.ts";
import { isActive, type TargetTable } from "../../../../core/agent/target-table.ts";
import type { Clock } from "../../../../core/ports/clock.ts";
import type { FileTarget } from "./file-tail.ts";

/** Looks at idle files and folders that a second has time for. */
export const LOOKS_PER_SECOND = 8000;
/** Matching rests so many times as long as it took. */
const REST = 10;

export interface MatchesOptions {
  readonly table: TargetTable;
  readonly clock: Clock;
  /** How often paths are matched whatever happens, and how often folders are looked at. */
  readonly syncMs: number;
  readonly pollMs: number;
  readonly failed: (path: string, error: unknown) => void;
}

export class Matches {
  readonly #options: MatchesOptions;
  readonly #news = new FolderNews();
  #syncMs = 0;
  #lookMs = 0;
  #valid: FileTarget[] = [];
  /** The targets of each file, by its absolute path. */
  files: ReadonlyMap<string, readonly FileTarget[]> = new Map();

  constructor(options: MatchesOptions) {
    this.#options = options;
  }

  /** The next look matches anew. */
  expire(): void {
    this.#syncMs = 0;
  }

  /** True when the files were matched anew. */
  refresh(): boolean {
    const { table, clock, syncMs, pollMs } = this.#options;
    const now = clock.ticksMs();
    if (now < this.#lookMs) return false;
    const isDue = table.refresh() || now >= this.#syncMs || this.#news.look();
    if (isDue) {
      this.#match();
      this.#syncMs = now + syncMs;
    }
    const restMs = Math.min(syncMs, REST * (clock.ticksMs() - now));
    this.#lookMs = now + Math.max(pollMs, restMs, (1000 * this.#news.count) / LOOKS_PER_SECOND);
    return isDue;
  }

  /** The targets that would read a file of this name. */
  targetsFor(name: string): FileTarget[] {
    const matches = (pattern: string) => pattern !== "" && matchesPattern(resolve(pattern), name);
    return this.#valid.filter(({ path, exclude }) => matches(path) && !matches(exclude));
  }

  #match(): void {
    const round = new FileRound({ includesPipes: true });
    const matching = (path: string) => (path === "" ? [] : round.matching(resolve(path)));
    const files = new Map<string, readonly FileTarget[]>();
    const excluded = new Map<string, ReadonlySet<string>>();
    this.#valid = [];
    for (const target of this.#targets()) {
      const [{ path, exclude }, alone] = [target, [target]];
      try {
        const gone = excluded.get(exclude) ?? new Set(matching(exclude));
        excluded.set(exclude, gone);
        for (const name of matching(path).sort())
          if (!gone.has(name)) files.set(name, files.get(name)?.concat(target) ?? alone);
        this.#valid.push(target);
      } catch (error) {
        this.#options.failed(path, error);
      }
    }
    this.files = files;
    this.#news.watch(round.folders);
  }

  #targets(): FileTarget[] {
    return this.#options.table.all.flatMap(({ job, scrape, targets }) =>
      targets.filter(isActive).map(({ labels, path, exclude }) => {
        const { encoding, decompression } = scrape;
        const packedDelayMs = decompression.enabled ? decompression.delayMs : undefined;
        return { job, labels, path, exclude, encoding, packedDelayMs };
      }),
    );
  }
}
