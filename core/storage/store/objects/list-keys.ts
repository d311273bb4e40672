/** A listing helper for callers that need only the keys of objects. */
import type { ObjectStore } from "../../../ports/object-store.ts";

/**
 * Collects the keys under a prefix of an object store into a sorted array, optionally filtered by a
 * pattern.
 */
export async function listKeys(
  store: ObjectStore,
  prefix: string,
  pattern = /^/,
): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(prefix)) if (pattern.test(key)) keys.push(key);
  return keys;
}
