/** Reads configuration files as text. */
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { decodeTextFile } from "../../core/config/decode-text-file.ts";

/**
 * Reads a file encoded as UTF-8, or as UTF-16 with a byte order mark. Throws if it is unreadable or
 * has another encoding.
 */
export async function readTextFile(path: string): Promise<string> {
  return decodeTextFile(path, await readFile(path));
}

export function readTextFileSync(path: string): string {
  return decodeTextFile(path, readFileSync(path));
}
