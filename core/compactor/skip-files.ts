/**
 * Skip files for chunks that have none, since Loki wrote them or an ingester was killed before it had made them:
 * those of the tables that had files to merge. It is the last thing that a pass does, and what it has no time for waits for the next one.
 */
import { inFlight } from "../concurrency/in-flight.ts";
import { TENANT_LABEL } from "../index/table.ts";
import { Corrupt, Unavailable } from "../model/errors.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { ChunkPlace } from "../store/sink.ts";
import { fetchIndex, type IndexParts } from "./index-set.ts";
import { listTable } from "./list-table.ts";

/** Chunks that are looked for at a time, and the bytes of lines that they may have: few are held at once. */
const WIDTH = 4;
const BYTES_MAX = 64 << 20;
/** Chunks that are known to have one; more are asked for again. */
const SEEN_MAX = 200_000;

/** An index, and the chunks that it names. */
interface Site extends Pick<IndexParts, "store" | "prefix"> {
  readonly chunks: ChunkStore;
}

export interface SkipFilesOptions extends Omit<IndexParts, "store" | "prefix"> {
  readonly sites: readonly Site[];
  /** Counts, and makes none. */
  readonly dryRun?: boolean;
}

export interface MadeSkipFiles {
  readonly made: number;
  /** What the chunks without one weighed, or weigh in a dry run: KiB of lines, as the index says it. */
  readonly missing: number;
  readonly missingKb: number;
}

export class MissingSkipFiles {
  /** Tables to be gone through, by the place of their site and their name. */
  readonly #waiting = new Map<string, { readonly site: number; readonly table: string }>();
  /** Numbers made of checksum and fingerprint: two chunks that share one cost one of them its skip file for now. */
  readonly #seen = new Set<number>();

  /** A table had files to merge. */
  readonly add = (site: number, table: string): void => {
    this.#waiting.set(`${site} ${table}`, { site, table });
  };

  /** Goes through the tables, newest first, until the signal or the moment ends it. */
  async make(
    options: SkipFilesOptions,
    untilMs = Number.POSITIVE_INFINITY,
  ): Promise<MadeSkipFiles> {
    const sum = { made: 0, missing: 0, missingKb: 0 };
    for (const [key, { site, table }] of this.#waiting) {
      const place = options.sites[site]!;
      if (
        place.chunks.skips.areMade &&
        !(await this.#table(place, table, { options, untilMs, sum }))
      )
        break;
      this.#waiting.delete(key);
    }
    return sum;
  }

  /** False when there was no time for all. */
  async #table(site: Site, table: string, work: Work): Promise<boolean> {
    const { options, untilMs } = work;
    const { clock, signal } = options;
    const late = () => signal?.aborted === true || clock.ticksMs() >= untilMs;
    try {
      const visit = async (place: ChunkPlace) => {
        if (late()) this.#seen.delete(numberOf(place));
        else await this.#chunk(site, place, work);
      };
      const sizeOf = ({ ref }: ChunkPlace) => 1024 * ref.kb;
      const bounds = { width: WIDTH, bytesMax: BYTES_MAX, sizeOf, signal };
      return (await inFlight(this.#unseen(site, table, options), visit, bounds)) && !late();
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof Unavailable) || signal?.aborted)
        throw error;
      // Nothing depends on them, and the table comes again with its next files.
      options.journal.log("warn", "skip files of a table are not made", {
        "table-name": table,
        err: error.message,
      });
      return true;
    }
  }

  async *#unseen(site: Site, table: string, options: SkipFilesOptions): AsyncGenerator<ChunkPlace> {
    const parts = { ...options, ...site };
    const { own, common } = await listTable(site.store, site.prefix, table, options.journal);
    const files = [...own].flatMap(([tenant, keys]) => keys.map((key) => ({ key, tenant })));
    for (const { key, tenant } of [
      ...files,
      ...common.map((key) => ({ key, tenant: undefined })),
    ]) {
      for (const { labels, fingerprint, chunks } of (await fetchIndex(key, parts)).wholeSeries()) {
        const owner = tenant ?? labels.find(([name]) => name === TENANT_LABEL)?.[1];
        if (owner === undefined) continue;
        for (const ref of chunks) {
          const place = { tenant: owner, fingerprint, ref };
          if (this.#seen.has(numberOf(place))) continue;
          if (this.#seen.size >= SEEN_MAX) this.#seen.clear();
          this.#seen.add(numberOf(place));
          yield place;
        }
      }
    }
  }

  async #chunk({ chunks }: Site, place: ChunkPlace, { options, sum }: Work): Promise<void> {
    const { signal, dryRun } = options;
    if (await chunks.skips.has(place, signal && { signal })) return;
    sum.missing++;
    sum.missingKb += place.ref.kb;
    if (dryRun) return;
    const object = await chunks.get(place, signal).catch((error: unknown) => {
      // Its queries tell of it.
      if (!(error instanceof Corrupt)) throw error;
    });
    if (object && (await chunks.skips.add(place, object.chunk))) sum.made++;
  }
}

interface Work {
  readonly options: SkipFilesOptions;
  readonly untilMs: number;
  readonly sum: { made: number; missing: number; missingKb: number };
}

function numberOf({ fingerprint, ref }: ChunkPlace): number {
  return ref.checksum * 2 ** 21 + Number(fingerprint & 0x1fffffn);
}
