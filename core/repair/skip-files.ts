/**
 * Gives all chunks of a bucket skip files, such as one that Loki wrote, and takes away those whose chunk is gone.
 * A run that ended goes on where it was, since what is there is not made again.
 *
 * Skip files are listed before the chunks: one that is there without its chunk then is of a chunk that was deleted.
 */
import { chunkKey } from "../chunk/keys.ts";
import { inFlight } from "../concurrency/in-flight.ts";
import { Corrupt } from "../model/errors.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { ChunkPlace } from "../store/sink.ts";
import { chunkOfSkipKey, SKIP_PREFIX, type SkipFiles } from "../store/skip-files.ts";
import { listChunks } from "./chunk-name.ts";
import type { Finding } from "./finding.ts";
import { type ChunkId, RefTable } from "./ref-table.ts";

/** Chunks that are read at a time, and their bytes. */
const WIDTH = 4;
const BYTES_MAX = 32 << 20;
/** Skip files whose version is asked for at a time, or that are deleted. */
const LOOKS = 32;

export interface SkipFilesOptions {
  readonly store: ObjectStore;
  readonly indexPrefix: string;
  readonly chunks: ChunkStore;
  readonly skips: SkipFiles;
  /** Counts, and changes nothing. */
  readonly dryRun: boolean;
  readonly signal: AbortSignal;
  readonly onChunk?: (bytes: number, total: number) => void;
  /** Told of chunks that cannot be read. */
  readonly onFinding: (finding: Finding) => Promise<void> | void;
}

export interface SkipFilesReport {
  /** False when the signal ended it. */
  readonly complete: boolean;
  readonly chunks: number;
  /** Chunks without a skip file of the version that is read, and what they weigh: so much is read of the store. */
  readonly missing: number;
  readonly missingBytes: number;
  readonly made: number;
  /** Skip files whose chunk is gone. */
  readonly strays: number;
}

export async function makeMissingSkipFiles(options: SkipFilesOptions): Promise<SkipFilesReport> {
  return await new SkipFilesRun(options).run();
}

class SkipFilesRun {
  readonly #options: SkipFilesOptions;
  readonly #known = new RefTable();
  /** With bytes in the place of KiB. */
  readonly #missing = new RefTable();
  #counts = { chunks: 0, missing: 0, missingBytes: 0, made: 0, strays: 0 };

  constructor(options: SkipFilesOptions) {
    this.#options = options;
  }

  async run(): Promise<SkipFilesReport> {
    const complete =
      (await this.#list()) &&
      (this.#options.dryRun || ((await this.#sweep()) && (await this.#make())));
    return { complete, ...this.#counts };
  }

  async #list(): Promise<boolean> {
    const { store, indexPrefix, signal, skips } = this.#options;
    for await (const { key } of store.list(SKIP_PREFIX, { signal })) {
      const name = chunkOfSkipKey(key);
      if (name !== undefined) this.#known.add(name, { kb: 0, entries: 0 });
    }
    const look = async ({ name, size }: { name: ChunkId; size: number }) => {
      this.#counts.chunks++;
      const row = this.#known.find(name);
      if (row !== undefined) {
        this.#known.mark(row);
        if (await skips.has(placeOf(name), { signal })) return;
      }
      this.#missing.add(name, { kb: size, entries: 0 });
      this.#counts.missing++;
      this.#counts.missingBytes += size;
    };
    const bounds = { width: LOOKS, bytesMax: Number.POSITIVE_INFINITY, sizeOf: () => 0, signal };
    const ended = await inFlight(listChunks(store, { indexPrefix, signal }), look, bounds);
    for (const _ of this.#strays()) this.#counts.strays++;
    return ended;
  }

  *#strays(): Generator<ChunkId> {
    for (let row = 0; row < this.#known.count; row++)
      if (!this.#known.isMarked(row)) yield this.#known.idAt(row);
  }

  async #sweep(): Promise<boolean> {
    const { skips, signal } = this.#options;
    const bounds = { width: LOOKS, bytesMax: Number.POSITIVE_INFINITY, sizeOf: () => 0, signal };
    return await inFlight(this.#strays(), (name) => skips.remove(placeOf(name)), bounds);
  }

  async #make(): Promise<boolean> {
    const missing = this.#missing;
    const { signal } = this.#options;
    const sizeOf = (row: number) => missing.weightAt(row).kb;
    return await inFlight(
      Array(missing.count).keys(),
      (row) => this.#makeOne(missing.idAt(row), sizeOf(row)),
      { width: WIDTH, bytesMax: BYTES_MAX, sizeOf, signal },
    );
  }

  async #makeOne(name: ChunkId, size: number): Promise<void> {
    const { chunks, skips, signal, onChunk } = this.#options;
    const place = placeOf(name);
    try {
      const object = await chunks.get(place, signal);
      // Deleted since it was listed.
      if (object === undefined) return;
      if (await skips.add(place, object.chunk)) this.#counts.made++;
      else await this.#found("unusual", name, "gets no skip file: queries read it");
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      await this.#found("damaged", name, error.message);
    } finally {
      onChunk?.(size, this.#counts.missingBytes);
    }
  }

  async #found(kind: Finding["kind"], name: ChunkId, what: string): Promise<void> {
    const key = chunkKey("v12", name.tenant, name.fingerprint, name);
    await this.#options.onFinding({ kind, key, what });
  }
}

function placeOf(name: ChunkId): ChunkPlace {
  return {
    tenant: name.tenant,
    fingerprint: name.fingerprint,
    ref: { ...name, kb: 0, entries: 0 },
  };
}
