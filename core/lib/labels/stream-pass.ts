/** Assigns streams to the passes of a scan that cannot list them all at once. */
import type { StreamId } from "../../model/block.ts";
import { TooManyStreams } from "../../model/errors.ts";
import type { StreamPass } from "../../ports/log-source.ts";
import { hashLabels } from "./stream-interner.ts";

const HASH = new BigUint64Array(1);
const HASH_HALVES = new Uint32Array(HASH.buffer);

/** Returns the items whose streams belong to the pass. Without a pass, all do. */
export function filterPass<T>(
  items: T[],
  pass: StreamPass | undefined,
  getStream: (item: T) => StreamId,
): T[] {
  if (pass === undefined || pass.count <= 1) return items;
  return items.filter((item) => {
    const stream = getStream(item);
    return isInPass(stream.hash32 ?? hashLabels32(stream), pass);
  });
}

export function isInPass(hash32: number, pass: StreamPass | undefined): boolean {
  return pass === undefined || pass.count <= 1 || (hash32 >>> 0) % pass.count === pass.index;
}

/** Returns the low half of the hash. Shards divide the high half, so their passes are even too. */
export function hashLabels32(stream: StreamId): number {
  HASH[0] = hashLabels(stream);
  return HASH_HALVES[0]! | 0;
}

/** Throws TooManyStreams if the pass must be divided. */
export function checkPassSize(streams: number, pass: StreamPass | undefined): void {
  if (pass !== undefined && pass.maxStreams > 0 && streams > pass.maxStreams)
    throw new TooManyStreams(streams);
}
