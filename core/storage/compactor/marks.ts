/**
 * Reads and writes deletion marks: objects that list chunks which may be obsolete, and why. The
 * sweep later checks each chunk (evidence.ts) and deletes it. A chunk is marked before an index
 * drops it, and a new chunk is marked before its upload, so a compactor crash never leaks a chunk.
 *
 * A mark file is text: the header `lokits-marks <version> <count> <CRC32C of the body>`, one chunk
 * key per line, and the reasons as JSON. No newline follows the JSON.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { parseVersionedJson, UnknownVersion } from "../../lib/bytes/versioned-json.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { type ChunkName, chunkKey, parseChunkKey } from "../chunk/keys.ts";
import { createTimestampedKey, MARKS_PREFIX, parseKeyTimestamp } from "./keys.ts";

/**
 * - `expired`: retention dropped the chunk.
 * - `deleted`: delete requests removed some or all of its lines.
 * - `replaced`: it was merged or recompressed.
 * - `created`: the compactor is about to upload it, and may crash before it is indexed.
 * - `loki`: Loki's compactor marked it.
 * - `unknown`: another release marked it.
 */
export type MarkReason =
  | { readonly kind: "expired"; readonly labels: Labels; readonly size?: SizeCutoff | undefined }
  | {
      readonly kind: "deleted";
      readonly labels: Labels;
      readonly requests: readonly DeleteRequest[];
    }
  | { readonly kind: "replaced" | "created" | "loki" | "unknown" };

/** A `retention_size`, and the time before which chunks had to go to meet it. */
export interface SizeCutoff {
  readonly limitBytes: number;
  readonly cutoffMs: number;
}

export interface Mark extends ChunkName {
  readonly reason: MarkReason;
}

export interface StoredMark extends Mark {
  readonly markedMs: number;
  /** The key prefix of the index that the chunk belongs to, if it was recorded. */
  readonly indexPrefix: string | undefined;
}

export interface MarkFile {
  readonly key: string;
  readonly sizeBytes: number;
  readonly marks: readonly StoredMark[];
  /** Set if the file cannot be read. It then has no marks. */
  readonly error?: Corrupt | Unavailable;
}

export const REPLACED: MarkReason = { kind: "replaced" };
export const CREATED: MarkReason = { kind: "created" };
const UNKNOWN: MarkReason = { kind: "unknown" };
const KINDS: readonly MarkReason["kind"][] = ["expired", "deleted", "replaced", "created", "loki"];

/** The maximum number of chunks in a new mark file, which is always decoded whole. */
export const MAX_MARKS_PER_FILE = 10_000;
/** A new file also ends when the text of its reasons reaches this length. */
const MAX_REASONS_LENGTH = 512 << 10;

/** Captures the count and the checksum. */
const HEADER = /^lokits-marks 1 (\d{1,6}) ([0-9a-f]{8})\n/;
const ANY_VERSION_HEADER = /^lokits-marks (\d+) /;

/** Formats a chunk's name independently of the schema version. */
export function formatChunkName(chunk: ChunkName): string {
  return chunkKey("v12", chunk.tenant, chunk.fingerprint, chunk);
}

export function encodeMarks(chunks: readonly Mark[], index: string | undefined): Uint8Array {
  const reasons: [count: number, reason: MarkReason][] = [];
  for (const { reason } of chunks) {
    const last = reasons.at(-1);
    if (last?.[1] === reason) last[0]++;
    else reasons.push([1, reason]);
  }
  const names = chunks.map((chunk) => `${formatChunkName(chunk)}\n`).join("");
  const body = utf8(names + JSON.stringify({ index, reasons }));
  const checksum = crc32c(body).toString(16).padStart(8, "0");
  const header = utf8(`lokits-marks 1 ${chunks.length} ${checksum}\n`);
  const bytes = new Uint8Array(header.length + body.length);
  bytes.set(header);
  bytes.set(body, header.length);
  return bytes;
}

/** Throws Corrupt if the header, checksum or count is wrong. */
export function decodeMarks(bytes: Uint8Array): Omit<StoredMark, "markedMs">[] {
  const header = HEADER.exec(fromUtf8(bytes.subarray(0, 64)));
  if (header === null) {
    const version = ANY_VERSION_HEADER.exec(fromUtf8(bytes.subarray(0, 64)))?.[1];
    if (version !== undefined && version !== "1") {
      throw new UnknownVersion(`marks are of version ${version}, this release supports 1`);
    }
    throw new Corrupt("marks do not start with lokits-marks 1");
  }
  const body = bytes.subarray(header[0].length);
  const checksum = crc32c(body).toString(16).padStart(8, "0");
  if (checksum !== header[2])
    throw new Corrupt(`marks: checksum is ${header[2]}, of the bytes ${checksum}`);
  const lines = fromUtf8(body).split("\n");
  const trailer = lines.pop()!;
  if (lines.length !== Number(header[1])) {
    throw new Corrupt(`${header[1]} marks claimed, ${lines.length} there`);
  }
  const { indexPrefix, reasons } = parseTrailer(trailer, lines.length);
  return lines.map((line, row) => {
    const name = parseChunkKey(line);
    if (name === undefined) throw new Corrupt(`mark ${JSON.stringify(line)} is not a chunk key`);
    return { ...name, reason: reasons[row]!, indexPrefix };
  });
}

function parseTrailer(text: string, count: number) {
  const { index, reasons: runs = [] } = text === "" ? {} : parseVersionedJson(text);
  if (!Array.isArray(runs) || !runs.every(Array.isArray))
    throw new Corrupt("marks: the reasons are not a list of pairs");
  const reasons = new Array<MarkReason>(count).fill(UNKNOWN);
  let first = 0;
  for (const [length, reason] of runs) {
    if (KINDS.includes(reason?.kind)) reasons.fill(reason, first, first + length);
    first += length;
  }
  return { indexPrefix: typeof index === "string" ? index : undefined, reasons };
}

/** Returns the keys of the mark files written up to `dueMs`, and of later ones, oldest first. */
export async function listMarkKeys(
  store: ObjectStore,
  dueMs = Infinity,
): Promise<{ due: string[]; notDue: string[] }> {
  const due: string[] = [];
  const notDue: string[] = [];
  for await (const { key } of store.list(MARKS_PREFIX)) {
    const markedMs = parseKeyTimestamp(MARKS_PREFIX, key);
    if (markedMs !== undefined) (markedMs <= dueMs ? due : notDue).push(key);
  }
  return { due, notDue };
}

/** A file that has been deleted has no marks. */
export async function readMarkFile(store: ObjectStore, key: string): Promise<MarkFile> {
  const markedMs = parseKeyTimestamp(MARKS_PREFIX, key)!;
  try {
    const bytes = await store.get(key);
    const marks = bytes ? decodeMarks(bytes).map((mark) => ({ ...mark, markedMs })) : [];
    return { key, sizeBytes: bytes?.length ?? 0, marks };
  } catch (error) {
    if (!(error instanceof Corrupt || error instanceof Unavailable)) throw error;
    return { key, sizeBytes: 0, marks: [], error };
  }
}

export async function* readMarkFiles(store: ObjectStore): AsyncGenerator<MarkFile> {
  for (const key of (await listMarkKeys(store)).due) yield await readMarkFile(store, key);
}

/** Writes deletion marks to the store. */
export class Marker {
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #indexPrefix: string | undefined;

  /** `prefix` is that of the index which the chunks belong to. */
  constructor(deps: { store: ObjectStore; clock: Clock; random: Random; prefix?: string }) {
    this.#indexPrefix = deps.prefix;
    this.#store = deps.store;
    this.#clock = deps.clock;
    this.#random = deps.random;
  }

  /** The marks are durable when this resolves. */
  async mark(marks: readonly Mark[], atMs = this.#clock.nowMs()): Promise<void> {
    for (let next = 0; next < marks.length;) {
      const batch: Mark[] = [];
      let reasonsLength = 0;
      while (
        next < marks.length &&
        batch.length < MAX_MARKS_PER_FILE &&
        reasonsLength < MAX_REASONS_LENGTH
      ) {
        const mark = marks[next++]!;
        if (mark.reason !== batch.at(-1)?.reason)
          reasonsLength += JSON.stringify(mark.reason).length;
        batch.push(mark);
      }
      const key = createTimestampedKey(MARKS_PREFIX, atMs, this.#random);
      await this.#store.put(key, encodeMarks(batch, this.#indexPrefix));
    }
  }
}
