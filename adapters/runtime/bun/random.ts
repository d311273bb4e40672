/** The system's source of randomness. */
import type { Random } from "../../../core/ports/clock.ts";

export const systemRandom: Random = {
  int: (low, high) => low + Math.floor(Math.random() * (high - low)),
  bytes,
};

/** The maximum number of bytes that one call of getRandomValues can fill. */
const MAX_FILL_SIZE = 65_536;

function bytes(size: number): Uint8Array {
  const out = new Uint8Array(size);
  for (let at = 0; at < size; at += MAX_FILL_SIZE) {
    crypto.getRandomValues(out.subarray(at, at + MAX_FILL_SIZE));
  }
  return out;
}
