/**
 * The skip files of a bucket's chunks, each under its chunk's key: made when a chunk is put, removed before it is.
 * Nothing depends on them: one that is missing, damaged or of another version costs time and no answer.
 */
import { type ChunkName, chunkKey, parseChunkKey } from "../chunk/keys.ts";
import { Away, Corrupt, Unavailable } from "../model/errors.ts";
import type { Clock } from "../ports/clock.ts";
import type { CallOptions, ObjectStore } from "../ports/object-store.ts";
import type { AnyFilters, Filters } from "../skip/block-filters.ts";
import { isSkipFile, SkipFile } from "../skip/skip-file.ts";
import { ChunkCache } from "./chunks/chunk-cache.ts";
import { EarlyFilters } from "./early-filters.ts";
import type { ChunkPlace } from "./sink.ts";

export const SKIP_PREFIX = "lokits/skip/";

/** Makes the skip file of a chunk, wherever that is done; undefined for a chunk that has none. */
export type MakeSkipFile = (
  chunk: Uint8Array,
  filters?: Filters,
) => Promise<Uint8Array | undefined>;

/** Bytes of skip files that stay in memory where nobody says more. */
const CACHE_BYTES = 16 << 20;
/** Bytes of a file that tell its version. */
const HEAD_SIZE = 4;
/** What a chunk without one costs in the cache. */
const NONE_BYTES = 1000;
/** What was not there is looked for again after this: other processes make skip files too. */
const NONE_MS = 60_000;

/**
 * Beyond so many bytes, files leave memory when nobody has asked for them for a while: most queries follow the newest lines.
 * Rules and dashboards that ask each minute keep theirs.
 */
const [KEPT_BYTES, UNUSED_MS] = [64 << 20, 75_000];

/**
 * A file that was asked for within this time is worth more than one that is fetched. Else a dashboard over a little more than
 * memory holds would push out each file just before it wants it again.
 */
const WANTED_MS = 30_000;

/** What a look for a chunk's file found, and when. */
interface Looked {
  readonly file: SkipFile | undefined;
  readonly size: number;
  readonly atMs: number;
  readonly isMadeHere: boolean;
  usedMs: number;
}

export interface SkipFilesParts {
  readonly objects: ObjectStore;
  /** Without it none are made, and those that are there are used. */
  readonly make?: MakeSkipFile | undefined;
  readonly cacheBytes?: number | undefined;
  /** Whether queries are answered here: then a file that is made stays in memory for them. */
  readonly isQueried?: boolean | undefined;
  /** Without it what was not there once is not looked for again. */
  readonly clock?: Clock | undefined;
}

export class SkipFiles {
  readonly #parts: SkipFilesParts;
  readonly #known: ChunkCache<Looked>;
  readonly #early = new EarlyFilters();
  /** Whether the bucket has any: one without them costs no request a chunk. */
  #hasSome = false;
  #askedMs = Number.NEGATIVE_INFINITY;
  #listing: { readonly done: Promise<void>; readonly atMs: number } | undefined;

  constructor(parts: SkipFilesParts) {
    this.#parts = parts;
    this.#known = new ChunkCache(parts.cacheBytes ?? CACHE_BYTES, {
      stays: ({ usedMs }, { atMs, isMadeHere }) =>
        parts.clock !== undefined && !isMadeHere && atMs - usedMs < WANTED_MS,
      // As garbage it would lie until a full collection. A query that has had it for so long reads the chunk in its place.
      gone: ({ file, usedMs }) => {
        if (this.#nowMs() - usedMs > WANTED_MS) file?.release();
      },
    });
  }

  /** Whether chunks get any here. */
  get areMade(): boolean {
    return this.#parts.make !== undefined;
  }

  /** Whether a query has looked for one lately. */
  get areWanted(): boolean {
    return this.#nowMs() - this.#askedMs < WANTED_MS;
  }

  /** A chunk that will be added has these filters already. */
  expect(place: ChunkPlace, filters: Filters): void {
    if (this.areMade && filters.some(Boolean)) this.#early.keep(keyOf(place), filters);
  }

  /** Those of a chunk's file in memory, or those that it came with while it waits for one. */
  heldFilters(place: ChunkPlace): AnyFilters | undefined {
    return this.held(place)?.filters ?? this.earlyFilters(place);
  }

  earlyFilters(place: ChunkPlace): Filters | undefined {
    return this.#early.isEmpty ? undefined : this.#early.get(keyOf(place));
  }

  /** Makes and keeps the file of a chunk that is there; false when it has none, since the chunk does without. */
  async add(place: ChunkPlace, chunk: Uint8Array): Promise<boolean> {
    const { make, objects, isQueried } = this.#parts;
    if (make === undefined) return false;
    const key = keyOf(place);
    try {
      const bytes = await make(chunk, this.#early.get(key));
      if (bytes === undefined) return false;
      await objects.put(key, bytes);
      this.#known.forget(key);
      if (isQueried) await this.#known.get(key, async () => this.#looked(key, bytes, true));
      this.#hasSome = true;
      return true;
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof Unavailable)) throw error;
      return false;
    } finally {
      this.#early.forget(key);
    }
  }

  /** Whether a chunk has one of the version that is read: its first bytes tell. */
  async has(place: ChunkPlace, options: CallOptions = {}): Promise<boolean> {
    const range = { offset: 0, size: HEAD_SIZE };
    const head = await this.#parts.objects.get(keyOf(place), { ...options, range });
    return head !== undefined && isSkipFile(head);
  }

  async remove(place: ChunkPlace): Promise<void> {
    if (!(await this.#areSome())) return;
    const key = keyOf(place);
    this.#known.forget(key);
    await this.#parts.objects.delete(key);
  }

  /** The file, if it is in memory. */
  held(place: ChunkPlace): SkipFile | undefined {
    const looked = this.#hasSome ? this.#known.held(keyOf(place)) : undefined;
    this.#askedMs = this.#nowMs();
    if (looked !== undefined) looked.usedMs = this.#askedMs;
    return looked?.file;
  }

  /** Undefined when there is none that can be used. */
  async get(place: ChunkPlace, { signal }: CallOptions): Promise<SkipFile | undefined> {
    this.#askedMs = this.#nowMs();
    if (!this.#hasSome && !(await this.#areSome())) return undefined;
    const key = keyOf(place);
    const look = async (own: AbortSignal) =>
      this.#looked(key, await this.#parts.objects.get(key, { signal: own }));
    try {
      const looked = (await this.#known.get(key, look, signal))!;
      looked.usedMs = this.#nowMs();
      if (looked.file !== undefined || looked.usedMs - looked.atMs < NONE_MS) return looked.file;
      this.#known.forget(key);
      return (await this.#known.get(key, look, signal))!.file;
    } catch (error) {
      // Called off, or the store is away: whoever wants the chunk itself is told.
      if (signal?.aborted || !(error instanceof Unavailable || error instanceof Away)) throw error;
      return undefined;
    }
  }

  async #areSome(): Promise<boolean> {
    if (this.#hasSome) return true;
    const atMs = this.#nowMs();
    if (this.#listing === undefined || atMs - this.#listing.atMs >= NONE_MS) {
      this.#listing = { done: this.#list(), atMs };
    }
    await this.#listing.done;
    return this.#hasSome;
  }

  async #list(): Promise<void> {
    try {
      if (await isThereAny(this.#parts.objects)) this.#hasSome = true;
    } catch (error) {
      this.#listing = undefined;
      if (!(error instanceof Unavailable)) throw error;
    }
  }

  #looked(key: string, bytes: Uint8Array | undefined, isMadeHere = false): Looked {
    const file = bytes && soundFile(bytes, () => this.#known.grown(key));
    const atMs = this.#nowMs();
    this.#known.shrink(KEPT_BYTES, ({ usedMs }) => atMs - usedMs > UNUSED_MS);
    return {
      ...{ file, atMs, isMadeHere, usedMs: atMs },
      get size() {
        return file?.size ?? NONE_BYTES;
      },
    };
  }

  #nowMs(): number {
    return this.#parts.clock?.ticksMs() ?? 0;
  }
}

function soundFile(bytes: Uint8Array, grown: () => void): SkipFile | undefined {
  try {
    return new SkipFile(bytes, grown);
  } catch (error) {
    if (error instanceof Corrupt) return undefined;
    throw error;
  }
}

async function isThereAny(objects: ObjectStore): Promise<boolean> {
  for await (const _ of objects.list(SKIP_PREFIX)) return true;
  return false;
}

/** The chunk that a file below SKIP_PREFIX is of; undefined for what is no such file. */
export function chunkOfSkipKey(key: string): ChunkName | undefined {
  return parseChunkKey(key.slice(SKIP_PREFIX.length));
}

function keyOf({ tenant, fingerprint, ref }: ChunkPlace): string {
  return SKIP_PREFIX + chunkKey("v12", tenant, fingerprint, ref);
}
