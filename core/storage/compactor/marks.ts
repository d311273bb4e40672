/**
 * Reads and writes deletion marks: objects that list chunks which may be obsolete. A later step,
 * the sweep, deletes each marked chunk that no index references. A chunk is marked before an index
 * drops it, and a new chunk is marked before its upload, so a compactor crash never leaks a chunk.
 *
 * A mark file is text: the header `lokits-marks <version> <count> <CRC32C of the body>`, then
 * one chunk key per line.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { UnknownVersion } from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { type ChunkName, chunkKey, parseChunkKey } from "../chunk/keys.ts";
import { createTimestampedKey, MARKS_PREFIX } from "./keys.ts";

/** The maximum number of chunks in a new mark file, which is always decoded whole. */
export const MAX_MARKS_PER_FILE = 10_000;

/** Captures the count and the checksum. */
const HEADER = /^lokits-marks 1 (\d{1,6}) ([0-9a-f]{8})\n/;
const ANY_VERSION_HEADER = /^lokits-marks (\d+) /;

/** Formats a chunk's name independently of the schema version. */
export function formatChunkName(chunk: ChunkName): string {
  return chunkKey("v12", chunk.tenant, chunk.fingerprint, chunk);
}

function encodeMarks(chunks: readonly ChunkName[]): Uint8Array {
  const body = utf8(chunks.map((chunk) => `${formatChunkName(chunk)}\n`).join(""));
  const checksum = crc32c(body).toString(16).padStart(8, "0");
  const header = utf8(`lokits-marks 1 ${chunks.length} ${checksum}\n`);
  const bytes = new Uint8Array(header.length + body.length);
  bytes.set(header);
  bytes.set(body, header.length);
  return bytes;
}

/** Throws Corrupt if the header, checksum or count is wrong. */
export function decodeMarks(bytes: Uint8Array): ChunkName[] {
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
  const lines = fromUtf8(body).split("\n").slice(0, -1);
  if (lines.length !== Number(header[1])) {
    throw new Corrupt(`${header[1]} marks claimed, ${lines.length} there`);
  }
  return lines.map((line) => {
    const name = parseChunkKey(line);
    if (name === undefined) throw new Corrupt(`mark ${JSON.stringify(line)} is not a chunk key`);
    return name;
  });
}

/** Writes deletion marks to the store. */
export class Marker {
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(deps: { store: ObjectStore; clock: Clock; random: Random }) {
    this.#store = deps.store;
    this.#clock = deps.clock;
    this.#random = deps.random;
  }

  /** The marks are durable when this resolves. */
  async mark(chunks: readonly ChunkName[], atMs = this.#clock.nowMs()): Promise<void> {
    for (let first = 0; first < chunks.length; first += MAX_MARKS_PER_FILE) {
      const batch = chunks.slice(first, first + MAX_MARKS_PER_FILE);
      const key = createTimestampedKey(MARKS_PREFIX, atMs, this.#random);
      await this.#store.put(key, encodeMarks(batch));
    }
  }
}
