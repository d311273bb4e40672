/** The 32-bit FNV-1 and FNV-1a hashes, implemented from the algorithm's public description. */

const OFFSET_BASIS = 2166136261;
const PRIME = 16777619;

/** Loki uses FNV-1 to hash query texts and delete requests, and to place streams on the ring. */
export function fnv1(bytes: Uint8Array): number {
  let hash = OFFSET_BASIS;
  for (let index = 0; index < bytes.length; index++) hash = Math.imul(hash, PRIME) ^ bytes[index]!;
  return hash >>> 0;
}

/** Loki uses FNV-1a to place rule groups on the ring and to spread keys over several buckets. */
export function fnv1a(bytes: Uint8Array): number {
  let hash = OFFSET_BASIS;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, PRIME);
  return hash >>> 0;
}
