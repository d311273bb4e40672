/** Reads files of settings as text. */
import { readFile } from "node:fs/promises";
import { decodeTextFile } from "../../core/config/decode-text-file.ts";

/** Throws what node:fs throws, and an error when the file is neither UTF-8 nor marked as UTF-16. */
export async function readTextFile(path: string): Promise<string> {
  return decodeTextFile(path, await readFile(path));
}
