/** Maps query shards to fingerprint ranges. */
import { assert } from "../../model/errors.ts";

/** Shard `index` of `of` equal ones, `of` a power of two. */
export interface Shard {
  readonly index: number;
  readonly of: number;
}

/** Fingerprints from `low` to `high`, both inclusive. */
export interface FingerprintRange {
  readonly low: bigint;
  readonly high: bigint;
}

export const FINGERPRINT_MAX = 2n ** 64n - 1n;

export function getShardRange({ index, of }: Shard): FingerprintRange {
  assert(isPowerOfTwo(of) && index >= 0 && index < of, `shard ${index} of ${of}`);
  const step = (FINGERPRINT_MAX + 1n) / BigInt(of);
  return { low: BigInt(index) * step, high: BigInt(index + 1) * step - 1n };
}

function isPowerOfTwo(value: number): boolean {
  return Number.isSafeInteger(value) && value > 0 && value < 2 ** 31 && (value & (value - 1)) === 0;
}
