import type { ObjectStore } from "../../../ports/object-store.ts";

/** The keys below a prefix that match a pattern, in order. */
export async function listKeys(
  store: ObjectStore,
  prefix: string,
  pattern = /^/,
): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(prefix)) if (pattern.test(key)) keys.push(key);
  return keys;
}
